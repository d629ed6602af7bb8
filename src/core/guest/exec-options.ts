// Applies a user, an environment and a working directory to a command in a guest.

export interface ExecOptions {
  /** Null unsets the variable. */
  readonly env?: { readonly [name: string]: string | null } | undefined;
  readonly cwd?: string | undefined;
  readonly sudo?: boolean | undefined;
}

/** The exit status is that of `env --chdir` for an unusable directory. */
const changeDirectory = 'cd "$1" || exit 125; shift; ';

/** sudo comes first, because it resets the environment, and only root may be able to enter the directory. */
export function withExecOptions(argv: readonly string[], { env = {}, cwd, sudo }: ExecOptions): readonly string[] {
  const asRoot = sudo === true ? ['sudo', '-n', '--'] : [];
  const variables: string[] = [];
  for (const [name, value] of Object.entries(env)) {
    if (value === null) variables.unshift('-u', name);
    else variables.push(`${name}=${value}`);
  }
  if (variables.length === 0 && cwd === undefined) return [...asRoot, ...argv];
  // Without the shell, `env` would take a program with `=` in its path for a variable.
  const script = cwd === undefined ? ['exec "$@"', 'sh'] : [`${changeDirectory}exec "$@"`, 'sh', directoryPath(cwd)];
  return [...asRoot, ...(variables.length === 0 ? [] : ['env', ...variables]), '/bin/sh', '-c', ...script, ...argv];
}

/** A session starts in the login user's home. The leading dot keeps `cd` from reading an option or searching CDPATH. */
function directoryPath(cwd: string): string {
  return cwd.startsWith('/') ? cwd : `./${cwd.replace(/^~(?:\/|$)/u, '')}`;
}
