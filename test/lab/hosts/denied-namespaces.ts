// A host that denies user namespaces to an ordinary user, as Ubuntu 24.04 does. The kernel denies them in any chroot.
import { execFileSync, spawn } from 'node:child_process';
import { once } from 'node:events';
import { mkdirSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { type Lab, openLab } from '../open-lab.ts';
import { asUser } from './test-host.ts';

/**
 * A stand-in for virtiofsd 1.10, which Debian does not package: version 1.13 without the options that came later. Like
 * that version, it needs newuidmap to map even one ID.
 */
const olderServer = `#!/bin/sh
server=/usr/libexec/virtiofsd
for argument; do
  case $argument in
    --help) $server --help | grep -vE -e '--(translate-|readonly|migration-|allow-mmap)'; exit ;;
    --translate-* | --readonly | --migration-* | --allow-mmap) echo "error: unexpected argument '$argument' found" >&2; exit 2 ;;
    --uid-map=*) [ -x /usr/bin/newuidmap ] || { echo 'newuidmap: not found' >&2; exit 1; } ;;
  esac
done
exec $server "$@"
`;

/** Returns the environment in which Paddock finds that stand-in. The lab needs the host with QEMU 10. */
export function withoutTranslation({ folder }: Lab) {
  const directory = join(folder, 'older-server');
  mkdirSync(directory, { recursive: true, mode: 0o755 });
  writeFileSync(join(directory, 'virtiofsd'), olderServer, { mode: 0o755 });
  return { PATH: `${directory}:/usr/bin:/bin` };
}

/** Returns the environment in which Paddock reads that AppArmor restricts user namespaces. Nothing enforces that. */
export function withAppArmorSetting({ folder }: Lab) {
  const preload = join(folder, 'apparmor.cjs');
  const program = `const fs = require('node:fs');
const read = fs.readFileSync;
fs.readFileSync = (path, options) =>
  path === '/proc/sys/kernel/apparmor_restrict_unprivileged_userns' ? '1' : read(path, options);
`;
  writeFileSync(preload, program, { mode: 0o644 });
  return { NODE_OPTIONS: `--require ${preload}` };
}

/** Opens the lab of an ordinary user on Debian 13. The user owns these directories of the project. */
export async function openLabWithoutNamespaces(directories: readonly string[]): Promise<Lab> {
  const lab = openLab({ manifest: '', ordinaryUser: true, qemu10: true, isolateNetwork: true });
  const owner = String(lab.uid);
  execFileSync('install', ['-d', '-o', owner, '-g', owner, ...directories], { cwd: lab.folder });
  // All commands share one chroot, in which the paths of their processes agree.
  const script = 'mount --rbind / /mnt && exec chroot /mnt sh -c "echo; exec cat"';
  const [program = '', ...words] = [...lab.enterHost.slice(0, -asUser(lab.uid).length), 'sh', '-c', script];
  const holder = spawn(program, words, { stdio: ['pipe', 'pipe', 'inherit'] });
  await once(holder.stdout, 'data', { signal: AbortSignal.timeout(60_000) });
  const enter = ['nsenter', '--target', String(holder.pid), '--mount', '--root', 'env', '-C', lab.folder];
  return {
    ...lab.with({ asRoot: true, under: [...enter, ...asUser(lab.uid)], trim: true, errexit: true }),
    close: () => lab.close(() => holder.kill()),
  };
}
