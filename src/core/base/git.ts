// How Paddock runs Git on the host. A guest can write a repository's configuration, so no program that it names may run.

/**
 * The arguments and variables of a Git command that only reads names and settings. A command that compares or writes
 * the contents of files, such as `status`, would still run the repository's filters.
 */
export function gitCommand(args: readonly string[]): {
  readonly arguments: readonly string[];
  readonly env: Readonly<Record<string, string>>;
} {
  return {
    // Git before 2.36 would take `false` for the name of a program.
    arguments: ['--no-pager', '-c', 'core.fsmonitor=', ...args],
    // A partial clone would fetch a missing object with a command from its configuration.
    env: { GIT_ALLOW_PROTOCOL: '' },
  };
}
