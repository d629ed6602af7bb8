// Separates privileges for commands that change the host. Paddock runs as the lab's owner, and a shell runs as root.
import { type ChildProcessWithoutNullStreams, spawn } from 'node:child_process';
import { type UserInfo, userInfo } from 'node:os';
import { stderrTail } from '../../core/base/text.ts';
import { fail, failure, ok, type Result, usageError } from '../../core/errors/result.ts';

/** Runs one Latin-1 shell script as root, and stops at its first failing command. */
export type RootShell = (script: string) => Promise<Result<void>>;

/** Includes the time to type a password. */
const timeoutMs = 5 * 60_000;
const startedMarker = 'started';

/** Returns a shell that starts on demand, through sudo unless this process is root. */
export function rootShell(): RootShell {
  // sudo must stay in this session, because it asks for the password on the controlling terminal.
  return (script) =>
    connect(process.getuid?.() === 0 ? spawnShell() : spawn('sudo', ['/bin/sh'], { cwd: '/' }))(script);
}

/** Starts a root shell, then changes this process from root to `user`, a name or a uid, for good. */
export function dropPrivileges(user: string): Result<{ readonly home: string; readonly shell: RootShell }> {
  const account = findAccount(user);
  if (account === null) return usageError(`user ${user} has no account on this host`);
  const shell = connect(spawnShell());
  // The type definitions of Node.js lack initgroups.
  (process as typeof process & { initgroups(user: string, group: number): void }).initgroups(
    account.username,
    account.gid,
  );
  process.setgid?.(account.gid);
  process.setuid?.(account.uid);
  return ok({ home: account.homedir, shell });
}

/** Node.js can look up only the effective user. */
function findAccount(user: string): UserInfo<string> | null {
  try {
    process.seteuid?.(/^\d+$/u.test(user) ? Number(user) : user);
    return userInfo();
  } catch {
    return null;
  } finally {
    process.seteuid?.(0);
  }
}

/** An unused shell exits with this process, when its stdin closes. */
function spawnShell(): ChildProcessWithoutNullStreams {
  return spawn('/bin/sh', { cwd: '/', detached: true });
}

function connect(child: ChildProcessWithoutNullStreams): RootShell {
  let hasStarted = false;
  let stderr = '';
  child.stdout.setEncoding('utf8').on('data', (text: string) => {
    hasStarted ||= text.includes(startedMarker);
  });
  child.stderr.setEncoding('utf8').on('data', (text: string) => {
    stderr = stderrTail(`${stderr} ${text}`);
  });
  // The exit status reports a shell that did not read its script.
  child.stdin.on('error', () => undefined);
  const exited = new Promise<string | null>((resolve) => {
    child.on('error', (error) => {
      resolve(child.pid === undefined ? `cannot run ${child.spawnfile}` : error.message);
    });
    child.on('close', (status, signal) => {
      resolve(status === 0 ? null : stderr.trim() || `${child.spawnfile} ended with ${String(status ?? signal)}`);
    });
  });
  return async (script) => {
    const timer = setTimeout(() => child.kill(), timeoutMs);
    const prelude = `set -e; trap '' INT HUP; PATH=/usr/sbin:/usr/bin:/sbin:/bin:$PATH; echo ${startedMarker}`;
    // The braces keep a truncated script from running.
    child.stdin.end(`export LC_ALL=C\n{\n${prelude}\n${script}\n}\n`, 'latin1');
    const problem = await exited;
    clearTimeout(timer);
    if (problem === null) return ok(undefined);
    if (hasStarted) return fail(failure('host_change_failed', { problem }));
    return fail(failure('root_required', { problem, uid: process.getuid?.() ?? 0 }));
  };
}
