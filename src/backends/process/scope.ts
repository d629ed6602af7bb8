// Gives a long-lived process its own systemd scope. A new session does not leave the terminal's control group, which
// the terminal or systemd-oomd may kill as a whole.
import { type ChildProcess, spawn, type SpawnOptions } from 'node:child_process';
import { randomUUID } from 'node:crypto';
import { once } from 'node:events';
import { existsSync, readFileSync } from 'node:fs';
import { userInfo } from 'node:os';
import { basename, join } from 'node:path';
import type { Duplex } from 'node:stream';
import { setTimeout as sleep } from 'node:timers/promises';
import { attempt } from '../../core/base/primitives.ts';

type Manager = 'user' | 'system';

const moveTimeoutMs = 3_000;
const pollMs = 5;

/**
 * Holds the program back until it has its scope, so that none of its children stays behind. The pid does not change.
 * If Paddock dies first, the shell reads the end of the file and the program never runs.
 */
const gateScript = 'read -r _ <&3 && exec "$@" 3<&-';

/** A manager that fails before it has ever worked is not asked again, so a command waits for it only once. */
let managerState: 'untried' | 'working' | 'broken' = 'untried';

/** Like `spawn`. If there is no suitable manager or it fails, the program runs in the control group of Paddock. */
export function spawnInOwnScope(
  executable: string,
  argv: readonly string[],
  options: Omit<SpawnOptions, 'stdio'> & { readonly stdio: readonly ('ignore' | number)[] },
): ChildProcess {
  const manager = managerState === 'broken' ? null : findManager();
  if (manager === null) return spawn(executable, argv, { ...options, stdio: [...options.stdio] });
  const child = spawn('/bin/sh', ['-c', gateScript, 'sh', executable, ...argv], {
    ...options,
    stdio: [...options.stdio, 'pipe'],
  });
  if (child.pid === undefined) return child;
  // The caller may kill the child before the gate opens.
  const gate = (child.stdio[3] as Duplex).on('error', () => undefined);
  void moveToScope(child.pid, manager, basename(executable)).then((isMoved) => {
    if (isMoved) managerState = 'working';
    else if (managerState === 'untried') managerState = 'broken';
    gate.end('\n', () => gate.destroy());
  });
  return child;
}

function findManager(): Manager | null {
  // In another pid namespace than systemd's, a pid would name a different process.
  if (process.platform !== 'linux' || readControlGroup(1) !== '/init.scope') return null;
  const uid = process.getuid?.() ?? 0;
  return chooseManager({ controlGroup: readControlGroup('self'), uid, lingers: uid !== 0 && lingers() });
}

interface Caller {
  readonly controlGroup: string;
  readonly uid: number;
  /** The user's manager keeps running after the last logout. */
  readonly lingers: boolean;
}

/**
 * Chooses a manager whose scopes last at least as long as the caller's control group. The processes of a login session
 * survive a logout, but the user's manager does not unless it lingers. A system service keeps its processes, because
 * its owner relies on its limits and its cleanup.
 */
export function chooseManager({ controlGroup, uid, lingers: isLingering }: Caller): Manager | null {
  const isInteractive =
    controlGroup.startsWith('/user.slice/') || (controlGroup.endsWith('.scope') && controlGroup !== '/init.scope');
  if (!isInteractive) return null;
  if (uid === 0) return 'system';
  return isLingering || controlGroup.includes(`/user@${uid}.service/`) ? 'user' : null;
}

function lingers(): boolean {
  // The user may have no account entry.
  const account = attempt(() => userInfo());
  return account !== null && existsSync(join('/var/lib/systemd/linger', account.username));
}

/** The path in systemd's hierarchy, under cgroup v2 or v1. Empty if it is the root or unknown. */
function readControlGroup(pid: number | 'self'): string {
  const text = attempt(() => readFileSync(`/proc/${pid}/cgroup`, 'utf8')) ?? '';
  return /^\d+:(?:name=systemd)?:(\/.+)$/mu.exec(text)?.[1] ?? '';
}

async function moveToScope(pid: number, manager: Manager, program: string): Promise<boolean> {
  const deadline = performance.now() + moveTimeoutMs;
  const unit = `paddock-${pid}-${randomUUID().slice(0, 8)}.scope`;
  const properties = [
    ['PIDs', 'au', '1', String(pid)],
    ['Description', 's', `Paddock lab process (${program})`],
    ['CollectMode', 's', 'inactive-or-failed'],
  ];
  const isAccepted = await runBusctl([
    ...[`--${manager}`, 'call', 'org.freedesktop.systemd1', '/org/freedesktop/systemd1'],
    ...['org.freedesktop.systemd1.Manager', 'StartTransientUnit', 'ssa(sv)a(sa(sv))', unit, 'fail'],
    ...[String(properties.length), ...properties.flat(), '0'],
  ]);
  // The reply means only that the job is queued.
  while (!readControlGroup(pid).endsWith(unit)) {
    if (!isAccepted || performance.now() >= deadline) return false;
    await sleep(pollMs);
  }
  return true;
}

async function runBusctl(args: readonly string[]): Promise<boolean> {
  // XDG_RUNTIME_DIR may have been changed to shorten the socket paths, or belong to the user who ran su.
  const env = {
    PATH: `${process.env['PATH'] ?? '/bin'}:/usr/bin`,
    XDG_RUNTIME_DIR: `/run/user/${process.getuid?.() ?? 0}`,
  };
  try {
    const child = spawn('busctl', args, { cwd: '/', env, stdio: 'ignore' });
    const timer = setTimeout(() => child.kill('SIGKILL'), moveTimeoutMs).unref();
    await once(child, 'exit');
    clearTimeout(timer);
    return child.exitCode === 0;
  } catch {
    // busctl is not installed, or cannot be started.
    return false;
  }
}
