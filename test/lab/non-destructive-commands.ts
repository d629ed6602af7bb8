import { commands } from '../../src/cli/command-table.ts';
import type { Command } from '../../src/cli/command.ts';

/** These commands may delete guest data. A restore replaces it with older data. */
const deadly: readonly string[] = ['recreate', 'destroy', 'purge', 'disk restore', 'disk import', 'snapshot restore'];
/** These commands change the host, so they run only with --dry-run or --help. */
const hostCommands = /^(?:setup|(?:network|hosts) (?:un)?install)\b/u;

/** Commands that need specific arguments. The others are derived from the command table. */
const chosen: { readonly [name: string]: readonly (readonly string[])[] } = {
  'image build': [['image', 'build', 'no-such-recipe']],
  'image import': [['image', 'import', 'no-such-file', '--name', 'x']],
  'history show': [['history', 'show', 'no-such-operation']],
  'network delay': [['network', 'delay', 'meta', '1ms']],
  // On a running node, the proxy would not exit.
  proxy: [['proxy', 'no-such-node']],
  exec: [['exec', 'meta', 'true']],
  ssh: [['ssh', 'meta', 'true']],
  logs: [
    ['logs', 'meta'],
    ['logs', 'meta', '--source', 'qemu'],
  ],
  resize: [
    ['resize', 'meta'],
    ['resize', '--restart', 'meta'],
  ],
  stop: [
    ['stop', 'meta'],
    ['stop', '--force', 'meta'],
  ],
  start: [['start', 'meta']],
  completion: [['completion', 'bash']],
  explain: [['explain', 'nodes_removed']],
};

/**
 * Returns arguments for every command that must preserve disks, targeting only `meta`. New commands in the command
 * table are included automatically.
 */
export function nonDestructiveCommands(): readonly (readonly string[])[] {
  return commands
    .filter(({ name, unavailable }) => unavailable !== true && !deadly.includes(name))
    .flatMap((command) => chosen[command.name] ?? derived(command));
}

function derived({ name, arguments: wanted, options }: Command): readonly (readonly string[])[] {
  const words = name.split(' ');
  const ownNodes = wanted.filter((argument) => argument.required || argument.name === 'node').map(() => 'meta');
  const dryRun = options.some(({ flags }) => flags.includes('--dry-run'));
  if (hostCommands.test(name)) return dryRun ? [[...words, ...ownNodes, '--dry-run']] : [[...words, '--help']];
  const yes = options.some(({ flags }) => flags.includes('--yes')) ? ['--yes'] : [];
  const line = [...words, ...ownNodes, ...yes];
  return dryRun ? [[...line, '--dry-run'], line] : [line];
}
