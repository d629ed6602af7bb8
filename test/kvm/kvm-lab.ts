import { randomUUID } from 'node:crypto';
import { join } from 'node:path';
import { buildSync } from 'esbuild';
import { expect } from 'vitest';
import { checkExit, commandsOf } from '../lab/commands.ts';
import { openLab } from '../lab/open-lab.ts';
import { spawnCommand } from '../lab/run-command.ts';
import { type Arch, type EmulatedHost, nativeArch, openEmulatedHost } from './emulated-host.ts';

/** `spawn` runs a program in the home directory of an ordinary user in the kvm group. */
export type KvmHost = Pick<EmulatedHost, 'arch' | 'node' | 'program' | 'spawn' | 'close'>;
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
    arch: nativeArch,
    node: join(lab.folder, '.host/node'),
    program: join(lab.folder, '.host/dist/paddock.cjs'),
    spawn: (argv, options) =>
      spawnCommand(['env', ...lab.enterNetwork, ...asUser, ...argv], { ...options, cwd: lab.folder, env }),
    close: () => lab.close(),
  };
}

/** The commands of the project's own lab, or of a named lab. */
export function labOn(host: KvmHost, name?: string) {
  const paddock = [host.node, host.program, ...(name === undefined ? [] : ['--lab', name])];
  const defaults = { timeoutMs: 28 * 60_000, trim: true, errexit: true };
  return commandsOf((args, options) => host.spawn([...paddock, ...args], options), defaults);
}

/** Runs a shell script on the host and returns its output. */
export async function shell(host: KvmHost, script: string, stdin = '') {
  return checkExit(script, await host.spawn(['sh', '-ec', script], { stdin }).finished).stdout.trim();
}

/** Sends `query-kvm` to the VMs of all labs, in order of name. */
export async function queryKvm(host: KvmHost) {
  const entryPoints = [join(import.meta.dirname, 'query-kvm.program.ts')];
  const { outputFiles } = buildSync({ entryPoints, bundle: true, platform: 'node', format: 'esm', write: false });
  return JSON.parse(await shell(host, `${host.node} --input-type=module`, outputFiles[0]!.text));
}

/** Fails unless exactly these VMs run, and all of them use KVM. */
export async function expectKvm(host: KvmHost, nodes: readonly string[]) {
  expect(await queryKvm(host), 'query-kvm').toEqual(nodes.toSorted().map((name) => ({ name, kvm: true })));
}

// Direct I/O, because the page cache of a restored guest would hide a wrong disk.
const printData = 'cat /run/data 2>/dev/null || echo lost; dd if=/var/data bs=64k iflag=direct | md5sum';

/** Writes new random data to the memory and the root disk of every node. Returns the value that `readData` must give. */
export async function writeData(lab: KvmLab) {
  const token = randomUUID();
  const write = `echo ${token} >/run/data; dd if=/dev/urandom of=/var/data bs=64k count=4 conv=fsync`;
  const data = await collectData(lab, `${write}; ${printData}`);
  expect(new Set(data.memory)).toEqual(new Set([token]));
  return data;
}

export function readData(lab: KvmLab) {
  return collectData(lab, printData);
}

async function collectData(lab: KvmLab, script: string) {
  const { nodes } = await lab.json(['exec', '--all', '--', 'sudo', 'sh', '-ec', script]);
  for (const { stderr } of nodes) expect(stderr).not.toContain('dd:');
  const lines = nodes.map(({ stdout }) => stdout.split('\n'));
  return { memory: lines.map(([memory]) => memory), disk: lines.map(([, disk]) => disk) };
}
