// Output of `explain`.
import type { Explanation, Meaning } from '../core/report/explain.ts';

const failureEffects = {
  nothing: 'nothing was changed',
  known: 'any changes are recorded in the state',
  unknown: 'the lab may have changed and needs to be checked',
} as const;

/** Renders each meaning of a name as a paragraph. */
export function explainText(explanation: Explanation): string {
  return [explanation, ...(explanation.also ?? [])].map((meaning) => meaningLines(meaning).join('\n')).join('\n\n');
}

function meaningLines(meaning: Meaning): readonly string[] {
  const { name } = meaning;
  switch (meaning.kind) {
    case 'variable':
      return [
        `${name}: ${meaning.meaning}`,
        `default: ${meaning.standard ?? 'none'}`,
        `example: ${name}: ${meaning.example}`,
        `when changed: ${meaning.change}`,
        ...detailLines(meaning.details),
      ];
    case 'outcome':
      return [`${name}: plan outcome`, meaning.says, ...nextLines(meaning.next)];
    case 'reason':
      return [
        meaning.isWarning === true
          ? `${name}: warning of doctor; no command fails with it`
          : `${name}: ${meaning.class} error, exit ${meaning.exit}; ${failureEffects[meaning.left]}`,
        meaning.says,
        ...detailLines(meaning.details),
        ...nextLines(meaning.next),
      ];
    case 'warning':
      return [`${name}: warning`, meaning.says];
    case 'notice':
      return [`${name}: notice about the manifest`, meaning.says];
    case 'label':
      return [`${name}: ${meaning.set}, shown in ${meaning.shownIn}`, meaning.says];
  }
}

function detailLines(details: readonly string[] = []): readonly string[] {
  return details.map((detail) => `- ${detail}`);
}

function nextLines(commands: readonly (readonly string[])[]): readonly string[] {
  return commands.map((argv) => `next: paddock ${argv.join(' ')}`);
}
