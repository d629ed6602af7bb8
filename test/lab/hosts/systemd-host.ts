// A Debian 13 host with a real systemd, in namespaces and a control group of its own. Needs root and cgroup v2.
import { execFileSync, spawn } from 'node:child_process';
import { once } from 'node:events';
import { existsSync, mkdirSync, readdirSync, readFileSync, rmdirSync } from 'node:fs';
import { basename, dirname, join } from 'node:path';
import { execa } from 'execa';
import { expect, vi } from 'vitest';
import { imageCache } from '../images/mini-image.ts';
import type { Lab } from '../open-lab.ts';

export type SystemdHost = Awaited<ReturnType<typeof bootSystemd>>;

/** The test directory of the lab, which needs `ordinaryUser`, appears at /lab. */
export async function bootSystemd(lab: Lab) {
  const root = systemdRoot();
  const group = join(ownControlGroup(), basename(lab.folder));
  mkdirSync(group);
  const namespaces = ['--pid', '--kill-child', '--mount', '--net', '--ipc', '--uts', '--cgroup'];
  const boot = ['sh', join(import.meta.dirname, 'boot-systemd.sh'), root, lab.folder, process.execPath, `${lab.uid}`];
  // The host ends with the test process, however that exits.
  const argv = ['setpriv', '--pdeathsig', 'KILL', 'unshare', ...namespaces, ...boot];
  const holder = spawn('sh', ['-c', 'echo $$ >"$0/cgroup.procs" && exec "$@"', group, ...argv], {
    stdio: ['ignore', 'ignore', 'inherit'],
  });
  const exited = once(holder, 'exit');
  const close = async () => {
    holder.kill('SIGKILL');
    await exited;
    await vi.waitFor(() => expect(readFileSync(join(group, 'cgroup.events'), 'utf8')).toContain('populated 0'), slowly);
    removeControlGroup(group);
  };
  const init = () => readFileSync(join(group, 'init.scope/cgroup.procs'), 'utf8').split('\n')[0] ?? '';
  /** Runs a program as root, outside every unit, and returns its output. */
  const run = async (...words: string[]) => {
    const options = { extendEnv: false, env: { PATH: '/usr/bin:/usr/sbin:/bin' }, input: '', timeout: 300_000 };
    return (await execa('nsenter', ['--target', init(), '--all', ...words], options)).stdout;
  };
  try {
    await vi.waitFor(() => run('systemctl', 'start', 'systemd-logind', 'multi-user.target'), slowly);
  } catch (error) {
    await close();
    throw error;
  }
  return { run, close };
}

export const slowly = { timeout: 60_000, interval: 250 };

function ownControlGroup(): string {
  const [mount = ''] = execFileSync('findmnt', ['-nlt', 'cgroup2', '-o', 'TARGET'], { encoding: 'utf8' }).split('\n');
  return join(mount, /^0::(.*)$/mu.exec(readFileSync('/proc/self/cgroup', 'utf8'))?.[1] ?? '');
}

function removeControlGroup(group: string): void {
  for (const entry of readdirSync(group, { withFileTypes: true })) {
    if (entry.isDirectory()) removeControlGroup(join(group, entry.name));
  }
  rmdirSync(group);
}

function systemdRoot(): string {
  const root = join(dirname(imageCache), 'systemd', 'root');
  if (!existsSync(root)) {
    mkdirSync(dirname(root), { recursive: true });
    const script = join(import.meta.dirname, 'build-systemd-root.sh');
    execFileSync('flock', [`${root}.lock`, 'sh', script, root], { stdio: 'inherit', timeout: 15 * 60_000 });
  }
  return root;
}
