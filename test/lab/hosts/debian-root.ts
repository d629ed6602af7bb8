// A new Debian host, in its own mount, PID and network namespaces. Needs root.
import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { appendFileSync, copyFileSync, existsSync, mkdirSync, mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { basename, join } from 'node:path';
import { execa } from 'execa';
import { onTestFinished } from 'vitest';
import { checkout } from '../checkout.ts';
import { commandsOf } from '../commands.ts';
import { spawnCommand } from '../run-command.ts';
import { asUser } from './test-host.ts';
import { until } from '../until.ts';

const userId = 1700;
const home = '/home/tester';
const timeoutMs = 20 * 60_000;

/** The first process holds the namespaces until its stdin closes, and all other processes end with it. */
const holdRoot = `PATH=$PATH:/usr/sbin:/sbin
  ip link set lo up
  mount --bind "$0" "$0"
  cd "$0"
  mount -t proc proc proc
  mount --rbind /dev dev
  mount --move . /
  touch test-root-ready
  cat
  exit`;

/** Opens a copy of the suite's minimal root, with an ordinary user. It is deleted after the test. */
export async function openDebianRoot(suite: 'bookworm' | 'trixie') {
  const template = await prepareRoot(suite);
  const path = mkdtempSync(join(tmpdir(), 'paddock-root-'));
  await execa('cp', ['-aT', template, path]);
  copyFileSync('/etc/resolv.conf', join(path, 'etc/resolv.conf'));
  copyFileSync('/etc/hosts', join(path, 'etc/hosts'));
  const holder = spawn('unshare', ['--mount', '--net', '--pid', '--fork', 'sh', '-ec', holdRoot, path], {
    stdio: ['pipe', 'ignore', 'inherit'],
  });
  const closed = once(holder, 'close');
  onTestFinished(async () => {
    holder.stdin.destroy();
    await closed;
    rmSync(path, { recursive: true, force: true });
  }, timeoutMs);
  await until('the root to be mounted', () => existsSync(join(path, 'test-root-ready')));

  const namespaces = `/proc/${holder.pid}/ns`;
  const enter = ['nsenter', `--mount=${namespaces}/mnt`, `--pid=${namespaces}/pid_for_children`];
  const commands = (prefix: readonly string[], env: NodeJS.ProcessEnv) =>
    commandsOf((args, options) => spawnCommand([...prefix, ...args], { timeoutMs, ...options, cwd: '/', env }));
  // Only root keeps the network of the test, for apt.
  const root = commands(enter, { PATH: '/usr/sbin:/usr/bin:/sbin:/bin', DEBIAN_FRONTEND: 'noninteractive' });
  const user = [...enter, `--net=${namespaces}/net`, ...asUser(userId), 'env', '-C', home];
  const env = { PATH: '/usr/local/bin:/usr/bin:/bin', HOME: home, LANG: 'C.UTF-8' };
  // Nothing below may run on the real host.
  await root.check('test -e /test-root-ready');
  // Debian 13 has no useradd among its essential packages.
  appendFileSync(join(path, 'etc/passwd'), `tester:x:${userId}:${userId}::${home}:/bin/sh\n`);
  appendFileSync(join(path, 'etc/group'), `tester:x:${userId}:\n`);
  await root.check(`install -d -o tester -g tester ${home}`);

  return {
    /** The user's home directory, as the test sees it. */
    home: join(path, home),
    root,
    /** Runs any program as the ordinary user, without a network. */
    user: commands(user, env),
    paddock: commands([...user, 'paddock'], env),
    /** Copies a file into the root, and returns its path there. */
    async add(file: string) {
      await execa('install', ['-m', '644', file, join(path, 'tmp')]);
      return `/tmp/${basename(file)}`;
    },
  };
}

async function prepareRoot(suite: string) {
  const directory = join(checkout, '.cache', 'debian-roots');
  mkdirSync(directory, { recursive: true });
  const root = join(directory, suite);
  const script = join(import.meta.dirname, 'build-debian-root.sh');
  await execa('flock', [`${root}.lock`, 'sh', script, suite, root], { timeout: timeoutMs });
  return root;
}
