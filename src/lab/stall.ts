// Detects work that can never finish. Without this, Node exits with status 0 as soon as its event loop is empty.

/** Settles like `work`, or rejects if the event loop empties first. */
export function rejectOnStall<T>(work: Promise<T>): Promise<T> {
  return new Promise((resolve, reject) => {
    const onStall = (): void => {
      reject(new Error('the command stopped before it had a result, and its work may be incomplete'));
    };
    process.once('beforeExit', onStall);
    work.finally(() => process.off('beforeExit', onStall)).then(resolve, reject);
  });
}
