// Splits the output of a step into lines, and hides secrets in them.

/** A longer line is cut, to bound the buffer. */
const maxLineLength = 16 * 1024;
const maxRecordLength = 4 * 2 ** 20;
const mask = '***';

/** The texts to hide. The longest comes first, so that a secret that contains another is hidden completely. */
export function secretPatterns(secrets: readonly string[]): readonly string[] {
  const lines = secrets.flatMap((secret) => secret.split(/[\r\n]+/u)).map((line) => line.trim());
  // Ansible prints JSON, and `set -x` prints shell words.
  const spellings = lines.flatMap((line) => [line, JSON.stringify(line).slice(1, -1), line.replaceAll("'", `'\\''`)]);
  return [...new Set(spellings)].filter((text) => text !== '').sort((a, b) => b.length - a.length);
}

/** Lines of data among the output. Their reader gets them whole, and hides the secrets after decoding them. */
interface Records {
  readonly prefix: string;
  read(line: string): void;
}

export class MaskedLines {
  readonly #patterns: readonly string[];
  readonly #records: Records | undefined;
  #rest = '';
  #endedInReturn = false;

  constructor(secrets: readonly string[], records?: Records) {
    this.#records = records;
    this.#patterns = secretPatterns(secrets);
  }

  /** Returns the lines that this chunk completes. A carriage return also ends a line, as in a progress bar. */
  add(chunk: string): readonly string[] {
    const text = this.#endedInReturn && chunk.startsWith('\n') ? chunk.slice(1) : chunk;
    this.#endedInReturn = chunk.endsWith('\r');
    const parts = (this.#rest + text).split(/\r*\n|\r+/u);
    this.#rest = parts.pop() ?? '';
    const lines = parts.flatMap((line) => this.#complete(line));
    // The part that stays behind may hold the beginning of a secret.
    const keptLength = this.#patterns[0]?.length ?? 0;
    const limit = this.#isRecord(this.#rest) ? maxRecordLength : maxLineLength;
    if (this.#rest.length > limit + keptLength) {
      const hidden = this.hide(this.#rest);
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
    return rest === '' ? [] : this.#complete(rest);
  }

  #complete(line: string): readonly string[] {
    if (!this.#isRecord(line)) return [this.hide(line)];
    this.#records?.read(line);
    return [];
  }

  #isRecord(line: string): boolean {
    return this.#records !== undefined && line.startsWith(this.#records.prefix);
  }

  hide(line: string): string {
    return this.#patterns.reduce((text, pattern) => text.replaceAll(pattern, mask), line);
  }
}
