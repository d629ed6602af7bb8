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
  /** Gives the ordinary user another gid. */
  readonly groupId?: number;
  /** Replaces /usr and /etc with those of Debian 13, which has QEMU 10 and virtiofsd 1.13. */
  readonly qemu10?: boolean;
  /** Like `qemu10`, with QEMU 11.1 from the backports, also for arm64 guests. */
  readonly qemu11?: boolean;
}

const defaultUserId = 1700;
const accountFiles = {
  passwd: (userId: number, groupId: number, home: string) => `tester:x:${userId}:${groupId}::${home}:/bin/sh`,
  group: (_: number, groupId: number) => `tester:x:${groupId}:`,
  subuid: () => 'tester:1700000:65536',
  subgid: () => 'tester:1700000:65536',
};

export function asUser(userId: number, groupId = userId) {
  return ['setpriv', '--reuid', String(userId), '--regid', String(groupId), '--clear-groups', '--'];
}

/** Prepares the host in the test directory. `enter` is the command prefix that runs a program on it. */
export function prepareTestHost(folder: string, cache: string, options: HostOptions) {
  const { ordinaryUser = false, userId = defaultUserId, groupId = userId, qemu10 = false, qemu11 = false } = options;
  const isDebian13 = qemu10 || qemu11;
  const ids = { uid: process.getuid?.() ?? 0, gid: process.getgid?.() ?? 0 };
  const current = { enter: [] as string[], node: process.execPath, checkout, cache, ...ids };
  if (!ordinaryUser && !isDebian13) return current;
  const directory = join(folder, '.host');
  const node = join(directory, 'node');
  mkdirSync(directory);
  writeFileSync(node, '');
  const root = isDebian13 ? qemuRoot(qemu11 ? 11 : 10) : '/';
  const mounts = [process.execPath, node, ...(isDebian13 ? [`${root}/usr`, '/usr', `${root}/etc`, '/etc'] : [])];
  if (!ordinaryUser) return { ...current, node, enter: withMounts(mounts) };

  for (const [name, line] of Object.entries(accountFiles)) {
    const others = readFileSync(join(root, 'etc', name), 'utf8');
    writeFileSync(join(directory, name), `${line(userId, groupId, folder)}\n${others}`);
    mounts.push(join(directory, name), `/etc/${name}`);
  }
  copyBuild(checkout, directory);
  copyMiniImages(cache, join(directory, 'cache'));
  execFileSync('chown', ['-R', `${userId}:${groupId}`, folder]);
  chmodSync(folder, 0o755);
  const enter = withMounts(mounts);
  return { enter, node, checkout: directory, cache: join(directory, 'cache'), uid: userId, gid: groupId };
}

/** Copies a build for an ordinary user, who may be unable to read the checkout. Returns the CLI script of the copy. */
export function copyBuild(root: string, directory: string): string {
  for (const part of ['dist', 'qemu', 'ansible', 'package.json'])
    cpSync(join(root, part), join(directory, part), { recursive: true });
  return join(directory, 'dist', 'paddock.cjs');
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
