// Reads the values of `init --internet`.
import type { Internet } from '../../convert/inventory/internet.ts';
import { ok, type Result, usageError } from '../../core/errors/result.ts';
import { falseWords, trueWords } from '../../core/manifest/value-readers.ts';
import { packagesEntry, parseDestination } from '../../core/network/destinations.ts';

const openWords = [...trueWords, '1', 'open', 'all', '*'];
const closedWords = [...falseWords, '0', 'closed', 'none', '[]'];

/** Null if the option is absent. The entries have no logins. */
export function internetOption(texts: readonly string[]): Result<Internet | null> {
  const values = new Set<string | boolean>();
  for (const text of texts) {
    const unbracketed = text.toLowerCase().replace(/^\[(.+)\]$/u, '$1');
    for (const word of unbracketed.match(/[^\s,]+/gu) ?? ['']) {
      if (openWords.includes(word) || closedWords.includes(word)) {
        values.add(openWords.includes(word));
        continue;
      }
      // A URL may hold a password or a token.
      const option = /[@?]/u.test(text) ? '--internet' : `--internet ${JSON.stringify(word)}`;
      const parsed = parseDestination(word);
      if ('problem' in parsed) return usageError(`${option}: ${parsed.problem}`);
      if (word !== packagesEntry && !parsed.entry.includes('.'))
        return usageError(`${option}: expected packages, true, false or a full name such as download.example.org`);
      values.add(parsed.entry);
    }
  }
  const whole = [...values].find((value) => typeof value === 'boolean');
  if (whole === undefined) return ok(values.size === 0 ? null : [...values].map(String));
  return values.size === 1 ? ok(whole) : usageError(`--internet ${String(whole)} cannot be combined with other values`);
}
