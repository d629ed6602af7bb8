/** Options that skip a test, a suite or a tag unless a requirement is met. `verify` prints the reason. */
export function needs(requirement: string, isMet: boolean) {
  return isMet ? {} : { skip: true, meta: { skipReason: `needs ${requirement}` } };
}
