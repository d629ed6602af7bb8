import { execFileSync, spawnSync } from 'node:child_process';
import { createHash } from 'node:crypto';
import {
  chmodSync,
  chownSync,
  closeSync,
  existsSync,
  mkdirSync,
  mkdtempSync,
  openSync,
  readdirSync,
  readFileSync,
  readSync,
  realpathSync,
  rmSync,
  statSync,
  symlinkSync,
  truncateSync,
  writeFileSync,
} from 'node:fs';
import { tmpdir } from 'node:os';
import { basename, join } from 'node:path';
import { guestScripts } from '../../../src/core/guest/scripts.ts';

const shippedPath = join(process.cwd(), 'qemu/guest');
const mib = 1024 * 1024;

/**
 * Whether this host can mount a default ext4 on a loop device. Tests that use this fixture must need nothing more from
 * the kernel. Other file systems and optional features are tested in a guest.
 */
export function canUseLoopDevices(): boolean {
  const cwd = mkdtempSync(join(tmpdir(), 'paddock-loop-'));
  const probe = 'mkdir mnt && mkfs.ext4 -q disk 8M && mount -t ext4 -o loop disk mnt && umount --lazy mnt';
  const { status } = spawnSync('sh', ['-c', probe], { cwd, timeout: 300_000 });
  rmSync(cwd, { recursive: true, force: true });
  return status === 0;
}

export type DiskFixture = ReturnType<typeof openDiskFixture>;

/** Whether the disk is mounted at the path, regardless of other mounts there. */
function isAt(device: string, path: string): boolean {
  const { stdout } = spawnSync('findmnt', ['-n', '-o', 'TARGET', '-S', device], { encoding: 'utf8' });
  return stdout.split('\n').includes(existsSync(path) ? realpathSync(path) : path);
}

/** Any process on the host that looks at a mount makes it busy for a moment, so this tries again. */
export function unmountPatiently(path: string): void {
  const script = 'for try in $(seq 100); do umount "$0" && exit; sleep 0.1; done; exit 1';
  execFileSync('sh', ['-c', script, path], { stdio: 'pipe' });
}

/**
 * A mount namespace that a parallel test creates keeps a copy of the mount, and the kernel writes the superblock when
 * that namespace ends. Deleting the mount point ends the copies at once.
 */
function unmountEverywhere(path: string): void {
  unmountPatiently(path);
  const { mode, uid, gid } = statSync(path);
  if (spawnSync('rmdir', [path]).status !== 0) return;
  mkdirSync(path);
  chownSync(path, uid, gid);
  chmodSync(path, mode);
}

