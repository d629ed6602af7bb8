/** A command that the harness runs and kills. */
export interface ChainedCommand {
  readonly words: readonly string[];
  /** Replaces the manifest from this command on. */
  readonly manifest?: string;
  /** True if every run of the command repeats its work. */
  readonly startsOver?: true;
}

/** One node with every kind of resource that the fake QEMU supports. */
export const firstManifest = `all:
  vars: { vm_image: local-empty, vm_cpu: 1, vm_mem: 512MiB, vm_disk: 1GiB }
  hosts:
    10.10.10.10:
      nodename: meta
      vm_disks: [{ path: /data, size: 1GiB, persistent: true }, { path: /log, size: 1GiB }]
`;

/** The same node, with every size increased that can change without a restart. */
const grownManifest = firstManifest
  .replace('vm_cpu: 1', 'vm_cpu: 2')
  .replace('vm_mem: 512MiB', 'vm_mem: 768MiB')
  .replace('vm_disk: 1GiB', 'vm_disk: 2GiB')
  .replaceAll('size: 1GiB', 'size: 2GiB');

/**
 * A command sequence that starts and ends with no lab. Insert a new command where it has work to do, and add it
 * to a cycle below. The expected result of each command comes from an uninterrupted baseline run.
 */
export const commandChain: readonly ChainedCommand[] = [
  { words: ['up'], manifest: firstManifest },
  { words: ['stop'] },
  { words: ['start'] },
  { words: ['restart'], startsOver: true },
  { words: ['reload'], startsOver: true },
  { words: ['resize', '--all'], manifest: grownManifest },
  { words: ['recreate', '--yes'] },
  { words: ['destroy', '--yes'] },
  { words: ['purge', '--yes'] },
];

/** Commands that return the lab to the state after `setup`, so that they can be repeated for each crash point. */
export interface Cycle {
  readonly setup: readonly ChainedCommand[];
  readonly commands: readonly ChainedCommand[];
}

const named = (...names: readonly string[]) => commandChain.filter(({ words }) => names.includes(words[0] ?? ''));

/** The longest command of a cycle sets the number of rounds, so a cycle groups commands of similar length. */
export const cycles = {
  lifetime: { setup: [], commands: named('up', 'resize', 'destroy', 'purge') },
  power: { setup: named('up'), commands: named('stop', 'start', 'restart', 'reload') },
  recreate: { setup: named('up'), commands: named('recreate') },
} as const satisfies Record<string, Cycle>;
