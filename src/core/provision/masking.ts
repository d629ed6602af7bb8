// Splits the output of a step into lines, and hides secrets in them.

/** A longer line is cut, to bound the buffer. */
const maxLineLength = 16 * 1024;
const mask = '***';

/** The texts to hide. The longest comes first, so that a secret that contains another is hidden completely. */
export function secretPatterns(secrets: readonly string[]): readonly string[] {
  const lines = secrets.flatMap((secret) => secret.split(/[\r\n]+/u)).map((line) => line.trim());
  // Ansible prints JSON, and `set -x` prints shell words.
  const spellings = lines.flatMap((line) => [line, JSON.stringify(line).slice(1, -1), line.replaceAll("'", `'\\''`)]);
  return [...new Set(spellings)].filter((text) => text !== '').sort((a, b) => b.length - a.length);
}

export class MaskedLines {
  readonly #patterns: readonly string[];
  #rest = '';
  #endedInReturn = false;

  constructor(secrets: readonly string[]) {
    this.#patterns = secretPatterns(secrets);
  }

  /** Returns the lines that this chunk completes. A carriage return also ends a line, as in a progress bar. */
  add(chunk: string): readonly string[] {
    const text = this.#endedInReturn && chunk.startsWith('\n') ? chunk.slice(1) : chunk;
    this.#endedInReturn = chunk.endsWith('\r');
    const parts = (this.#rest + text).split(/\r*\n|\r+/u);
    this.#rest = parts.pop() ?? '';
    const lines = parts.map((line) => this.#hide(line));
    // The part that stays behind may hold the beginning of a secret.
    const keptLength = this.#patterns[0]?.length ?? 0;
    if (this.#rest.length > maxLineLength + keptLength) {
      const hidden = this.#hide(this.#rest);
      const cut = Math.max(0, hidden.length - keptLength);
      lines.push(hidden.slice(0, cut));
      this.#rest = hidden.slice(cut);
    }
    return lines;
  }

  /** Returns an unterminated last line. */
  end(): readonly string[] {
    const rest = this.#rest;
    this.#rest = '';
    return rest === '' ? [] : [this.#hide(rest)];
  }

  #hide(line: string): string {
    return this.#patterns.reduce((text, pattern) => text.replaceAll(pattern, mask), line);
  }
}
