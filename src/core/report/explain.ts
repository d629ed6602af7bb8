// Looks up the codes, labels and manifest variables that `paddock explain` describes.
import { nearestName } from '../base/text.ts';
import { exitCodes, type FailureClass, type FailureText, type RemainingChanges } from '../errors/classes.ts';
import { failureTexts } from '../errors/reasons.ts';
import { documentedVariables, type VariableHelp, variableHelp } from '../manifest/variables.ts';
import type { Outcome } from '../plan/model.ts';
import { warningTexts } from '../warnings/catalog.ts';
import { changeLabels } from './labels/changes.ts';
import { findingLabels } from './labels/findings.ts';
import { hostLabels } from './labels/host.ts';
import type { LabelSet } from './labels/label-set.ts';
import { nodeLabels } from './labels/nodes.ts';
import { operationLabels } from './labels/operations.ts';
import { storageLabels } from './labels/storage.ts';
import { noticeExplanations } from './notice-explanations.ts';

/** The JSON of `explain NAME`: the first meaning of the name, with any others in `also`. */
export type Explanation = Meaning & { readonly also?: readonly Meaning[] };

export type Meaning =
  | ({ readonly kind: 'variable'; readonly name: string } & VariableHelp)
  | ({ readonly kind: 'outcome'; readonly name: string } & OutcomeHelp)
  | {
      readonly kind: 'reason';
      readonly name: string;
      readonly class: FailureClass;
      readonly exit: number;
      readonly left: RemainingChanges;
      /** Present if no command fails with this reason, so that `exit` and `left` do not apply. */
      readonly isWarning?: true;
      /** What the reason means and what to do about it. */
      readonly says: string;
      /** Arguments of the commands that usually help, with placeholders such as `<node>`. */
      readonly next: readonly (readonly string[])[];
      /** Further rules. Absent if there are none. */
      readonly details?: readonly string[];
    }
  | { readonly kind: 'warning' | 'notice'; readonly name: string; readonly says: string }
  | {
      readonly kind: 'label';
      readonly name: string;
      /** The title of the label's set. */
      readonly set: string;
      readonly shownIn: string;
      readonly says: string;
    };

interface OutcomeHelp {
  readonly says: string;
  /** Arguments of the commands that make the node match the manifest. */
  readonly next: readonly (readonly string[])[];
}

const outcomes: Readonly<Record<Outcome, OutcomeHelp>> = {
  create: { says: 'The node is in the manifest, but has not been created yet.', next: [['up']] },
  unchanged: {
    says: 'The node keeps its VM and its data. Its action says whether it still needs a start, an update or a reload.',
    next: [['up']],
  },
  resize: {
    says: 'The CPUs or memory have changed, or a disk has grown. A resize keeps all data.',
    next: [['resize', '<node>']],
  },
  recreate: {
    says: 'A setting such as the image, address or user data has changed, so the node needs a new VM. A recreate erases the root disk and non-persistent data disks.',
    next: [['recreate', '<node>']],
  },
  missing: {
    says: 'The node exists, but the manifest omits or skips it. To keep the node, add it back. It is deleted only by destroy.',
    next: [['destroy', '<node>']],
  },
  'envelope-drift': {
    says: 'A lab-wide setting, such as the subnet, login user or architecture, has changed. Restore the setting, or recreate the whole lab, which erases every root disk and non-persistent data disk.',
    next: [['recreate']],
  },
};

export const labelSets: readonly LabelSet[] = [
  ...nodeLabels,
  ...storageLabels,
  ...operationLabels,
  ...hostLabels,
  ...findingLabels,
  ...changeLabels,
];

/** Returns null for an unknown name. Text output prints some labels with spaces for their underscores. */
export function explain(name: string): Explanation | null {
  const exact = meaningsOf(name);
  const [first, ...also] = exact.length > 0 ? exact : meaningsOf(name.replaceAll(/[ -]/gu, '_'));
  if (first === undefined) return null;
  return also.length === 0 ? first : { ...first, also };
}

/** Variables, outcomes and reasons come first, because scripts read the `kind` of the first meaning. */
export function meaningsOf(name: string): readonly Meaning[] {
  const meanings: Meaning[] = [];
  const descriptor = documentedVariables.get(name);
  if (descriptor !== undefined) meanings.push({ kind: 'variable', name, ...variableHelp(descriptor) });
  const outcome = lookUp(outcomes, name);
  if (outcome !== undefined) meanings.push({ kind: 'outcome', name, ...outcome });
  const error = lookUp<FailureText<never>>(failureTexts, name);
  if (error !== undefined) meanings.push(errorMeaning(name, error));
  const warning = lookUp<{ readonly explanation: string }>(warningTexts, name);
  if (warning !== undefined) meanings.push({ kind: 'warning', name, says: warning.explanation });
  const notice = lookUp(noticeExplanations, name);
  if (notice !== undefined) meanings.push({ kind: 'notice', name, says: notice });
  for (const { title, shownIn, labels } of labelSets) {
    const says = lookUp(labels, name);
    if (says !== undefined) meanings.push({ kind: 'label', name, set: title, shownIn, says });
  }
  return meanings;
}

function lookUp<T>(table: Readonly<Record<string, T>>, name: string): T | undefined {
  return Object.hasOwn(table, name) ? table[name] : undefined;
}

function errorMeaning(name: string, text: FailureText<never>): Meaning {
  return {
    kind: 'reason',
    name,
    class: text.class,
    exit: exitCodes[text.class],
    left: text.left,
    ...(text.isWarning && { isWarning: true }),
    says: text.explanation,
    next: (text.commands ?? []).map((command) => command.split(' ')),
    ...(text.details && { details: text.details }),
  };
}

type Topic = 'variables' | 'outcomes' | 'reasons' | 'warnings' | 'notices' | 'labels';

export function listTopics(): Readonly<Record<Topic, readonly string[]>> {
  return {
    variables: [...documentedVariables.keys()],
    outcomes: Object.keys(outcomes),
    reasons: Object.keys(failureTexts).toSorted(),
    warnings: Object.keys(warningTexts).toSorted(),
    notices: Object.keys(noticeExplanations).toSorted(),
    labels: [...new Set(labelSets.flatMap(({ labels }) => Object.keys(labels)))].toSorted(),
  };
}

export function nearestTopic(typed: string): string | null {
  return nearestName(typed, Object.values(listTopics()).flat());
}
