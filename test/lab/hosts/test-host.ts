// Runs commands as an ordinary user, on Debian 13 with a newer QEMU, or both. Bind mounts in a private mount namespace
// provide the account and the programs, so the real host is not changed. Needs root.
import { execFileSync } from 'node:child_process';
import { chmodSync, cpSync, existsSync, mkdirSync, readFileSync, writeFileSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { checkout } from '../checkout.ts';
import { copyMiniImages, imageCache } from '../images/mini-image.ts';

export interface HostOptions {
  /** Runs commands as a user who has subordinate IDs, owns the test directory and has a cache with the mini images. */
  readonly ordinaryUser?: boolean;
  /** The uid and gid of the ordinary user. */
  readonly userId?: number;
  /** Replaces /usr and /etc with those of Debian 13, which has QEMU 10 and virtiofsd 1.13. */
  readonly qemu10?: boolean;
  /** Like `qemu10`, with QEMU 11.1 from the backports, also for arm64 guests. */
  readonly qemu11?: boolean;
}

const defaultUserId = 1700;
const accountFiles = {
  passwd: (userId: number, home: string) => `tester:x:${userId}:${userId}::${home}:/bin/sh`,
  group: (userId: number) => `tester:x:${userId}:`,
  subuid: () => 'tester:1700000:65536',
  subgid: () => 'tester:1700000:65536',
};

export function asUser(userId: number) {
  return ['setpriv', '--reuid', String(userId), '--regid', String(userId), '--clear-groups', '--'];
}

/** Prepares the host in the test directory. `enter` is the command prefix that runs a program on it. */
export function prepareTestHost(folder: string, cache: string, options: HostOptions) {
  const { ordinaryUser = false, userId = defaultUserId, qemu10 = false, qemu11 = false } = options;
  const isDebian13 = qemu10 || qemu11;
  const current = { enter: [] as string[], node: process.execPath, checkout, cache, uid: process.getuid?.() ?? 0 };
  if (!ordinaryUser && !isDebian13) return current;
  const directory = join(folder, '.host');
  const node = join(directory, 'node');
  mkdirSync(directory);
  writeFileSync(node, '');
  const root = isDebian13 ? qemuRoot(qemu11 ? 11 : 10) : '/';
  const mounts = [process.execPath, node, ...(isDebian13 ? [`${root}/usr`, '/usr', `${root}/etc`, '/etc'] : [])];
  if (!ordinaryUser) return { ...current, node, enter: withMounts(mounts) };

  for (const [name, line] of Object.entries(accountFiles)) {
    writeFileSync(join(directory, name), `${line(userId, folder)}\n${readFileSync(join(root, 'etc', name), 'utf8')}`);
    mounts.push(join(directory, name), `/etc/${name}`);
  }
  // The user may be unable to read the checkout.
  for (const part of ['dist', 'qemu', 'ansible', 'package.json']) {
    cpSync(join(checkout, part), join(directory, part), { recursive: true });
  }
  copyMiniImages(cache, join(directory, 'cache'));
  execFileSync('chown', ['-R', `${userId}:${userId}`, folder]);
  chmodSync(folder, 0o755);
  const enter = withMounts(mounts);
  return { enter, node, checkout: directory, cache: join(directory, 'cache'), uid: userId };
}

/** The command prefix that provides a private /etc/hosts, and a private /dev/net/tun with its usual mode. */
export function withPrivateHostFiles(folder: string) {
  const hosts = join(folder, 'etc-hosts');
  writeFileSync(hosts, '127.0.0.1 localhost\n');
  const script = 'mount -t tmpfs -o mode=755 none /dev/net && mknod -m 666 /dev/net/tun c 10 200 && exec "$@"';
  return [...withMounts([hosts, '/etc/hosts']), 'sh', '-c', script, 'sh'];
}

/** `mounts` alternates sources and targets. */
function withMounts(mounts: readonly string[]) {
  const script = 'while [ "$1" != -- ]; do mount --bind "$1" "$2" || exit; shift 2; done; shift; exec "$@"';
  return ['unshare', '--mount', 'sh', '-c', script, 'sh', ...mounts, '--'];
}

function qemuRoot(version: 10 | 11) {
  const root = join(dirname(imageCache), `qemu${version}`, 'root');
  if (!existsSync(root)) {
    mkdirSync(dirname(root), { recursive: true });
    const script = join(import.meta.dirname, 'build-qemu-root.sh');
    const args = [`${root}.lock`, 'sh', script, root, String(version)];
    execFileSync('flock', args, { stdio: 'inherit', timeout: 15 * 60_000 });
  }
  return root;
}
