// Runs Git on the host. A guest can write a repository's configuration, so no program that it names may run.
import { spawnSync } from 'node:child_process';
import type { ProgramRequest, Programs } from '../../ports/host.ts';

export type Env = { readonly [name: string]: string | undefined };

const maxOutputBytes = 256 * 1024 * 1024;
const longTimeoutMs = 3_600_000;

/** Every run of Git gets its command from here. */
function gitCommand<Variables extends Env>(args: readonly string[], env: Variables) {
  return {
    executable: 'git',
    // Git before 2.36 would take `false` for the name of a program.
    arguments: ['--no-pager', '-c', 'core.fsmonitor=', ...args],
    // A partial clone would fetch a missing object with a command from its configuration.
    env: { ...env, GIT_ALLOW_PROTOCOL: '', GIT_NO_LAZY_FETCH: '1' },
  };
}

/**
 * Returns the output, which is empty on a host without Git, or null if Git fails. The command may only read names and
 * settings: one that compares or writes the contents of files, such as `status`, would run the repository's filters.
 */
export function runGit(args: readonly string[], env: Env, timeoutMs = 5000): string | null {
  const command = gitCommand(args, env);
  const { status, stdout, error } = spawnSync(command.executable, command.arguments, {
    cwd: '/',
    env: { ...command.env, PATH: process.env['PATH'] },
    encoding: 'utf8',
    timeout: timeoutMs,
    maxBuffer: maxOutputBytes,
  });
  // A missing program gives EACCES if PATH has a closed directory. Without the developer tools, macOS's `git` exits with 1.
  const code = error !== undefined && 'code' in error ? error.code : null;
  if (status === 1 || code === 'ENOENT' || code === 'EACCES') return '';
  return status === 0 ? stdout : null;
}

/** Runs Git in a directory. Returns no lines if Git is missing, fails or takes more than three seconds. */
export function gitLines(
  directory: string,
  args: readonly string[],
  env: Env = { HOME: process.env['HOME'] },
): readonly string[] {
  return (runGit(['-C', directory, ...args], env, 3000) ?? '').split('\n').filter((line) => line !== '');
}

/** For work that can take long. It does not block this process, and Git ends with the signal or with this process. */
export function runLongGit(
  programs: Programs,
  args: readonly string[],
  { env = {}, ...request }: Pick<ProgramRequest, 'stdin' | 'accept' | 'env' | 'signal'>,
): ReturnType<Programs['run']> {
  const limits = { timeoutMs: longTimeoutMs, maxStdoutBytes: maxOutputBytes, killOnParentExit: true } as const;
  return programs.run({ ...request, ...gitCommand(args, env), ...limits });
}
