// Values of unknown shape, from Ruby, YAML or an INI file.

export type Options = Readonly<Record<string, unknown>>;

export function isMapping(value: unknown): value is Options {
  return typeof value === 'object' && value !== null && !Array.isArray(value);
}

/** The first value wins a tie. */
export function mostCommon(values: readonly string[]): string | undefined {
  const counts = new Map<string, number>();
  for (const value of values) counts.set(value, (counts.get(value) ?? 0) + 1);
  return [...counts].sort((a, b) => b[1] - a[1])[0]?.[0];
}

/** The nearest DNS label, which can be empty. */
export function toLabel(text: string): string {
  const ascii = text.normalize('NFKD').replace(/\p{M}/gu, '').toLowerCase();
  return ascii
    .replace(/[^a-z0-9]+/gu, '-')
    .slice(0, 63)
    .replace(/^-|-$/gu, '');
}
