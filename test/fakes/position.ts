/** The index of the first matching item. Throws if there is none, because -1 would pass most comparisons of order. */
export function positionOf(items: readonly string[], wanted: string | RegExp): number {
  const index = items.findIndex((item) => (typeof wanted === 'string' ? item === wanted : wanted.test(item)));
  if (index === -1) throw new Error(`${wanted} is not in ${JSON.stringify(items)}`);
  return index;
}
