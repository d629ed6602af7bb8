// Errors in cloning a lab.
import type { NodeName } from '../base/primitives.ts';
import type { Lockout } from '../guest/lockout.ts';
import { defineError } from './classes.ts';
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
  clone_shares_writable: defineError<{ directories: readonly string[] }>({
    class: 'conflict',
    message: (f) =>
      `the clone would write to the same host directories as its source: ${f.directories.join(', ')}. Add --writable-shares to allow that`,
    explanation:
      'A clone does not copy shared directories, so both labs would change the same files. Allow that, or make the shares read-only first.',
    commands: ['clone <name> --writable-shares'],
  }),
  clone_on_bridge: defineError<{ subnet: string }>({
    class: 'conflict',
    message: (f) =>
      `a lab with vm_network: bridge cannot be cloned, because both labs would use ${f.subnet} on the host's bridge`,
    explanation: 'A clone keeps the addresses of its source, so it needs the private network of vm_network: user.',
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
