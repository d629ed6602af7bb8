// Errors in cloning a lab.
import type { NodeName } from '../base/primitives.ts';
import type { Lockout } from '../guest/lockout.ts';
import type { Change } from '../plan/changes.ts';
import { defineError, type NextCommand } from './classes.ts';
import { describeFieldChange } from './hints.ts';
import { describeLockout } from './lockout.ts';

interface KeysNotReplacedFields {
  readonly node: NodeName;
  readonly warnings: readonly string[];
  readonly lockout?: Lockout | undefined;
}

function describeCause({ node, warnings, lockout }: KeysNotReplacedFields): string {
  if (lockout !== undefined) return `: ${describeLockout(node, lockout)}`;
  return `${warnings.map((text) => ` (${text})`).join('')}. Check that sudo works, and that the root file system is writable and has free space`;
}

export const cloneTexts = {
  clone_shares_writable: defineError<{ causes: readonly string[] }>({
    class: 'conflict',
    message: (f) =>
      `the clone cannot get its own copy of a writable share, because ${f.causes.join('; ')}. With --writable-shares, both labs change the same files instead`,
    explanation:
      'A clone can copy only the shares that are Git checkouts, so both labs would change the same files. Allow that, or make the shares read-only first.',
    commands: ['clone <name> --writable-shares'],
  }),
  clone_on_bridge: defineError<{ subnet: string }>({
    class: 'conflict',
    message: (f) =>
      `a lab with vm_network: bridge cannot be cloned, because both labs would use ${f.subnet} on the host's bridge`,
    explanation: 'A clone keeps the addresses of its source, so it needs the private network of vm_network: user.',
  }),
  /** Without `changes`, the source has none of the manifest's nodes. */
  source_differs: defineError<{ lab: string; changes: readonly Change[] }>({
    class: 'conflict',
    message: (f, run) =>
      f.changes.length === 0
        ? `lab ${f.lab} has none of this manifest's nodes, so there is nothing to copy. Name another lab, or run ${run(['up'])}`
        : `lab ${f.lab} cannot be copied, because this manifest needs new nodes (${f.changes.map(describeFieldChange).join('; ')}). Use that lab's settings, or run ${run(['up'])}`,
    explanation:
      'The lab that up --from names has none of these nodes, or differs in a way that a copy cannot follow. Nothing was copied.',
    details: [
      'Another image, address or login user, or a smaller disk, would need a recreate.',
      'The copy of a closed node never gets more internet access.',
    ],
  }),
  /** `cause` is the reason code of the source's own failure. */
  source_not_copied: defineError<{ lab: string; cause: string; problem: string; next: readonly NextCommand[] }>({
    class: 'conflict',
    message: (f) => `lab ${f.lab} could not be copied: ${f.problem}`,
    next: (f) => f.next,
    explanation:
      'The lab that up --from names could not be read or saved, for example because a command in it is unfinished. Resolve that in the named lab, and run up --from again.',
  }),
  keys_not_replaced: defineError<KeysNotReplacedFields>({
    class: 'integrity',
    left: 'known',
    message: (f) =>
      `node ${f.node}: its SSH keys could not be replaced, so it may still accept those of its source${describeCause(f)}`,
    next: (f) => [...(f.lockout === undefined ? [['ssh', f.node]] : []), ['start', f.node]],
    explanation:
      "A copied guest could not write its own host key or an account's authorized_keys. Repair it over SSH, then start it again.",
    commands: ['ssh <node>', 'start <node>'],
  }),
};
