// Values of unknown shape, from Ruby, YAML or an INI file.

export type Options = Readonly<Record<string, unknown>>;

export function isMapping(value: unknown): value is Options {
  return typeof value === 'object' && value !== null && !Array.isArray(value);
}

/** The nearest DNS label, which can be empty. */
export function toLabel(text: string): string {
  const ascii = text.normalize('NFKD').replace(/\p{M}/gu, '').toLowerCase();
  return ascii
    .replace(/[^a-z0-9]+/gu, '-')
    .slice(0, 63)
    .replace(/^-|-$/gu, '');
}
