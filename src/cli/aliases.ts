// Other spellings of subcommands and of the options that act like subcommands.

/** After `parent`, the word `alias` means `word`. */
interface Alias {
  readonly parent: string;
  readonly alias: string;
  readonly word: string;
}

export const aliases: readonly Alias[] = [
  ...['image', 'snapshot', 'disk'].map((parent) => ({ parent, alias: 'ls', word: 'list' })),
  { parent: 'image', alias: 'delete', word: 'rm' },
  { parent: 'snapshot', alias: 'rm', word: 'delete' },
  { parent: 'disk', alias: 'rm', word: 'delete' },
  { parent: 'disk', alias: 'rm-snapshot', word: 'delete-snapshot' },
  { parent: 'ssh-config', alias: 'install', word: '--install' },
  { parent: 'ssh-config', alias: 'remove', word: '--remove' },
  { parent: 'ssh-config', alias: 'uninstall', word: '--remove' },
  { parent: 'hosts', alias: '--install', word: 'install' },
  { parent: 'hosts', alias: '--remove', word: 'uninstall' },
  { parent: 'hosts', alias: '--uninstall', word: 'uninstall' },
];

/** The aliases that run the command with this name. */
export function aliasesOf(name: string): readonly Alias[] {
  return aliases.filter(({ parent, word }) => name === (word.startsWith('-') ? parent : `${parent} ${word}`));
}
