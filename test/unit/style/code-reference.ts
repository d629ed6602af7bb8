// Generates docs/codes.md from the tables of `paddock explain`.
import { failureTexts } from '../../../src/core/errors/catalog.ts';
import { exitCodes, type FailureText } from '../../../src/core/errors/classes.ts';

export function codeReference(): string {
  const rows = Object.entries<FailureText<never>>(failureTexts)
    .toSorted(([a], [b]) => (a < b ? -1 : 1))
    .map(([reason, text]) => `| \`${reason}\` | ${text.class} | ${exitCodes[text.class]} | ${text.explanation} |`);
  return [
    '# Codes',
    '',
    '`paddock explain NAME` shows one entry of this page. `npm run generate` writes the page from the source.',
    '',
    '## Errors',
    '',
    '| Reason | Class | Exit | Meaning |',
    '| --- | --- | ---: | --- |',
    ...rows,
    '',
  ].join('\n');
}
