import { exitCodes } from '../../../src/core/errors/classes.ts';
import { failureTexts } from '../../../src/core/errors/reasons.ts';
import { publishedSchemas } from '../../../src/core/report/schemas.ts';
import { codeReference } from './code-reference.ts';
import { commandReference } from './command-reference.ts';
import { libraryTypes } from './library-types.ts';

/** The contents of the committed generated files, by path. `npm run generate` writes them. */
export function generatedFiles(): ReadonlyMap<string, string> {
  return new Map([
    ...Object.entries(publishedSchemas).map(([file, make]) => [`schemas/${file}`, json(make())] as const),
    ['schemas/reasons.md', reasons()],
    ['docs/reference/commands.md', commandReference()],
    ['docs/reference/codes.md', codeReference()],
    ['src/library/generated-types.ts', libraryTypes()],
  ]);
}

function json(schema: unknown): string {
  return `${JSON.stringify(schema, null, 2)}\n`;
}

function reasons(): string {
  const rows = Object.entries(failureTexts)
    .toSorted(([a], [b]) => (a < b ? -1 : 1))
    .map(
      ([reason, text]) =>
        `| \`${reason}\` | ${text.class} | ${exitCodes[text.class]} | ${text.left} | ${text.isWarning === true ? 'Only a warning. ' : ''}${text.explanation} |`,
    );
  return [
    '# Reasons',
    '',
    'Every failure has one of these reasons, in `reason` of its JSON document. `left` says what the failed command left',
    'behind: nothing changed, a recorded change, or a change that must be looked at. `ssh` and `exec` exit with 255 for',
    'failures of their own. Made by `npm run generate` from the source.',
    '',
    '| reason | class | exit | left | explanation |',
    '| --- | --- | ---: | --- | --- |',
    ...rows,
    '',
  ].join('\n');
}
