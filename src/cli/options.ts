// The options of the CLI itself.
import type { Command, OptionSpec } from './command.ts';

export const globalOptions: readonly OptionSpec[] = [
  { flags: '--json', description: 'Print the result as JSON' },
  { flags: '--yaml', description: 'Print the result as YAML' },
  { flags: '-v, --verbose', description: 'Print detailed progress, and every finding and note' },
  {
    flags: '--lab <lab>',
    description: "Lab name, or . for the project's main lab (default: $PADDOCK_LAB or .)",
  },
  {
    flags: '--remote <server>',
    description: "Server: [USER@]HOST[:PORT] or none (default: $PADDOCK_REMOTE or the lab's server)",
  },
  {
    flags: '--home <directory>',
    description: 'Lab directory, in place of a name (default: $PADDOCK_HOME)',
  },
];

export const helpOption: OptionSpec = { flags: '-h, --help', description: 'Show help' };

/** Lets scripts pass `--yes` to a command that never asks. It authorizes nothing. */
export const ignoredYesOption: OptionSpec = {
  flags: '-y, --yes',
  description: 'Never prompt; this command needs no confirmation',
};

export function hasYesOption({ options }: Pick<Command, 'options'>): boolean {
  return options.some(({ flags }) => flags === ignoredYesOption.flags);
}
