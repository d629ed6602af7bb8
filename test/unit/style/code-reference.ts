// Generates docs/reference/codes.md from the tables of `paddock explain`.
import { labelSets, listTopics, type Meaning, meaningsOf } from '../../../src/core/report/explain.ts';

export function codeReference(): string {
  const topics = listTopics();
  const reasons = meanings('reason', topics.reasons);
  const errors = reasons.filter(({ isWarning }) => isWarning !== true);
  const doctorWarnings = reasons.filter(({ isWarning }) => isWarning === true);
  return [
    '# Codes and labels',
    '',
    'This page lists the [errors](#errors), [warnings](#warnings), [notices](#notices) and [labels](#labels) that Paddock',
    'prints, and [further rules for variables](#rules-for-variables). `paddock explain NAME` shows every meaning of one name.',
    '`npm run generate` writes this page from the source.',
    '',
    '## Errors',
    '',
    'The code is the `reason` of an [error document](scripting.md#errors). `ssh` and `exec` exit with 255 for failures of their own.',
    '',
    '| Code | Class | Exit | Meaning |',
    '| --- | --- | ---: | --- |',
    ...errors.map(({ name, class: kind, exit, says, details }) => {
      const link = details === undefined ? '' : ` See the [rules](#${name}).`;
      return `| \`${name}\` | ${kind} | ${exit} | ${escapeMarkdown(says)}${link} |`;
    }),
    '',
    '## Warnings',
    '',
    'A warning does not fail the command. The code is the `reason` of an entry in `warningDetails`.',
    '',
    ...table('Code', meanings('warning', topics.warnings)),
    '### Warnings of doctor',
    '',
    '`doctor` reports these codes for a check whose state is `limited`. No command fails with them.',
    '',
    ...table('Code', doctorWarnings),
    ...doctorWarnings.flatMap(rules),
    '## Notices',
    '',
    'A notice is a warning or a note about a line of the manifest. The code is the `reason` of an entry in `notices`.',
    '',
    ...table('Code', meanings('notice', topics.notices)),
    '## Labels',
    '',
    '### Plan outcome',
    '',
    'Shown in the JSON key outcome of each node.',
    '',
    ...table('Label', meanings('outcome', topics.outcomes)),
    ...labelSets.flatMap(({ title, shownIn, labels }) => [
      `### ${title.charAt(0).toUpperCase()}${title.slice(1)}`,
      '',
      `Shown in ${shownIn}.`,
      '',
      ...table(
        'Label',
        Object.entries(labels).map(([name, says]) => ({ name, says })),
      ),
    ]),
    '## Rules for errors',
    '',
    ...errors.flatMap(rules),
    '## Rules for variables',
    '',
    'The [manifest reference](../manifest.md) lists all variables.',
    '',
    ...meanings('variable', topics.variables).flatMap(rules),
  ].join('\n');
}

function meanings<K extends Meaning['kind']>(kind: K, names: readonly string[]): (Meaning & { kind: K })[] {
  return names.flatMap(meaningsOf).filter((meaning): meaning is Meaning & { kind: K } => meaning.kind === kind);
}

function table(heading: string, rows: readonly { name: string; says: string }[]): readonly string[] {
  return [
    `| ${heading} | Meaning |`,
    '| --- | --- |',
    ...rows.map(({ name, says }) => `| \`${name}\` | ${escapeMarkdown(says)} |`),
    '',
  ];
}

function rules({ name, details }: { name: string; details?: readonly string[] }): readonly string[] {
  if (details === undefined) return [];
  return [`### \`${name}\``, '', ...details.map((detail) => `- ${escapeMarkdown(detail)}`), ''];
}

/** The texts are written for a terminal, so characters such as `*` and `<` are literal. */
function escapeMarkdown(text: string): string {
  return text.replaceAll(/[\\`*<>|~$[\]]|(?<!\w)_/gu, '\\$&');
}
