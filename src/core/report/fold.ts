// Shortens a list of findings or notes in which one kind occurs many times.
import { listFirst } from '../base/text.ts';

const maxOtherPlaces = 2;

interface Folding<T> {
  readonly kindOf: (entry: T) => unknown;
  readonly lineOf: (entry: T) => string;
  readonly placeOf: (entry: T, first: T) => string;
}

/** Gives one line for each kind: its first entry, the count and the next few places. */
export function foldByKind<T>(entries: readonly T[], { kindOf, lineOf, placeOf }: Folding<T>): readonly string[] {
  const kinds = new Map<unknown, { readonly first: T; readonly places: string[] }>();
  for (const entry of entries) {
    const kind = kinds.get(kindOf(entry));
    if (kind === undefined) kinds.set(kindOf(entry), { first: entry, places: [] });
    else kind.places.push(placeOf(entry, kind.first));
  }
  return [...kinds.values()].map(({ first, places }) =>
    places.length === 0
      ? lineOf(first)
      : `${lineOf(first)} (${places.length + 1} places: also ${listFirst(places, maxOtherPlaces)})`,
  );
}