/** Creates a disk for the guest scripts. Loop devices have no serial, so the scripts find it in a lookup table. */
export function openDiskFixture({ sizeMib = 64 } = {}) {
  const root = mkdtempSync(join(tmpdir(), 'paddock-disk-'));
  /** The backing file of the disk. */
  const file = join(root, 'disk.img');
  /** The mount point. */
  const path = join(root, 'data');
  for (const directory of ['bin', 'etc', 'var', 'work']) mkdirSync(join(root, directory));
  writeFileSync(file, '');
  truncateSync(file, sizeMib * mib);
  const device = execFileSync('losetup', ['-f', '--show', file], { encoding: 'utf8' }).trim();
  writeFileSync(join(root, 'device'), device);
  // A loop device keeps its I/O counters from earlier use.
  const counts = readFileSync(device.replace('/dev/', '/sys/block/') + '/stat', 'utf8')
    .trim()
    .split(/\s+/u);
  writeFileSync(join(root, 'sectors'), counts[6] ?? '');
  /** Shadows a program on PATH. */
  const wrap = (name: string, body: string) => {
    writeFileSync(join(root, 'bin', name), `#!/bin/sh\n${body}\n`);
    chmodSync(join(root, 'bin', name), 0o755);
  };
  for (const name of ['mkfs.ext4', 'mkfs.xfs']) {
    wrap(name, `echo "$0 $*" >>${root}/formats\nPATH=\${PATH#*:} exec ${name} "$@"`);
  }
  // A sealed directory could not be deleted.
  wrap('chattr', ':');
  // A label is a file in its directory, so it stays with the file system, as an extended attribute does.
  wrap('restorecon', '[ $# = 1 ] && [ -d "$1" ] && printf %s "policy:$1" >"$1/.label"');
  wrap('chcon', 'mv "${1#--reference=}/.label" "$2/.label"');
  const unmount = () => unmountEverywhere(path);
  let remedy: string | null = null;
  let system = '/usr/sbin:/usr/bin:/sbin:/bin';
  const run = (args: readonly string[], input: string) => {
    const env = { PATH: `${join(root, 'bin')}:${system}`, LC_ALL: 'C' };
    const ran = spawnSync('sh', [join(root, 'work', 'script'), ...args], {
      ...{ input, env, encoding: 'utf8', timeout: 300_000 },
    });
    return `${ran.stdout}${ran.stderr}`
      .replaceAll(root, '')
      .replaceAll(device, '/dev/disk')
      .replaceAll(`(${basename(device)})`, '(disk)')
      .trimEnd();
  };
  return {
    ...{ root, device, file, path, wrap, unmount },
    /** Runs the setup script for this disk and returns its output lines. */
    setUp: ({ fs = 'auto', blank = true, path: at = path } = {}) => {
      writeFileSync(join(root, 'work', 'script'), script(root, 'set-up'));
      const disk = `disk serial ${fs} ${blank ? 'blank' : 'unproven'} ${at}`;
      const input = `paddock-set-up 1\nuuid u\nspec-hash h\nuser dba\nstage disks digest\n${disk}\n`;
      const output = run([], input);
      rmSync(join(root, 'work', 'disks.limited'), { force: true });
      const lines = output.split('\n').filter((line) => line !== 'mounted serial');
      // The script reports this only for the disk that is mounted at the path.
      if (output.split('\n').length - lines.length !== Number(isAt(device, at)))
        throw new Error(`not as mounted: ${output}`);
      remedy = /^remedy serial (.*)$/mu.exec(output)?.[1] ?? null;
      return lines.filter((line) => !line.startsWith('remedy '));
    },
    /** The program that the last setup suggested for a repair. */
    remedy: () => remedy,
    /** Runs the reformat script. The proof identifies the damage that was found earlier. */
    reset: (proof, fs = 'auto') => {
      writeFileSync(join(root, 'work', 'script'), script(root, 'reset-disk'));
      return run(['serial', fs, proof, path], '');
    },
    /** Resizes the disk and runs the grow script. */
    grow: (toMib, options) => {
      truncateSync(file, toMib * mib);
      execFileSync('losetup', ['-c', device]);
      writeFileSync(join(root, 'work', 'script'), script(root, 'grow-disks'));
      return run([`serial=${options?.isRaw === true ? 'raw=' : ''}${toMib * mib}`], '');
    },
    /** Runs the boot mount helper as mount(8) would, and returns its output and exit status. */
    boot: (options = 'discard') => {
      const line = [join(root, 'mount.paddock'), device, path, '-o', options];
      const { stdout, stderr, status } = spawnSync('sh', line, { encoding: 'utf8', timeout: 300_000 });
      return `${stdout}${stderr}`.replaceAll(root, '') + String(status);
    },
    /** Makes the scripts run without this program. */
    hide: (name) => {
      const few = join(root, 'few');
      mkdirSync(few);
      rmSync(join(root, 'bin', name), { force: true });
      for (const directory of system.split(':')) {
        for (const each of readdirSync(directory)) {
          if (each !== name && !existsSync(join(few, each))) symlinkSync(join(directory, each), join(few, each));
        }
      }
      system = few;
    },
    /** Shortens the checker timeout and the lock timeout of the boot mount to one second. */
    hurry: () => {
      writeFileSync(join(root, 'limit'), '1');
    },
    /** Simulates SELinux, in which the policy's label for a path is `policy:PATH`. */
    enableSelinux: () => {
      writeFileSync(join(root, 'enforce'), '1');
    },
    /** The label of the directory that is now at the mount point, or null. */
    label: () => (existsSync(join(path, '.label')) ? readFileSync(join(path, '.label'), 'utf8') : null),
    loseDevice: () => {
      rmSync(join(root, 'device'));
    },
    digest: () => digestOf(file),
    /** The number of mkfs runs. */
    formats: () =>
      existsSync(join(root, 'formats')) ? readFileSync(join(root, 'formats'), 'utf8').trim().split('\n').length : 0,
    isMounted: () => spawnSync('mountpoint', ['-q', path]).status === 0,
    close: () => {
      // A mount can be busy, and a later mount can hide an earlier one.
      const mounts = execFileSync('findmnt', ['--list', '-no', 'TARGET'], { encoding: 'utf8' }).split('\n');
      const own = mounts.filter((target) => target.startsWith(`${realpathSync(root)}/`));
      // The list is in no reliable order, so each pass uncovers the next layer.
      for (const target of own.flatMap(() => own)) spawnSync('umount', ['--lazy', target]);
      spawnSync('losetup', ['-d', device]);
      rmSync(root, { recursive: true, force: true });
    },
  };
}

/** The disks are mostly empty, so a block of zeros contributes only its length. */
function digestOf(file: string): string {
  const hash = createHash('sha256');
  const [block, zeros] = [Buffer.alloc(mib / 4), Buffer.alloc(mib / 4)];
  const handle = openSync(file, 'r');
  for (let length = readSync(handle, block); length > 0; length = readSync(handle, block)) {
    hash.update(`${length}:`);
    if (!block.equals(zeros)) hash.update(block);
  }
  closeSync(handle);
  return hash.digest('hex');
}

/** The shipped scripts, with only their output paths and disk lookup replaced. */
function script(root: string, which: 'set-up' | 'reset-disk' | 'grow-disks'): string {
  const texts = guestScripts[which].map((name) => readFileSync(join(shippedPath, `${name}.sh`), 'utf8'));
  const main = texts.pop() ?? '';
  const find = `find_device() {
  REPLY=$(cat ${root}/device 2>/dev/null)
}
count_written_sectors() {
  read -r _ _ _ _ _ _ REPLY _ <"/sys/block/\${1##*/}/stat"
  REPLY=$((REPLY - $(cat ${root}/sectors)))
}
`;
  return [...texts, find, main]
    .join('\n')
    .replace('\nfor pair in', `\ndisk_of() { basename "$(cat ${root}/device)"; }\nfor pair in`)
    .replaceAll('/sys/fs/selinux/enforce', `${root}/enforce`)
    .replaceAll('/run/systemd/system', `${root}/systemd`)
    .replaceAll('/etc/systemd', `${root}/etc/systemd`)
    .replaceAll('/run/systemd/generator', `${root}/generator`)
    .replaceAll('/etc/fstab', `${root}/etc/fstab`)
    .replaceAll('/sbin/mount.paddock', `${root}/mount.paddock`)
    .replaceAll('/run/paddock', `${root}/run-paddock`)
    .replaceAll('/var/lib/paddock', `${root}/var/paddock`)
    .replace('CHECK_TIMEOUT_SECONDS=45', `CHECK_TIMEOUT_SECONDS=$(cat ${root}/limit 2>/dev/null || echo 45)`)
    .replace('MOUNT_TIMEOUT_SECONDS=60', `MOUNT_TIMEOUT_SECONDS=$(cat ${root}/limit 2>/dev/null || echo 60)`);
}
