// Applies a user, an environment and a working directory to a command in a guest.
import type { SessionVariables } from './job.ts';
import { remoteCommand } from './ssh.ts';

export interface ExecOptions {
  readonly env?: SessionVariables | undefined;
  readonly cwd?: string | undefined;
  readonly sudo?: boolean | undefined;
}

interface ExecSession {
  readonly argv: readonly string[];
  /** The fields to add to the guest's target. */
  readonly target: { variables?: SessionVariables; sudo?: boolean; enterDirectory?: string };
}

/** The exit status is that of `env --chdir` for an unusable directory. */
const orExit = '|| exit 125; ';

export function withExecOptions(argv: readonly string[], { env = {}, cwd, sudo = false }: ExecOptions): ExecSession {
  const target = { ...(Object.keys(env).length > 0 && { variables: env }), ...(sudo && { sudo }) };
  if (cwd === undefined) return { argv, target };
  const path = directoryPath(cwd);
  // Only root may be able to enter the directory. Otherwise the login enters it, where tools such as direnv see it.
  if (sudo) return { argv: ['/bin/sh', '-c', `cd "$1" ${orExit}shift; exec "$@"`, 'sh', path, ...argv], target };
  return { argv, target: { ...target, enterDirectory: `cd ${remoteCommand([path])} ${orExit}` } };
}

/** A session starts in the login user's home. The leading dot keeps `cd` from reading an option or searching CDPATH. */
function directoryPath(cwd: string): string {
  return cwd.startsWith('/') ? cwd : `./${cwd.replace(/^~(?:\/|$)/u, '')}`;
}
