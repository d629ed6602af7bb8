// A Debian 13 host under TCG. QEMU emulates AMD's SVM and Arm's EL2, so the host has a working /dev/kvm. Needs root.
import { execFileSync } from 'node:child_process';
import { createHash } from 'node:crypto';
import { cpSync, mkdirSync, mkdtempSync, readFileSync, rmSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { freePort } from '../fakes/free-port.ts';
import { recordLab } from '../lab/abandoned-labs.ts';
import { checkout, program } from '../lab/checkout.ts';
import type { CommandOptions } from '../lab/commands.ts';
import { copyMiniImages, imageCache, prepareMiniImage } from '../lab/images/mini-image.ts';
import { type RunningCommand, spawnCommand } from '../lab/run-command.ts';

const machines = {
  amd64: {
    emulator: 'qemu-system-x86_64',
    machine: 'q35',
    cpu: 'max,la57=off,erms=off,fsrm=off',
    console: 'ttyS0',
    loader: 'x86_64-linux-gnu/ld-linux-x86-64.so.2',
  },
  arm64: {
    emulator: 'qemu-system-aarch64',
    machine: 'virt,virtualization=on,gic-version=3',
    cpu: 'neoverse-n1',
    console: 'ttyAMA0',
    loader: 'aarch64-linux-gnu/ld-linux-aarch64.so.1',
  },
};

export type Arch = keyof typeof machines;
export type EmulatedHost = Awaited<ReturnType<typeof openEmulatedHost>>;

export const nativeArch: Arch = process.arch === 'arm64' ? 'arm64' : 'amd64';

const home = '/home/tester';
const bootTimeoutMs = 5 * 60_000;
const buildTimeoutMs = 15 * 60_000;
const lifetimeMs = 3 * 60 * 60_000;

export async function openEmulatedHost(arch: Arch) {
  const root = buildRoot(arch);
  // On the file system of the root, which is copied as hard links.
  const directory = mkdtempSync(join(dirname(root), 'host-'));
  const sockets = mkdtempSync('/tmp/paddock-kvm-');
  for (const path of [directory, sockets]) recordLab(path);
  const port = await freePort();
  let vm: RunningCommand | undefined;

  const asRoot = (argv: readonly string[], options: CommandOptions = {}) => {
    const settings = [
      ...['BatchMode=yes', 'IdentityAgent=none', 'StrictHostKeyChecking=no', 'UserKnownHostsFile=/dev/null'],
      ...['LogLevel=ERROR', 'ControlMaster=auto', 'ControlPersist=10m', `ControlPath=${sockets}/ssh`],
    ].map((setting) => `-o${setting}`);
    const line = argv.map((word) => `'${word.replaceAll("'", "'\\''")}'`).join(' ');
    const login = ['-F', '/dev/null', '-i', 'key', '-p', String(port), ...settings, 'root@127.0.0.1'];
    return spawnCommand(['ssh', ...login, `exec ${line}`], { ...options, cwd: directory, env: process.env });
  };
  const boot = async () => {
    const argv = emulatorArgv(arch, port);
    vm = spawnCommand(['setpriv', '--pdeathsig=KILL', ...argv], {
      cwd: directory,
      env: process.env,
      timeoutMs: lifetimeMs,
    });
    await waitUntilReady(vm);
    // Commands would report only a lost connection.
    void vm.finished.then(({ exit, signal, stdout, stderr }) => {
      if (signal !== 'SIGKILL')
        process.stderr.write(`the emulated host ended with ${exit ?? signal}:\n${stdout}${stderr}`);
    });
  };
  const close = async () => {
    vm?.child.kill('SIGKILL');
    await vm?.finished;
    for (const path of [directory, sockets]) rmSync(path, { recursive: true, force: true });
  };

  try {
    writeDisk(arch, root, directory);
    await boot();
  } catch (error) {
    await close();
    throw error;
  }
  return {
    node: '/usr/bin/node',
    program: '/opt/paddock/dist/paddock.cjs',
    spawn: (argv: readonly string[], options?: CommandOptions) => {
      const user = ['setpriv', '--reuid=tester', '--regid=tester', '--groups=kvm'];
      const env = ['env', '-i', '-C', home, 'PATH=/usr/bin', `HOME=${home}`, `PADDOCK_CACHE=${home}/cache`];
      return asRoot([...user, ...env, ...argv], options);
    },
    close,
  };
}

/** Returns the root directory, which is cached until its script changes. */
function buildRoot(arch: Arch) {
  const script = join(import.meta.dirname, 'build-root.sh');
  const digest = createHash('sha256').update(readFileSync(script)).digest('hex').slice(0, 12);
  const root = join(dirname(imageCache), 'kvm', `${arch}-${digest}`);
  mkdirSync(dirname(root), { recursive: true });
  const packages = arch === nativeArch ? [] : ['nodejs'];
  execFileSync('flock', [`${root}.lock`, 'sh', script, root, arch, ...packages], { timeout: buildTimeoutMs });
  return root;
}

/** Writes `key`, and `disk` with the root, the current build of Paddock and the mini image. */
function writeDisk(arch: Arch, root: string, directory: string) {
  const env = { ...process.env, PATH: `${process.env['PATH']}:/usr/sbin:/sbin`, PADDOCK_CACHE: prepareMiniImage() };
  const run = (file: string, ...args: string[]) =>
    execFileSync(file, args, { cwd: directory, env, timeout: buildTimeoutMs });
  const tree = join(directory, 'tree');
  run('cp', '-al', root, tree);
  if (arch === nativeArch) cpSync(process.execPath, join(tree, 'usr/bin/node'));
  else run(process.execPath, program, 'image', 'build', 'mini', '--arch', arch, '--json');
  for (const part of ['dist', 'qemu', 'ansible', 'package.json']) {
    cpSync(join(checkout, part), join(tree, 'opt/paddock', part), { recursive: true });
  }
  run('chmod', '-R', 'a+rX', join(tree, 'opt'));
  cpSync(join(import.meta.dirname, 'init.sh'), join(tree, 'init'));
  copyMiniImages(imageCache, join(tree, home, 'cache'));
  run('chown', '-R', '1700:1700', join(tree, home));
  run('ssh-keygen', '-q', '-t', 'ed25519', '-N', '', '-f', 'key');
  run('install', '-D', '-m', '600', 'key.pub', join(tree, 'root/.ssh/authorized_keys'));
  run('mke2fs', '-q', '-t', 'ext4', '-d', tree, 'disk', '24G');
  rmSync(tree, { recursive: true });
}

/** Runs QEMU 10 from the native root, so that the emulated CPU does not depend on the installed QEMU. */
function emulatorArgv(arch: Arch, port: number) {
  const { emulator, machine, cpu, console } = machines[arch];
  const usr = join(buildRoot(nativeArch), 'usr');
  const loader = join(usr, 'lib', machines[nativeArch].loader);
  return [
    ...[loader, '--library-path', dirname(loader), join(usr, 'bin', emulator)],
    ...['-L', join(usr, 'share/qemu'), '-L', join(usr, 'share/seabios')],
    ...['-nodefaults', '-no-user-config', '-no-reboot', '-display', 'none', '-serial', 'stdio'],
    ...['-machine', machine, '-cpu', cpu, '-accel', 'tcg', '-smp', '1', '-m', '6G'],
    // The cloud kernel has NVMe and ext4 built in, so it needs no initramfs.
    ...['-kernel', join(buildRoot(arch), 'boot/vmlinuz')],
    ...['-append', `console=${console} root=/dev/nvme0n1 rootwait rw init=/init quiet panic=-1 mitigations=off`],
    ...['-drive', 'if=none,id=root,file=disk,format=raw,cache=unsafe', '-device', 'nvme,drive=root,serial=root'],
    ...['-netdev', `user,id=net,restrict=on,hostfwd=tcp:127.0.0.1:${port}-:22`],
    ...['-device', 'virtio-net-pci,netdev=net,romfile='],
  ];
}

async function waitUntilReady(vm: RunningCommand) {
  const deadlineMs = performance.now() + bootTimeoutMs;
  while (!vm.stdout().includes('host is ready')) {
    if ((vm.child.exitCode ?? vm.child.signalCode) !== null || performance.now() > deadlineMs) {
      throw new Error(`the emulated host did not boot:\n${vm.stdout()}${vm.stderr()}`);
    }
    await sleep(200);
  }
}
