// Looks up reason codes, manifest variables and plan outcomes for `paddock explain`.
import { nearestName } from '../base/text.ts';
import { failureTexts } from '../errors/catalog.ts';
import { exitCodes, type FailureClass, type FailureText, type RemainingChanges } from '../errors/classes.ts';
import type { Reason } from '../errors/result.ts';
import { documentedVariables, type VariableHelp, variableHelp } from '../manifest/variables.ts';
import type { Outcome } from '../plan/model.ts';

export type Explanation =
  | ({ readonly kind: 'variable'; readonly name: string } & VariableHelp)
  | ({ readonly kind: 'outcome'; readonly name: string } & OutcomeHelp)
  | {
      readonly kind: 'reason';
      readonly name: string;
      readonly class: FailureClass;
      readonly exit: number;
      readonly left: RemainingChanges;
      /** What the reason means and what to do about it. */
      readonly says: string;
      /** Arguments of the commands that usually help, with placeholders such as `<node>`. */
      readonly next: readonly (readonly string[])[];
    };

interface OutcomeHelp {
  readonly says: string;
  /** Arguments of the commands that make the node match the manifest. */
  readonly next: readonly (readonly string[])[];
}

const outcomes: Readonly<Record<Outcome, OutcomeHelp>> = {
  create: { says: 'The node is in the manifest, but has not been created yet.', next: [['up']] },
  unchanged: {
    says: 'The node needs no resize and no new VM. The plan shows start if it is stopped or suspended, and update if a setting such as vm_ports has changed. Changed NICs need reload, which restarts the node.',
    next: [['up']],
  },
  resize: {
    says: 'The CPUs or memory have changed, or a disk has grown. A resize keeps all data.',
    next: [['resize', '<node>']],
  },
  recreate: {
    says: 'A setting such as the image, address or user data has changed, so the node needs a new VM. A recreate erases the root disk and non-persistent data disks. If only the shares have changed, reload --shares keeps all disks.',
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

/** Returns null for an unknown name. */
export function explain(name: string): Explanation | null {
  const descriptor = documentedVariables.get(name);
  if (descriptor !== undefined) return { kind: 'variable', name, ...variableHelp(descriptor) };
  if (Object.hasOwn(outcomes, name)) return { kind: 'outcome', name, ...outcomes[name as Outcome] };
  if (!Object.hasOwn(failureTexts, name)) return null;
  const text: FailureText<never> = failureTexts[name as Reason];
  return {
    kind: 'reason',
    name,
    class: text.class,
    exit: exitCodes[text.class],
    left: text.left,
    says: text.explanation,
    next: (text.commands ?? []).map((command) => command.split(' ')),
  };
}

export function listTopics(): Readonly<Record<'variables' | 'outcomes' | 'reasons', readonly string[]>> {
  return {
    variables: [...documentedVariables.keys()],
    outcomes: Object.keys(outcomes),
    reasons: Object.keys(failureTexts).toSorted(),
  };
}

export function nearestTopic(typed: string): string | null {
  return nearestName(typed, Object.values(listTopics()).flat());
}
