import { join } from 'node:path';
import { buildSync } from 'esbuild';
import { expect } from 'vitest';
import { checkExit, commandsOf } from '../lab/commands.ts';
import { openLab } from '../lab/open-lab.ts';
import { spawnCommand } from '../lab/run-command.ts';
import { type Arch, type EmulatedHost, nativeArch, openEmulatedHost } from './emulated-host.ts';

/** `spawn` runs a program in the home directory of an ordinary user in the kvm group. */
export type KvmHost = EmulatedHost;
export type KvmLab = ReturnType<typeof labOn>;

/** This machine if the user can run guests of that architecture under its KVM, and otherwise an emulated host. */
export async function openKvmHost(arch: Arch): Promise<KvmHost> {
  if (arch === nativeArch) {
    const host = openNativeHost();
    if (await hasKvm(host)) {
      process.stdout.write('KVM host: this machine\n');
      return host;
    }
    await host.close();
  }
  process.stdout.write(`KVM host: emulated ${arch}\n`);
  return openEmulatedHost(arch);
}

/** Paddock's test guest can time out on a host that has just booted. A success is cached for later commands. */
export async function hasKvm(host: KvmHost) {
  for (let attempt = 0; attempt < 3; attempt += 1) {
    const { stdout } = await labOn(host).run('doctor --json');
    if (stdout.includes('kvm works')) return true;
  }
  return false;
}

function openNativeHost(): KvmHost {
  const lab = openLab({ manifest: '', ordinaryUser: true, isolateNetwork: true });
  const asUser = lab.enterHost.map((word) => (word === '--clear-groups' ? '--groups=kvm' : word));
  const env = { ...lab.env, PADDOCK_HOME: undefined };
  return {
    node: join(lab.folder, '.host/node'),
    program: join(lab.folder, '.host/dist/paddock.cjs'),
    spawn: (argv, options) =>
      spawnCommand(['env', ...lab.enterNetwork, ...asUser, ...argv], { ...options, cwd: lab.folder, env }),
    close: () => lab.close(),
  };
}

export function labOn(host: KvmHost) {
  const defaults = { timeoutMs: 28 * 60_000, trim: true, errexit: true };
  return commandsOf((args, options) => host.spawn([host.node, host.program, ...args], options), defaults);
}

/** Runs a shell script on the host and returns its output. */
export async function shell(host: KvmHost, script: string, stdin = '') {
  return checkExit(script, await host.spawn(['sh', '-ec', script], { stdin }).finished).stdout.trim();
}

/** Fails unless exactly this VM runs, and its QEMU answers `query-kvm` with yes. */
export async function expectKvm(host: KvmHost, name: string) {
  const entryPoints = [join(import.meta.dirname, 'query-kvm.program.ts')];
  const { outputFiles } = buildSync({ entryPoints, bundle: true, platform: 'node', format: 'esm', write: false });
  const answers = await shell(host, `${host.node} --input-type=module`, outputFiles[0]!.text);
  expect(JSON.parse(answers), 'query-kvm').toEqual([{ name, kvm: true }]);
}
