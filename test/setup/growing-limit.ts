/** A timeout within which a shell must start. It grows with each retry, so that a slow machine passes too. */
export const limitSeconds = (task) => 5 ** task.result.retryCount;
