/**
 * Effects that would overwrite their result if repeated. The others, such as remove, stop and resize, are idempotent by
 * contract.
 */
const making = /^(?:nodeFiles\.(?:write|create)|hypervisor\.(?:create|launch)|shareServers\.launch)/u;

/** Lists effects that a killed run completed and a later run started again, as `port.method action uuid`. */
export function repeatedEffects(killed: readonly string[], later: readonly string[]): readonly string[] {
  const begun = new Set(later.filter((point) => point.startsWith('before ')).map((point) => point.slice(7)));
  const done = killed.filter((point) => point.startsWith('after ')).map((point) => point.slice(6));
  return [...new Set(done)].filter((effect) => making.test(effect) && begun.has(effect));
}
