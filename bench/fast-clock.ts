// Runs guests on a clock that advances by one nanosecond per instruction, and in real time while the guest is idle.
// The guest then sees a fast CPU, and its waits keep their length.
import { execFileSync, spawn } from 'node:child_process';
import { once } from 'node:events';
import { readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { execa } from 'execa';
import profile from '../qemu/machine-profiles/amd64.json' with { type: 'json' };
import { seedLabel } from '../src/core/guest/cloud-init.ts';
import { buildFat12Volume } from '../src/core/guest/fat12.ts';
import { fastKeyExchange } from '../src/core/guest/ssh.ts';
import type { NodeRecord } from '../src/core/state/model.ts';
import type { Lab } from '../test/lab/open-lab.ts';
import { installQemuWrapper } from '../test/lab/qemu/wrapper.ts';
import { commandTimeoutMs } from './labs.ts';

const icount = ['-icount', 'shift=0,sleep=on'];

export interface Uptime {
  readonly totalMs: number;
  readonly idleMs: number;
}

/** The same lab, whose VMs run on the fast clock. */
export function withFastClock(lab: Lab): Lab {
  const script = ({ real }: { readonly real: string }): string => `#!/bin/sh
case " $* " in *' -uuid '*) set -- "$@" ${icount.join(' ')} ;; esac
exec '${real}' "$@"
`;
  return lab.with({ env: { PATH: installQemuWrapper(lab, 'fast-clock', script).path }, timeoutMs: commandTimeoutMs });
}

export async function readUptime(lab: Lab, node: string): Promise<Uptime> {
  return parseUptime(await lab.guest(node, 'cat /proc/uptime'));
}

/** Boots the image of a node under BIOS, with one NIC and a minimal seed. Returns the uptime at its first login. */
export async function bootByHand(lab: Lab, { image, spec }: NodeRecord): Promise<Uptime> {
  const [disk, seed, key, log] = ['disk', 'seed', 'key', 'log'].map((name) => join(lab.folder, `by-hand.${name}`));
  const backing = ['-F', 'qcow2', '-b', image?.path ?? ''];
  execFileSync('qemu-img', ['create', '-q', '-f', 'qcow2', ...backing, disk, String(spec.rootDiskBytes)]);
  execFileSync('ssh-keygen', ['-q', '-t', 'ed25519', '-N', '', '-f', key]);
  writeFileSync(seed, minimalSeed(readFileSync(`${key}.pub`, 'utf8').trim()));
  const [program, ...args] = [
    ...[...lab.enterNetwork, 'qemu-system-x86_64', '-nodefaults', '-display', 'none', '-vga', 'std', ...icount],
    ...['-machine', 'q35', '-cpu', profile.cpuModels.tcg, '-m', `${spec.memoryBytes}B`, '-serial', `file:${log}`],
    ...['-drive', `file=${disk},if=virtio`, '-drive', `file=${seed},if=virtio,format=raw,readonly=on`],
    ...['-nic', 'user,model=virtio-net-pci,hostfwd=tcp:127.0.0.1:2222-:22'],
  ];
  const vm = spawn(program, args, { stdio: 'inherit' });
  const exited = once(vm, 'exit');
  try {
    return await firstLogin(lab, key, () => vm.exitCode === null);
  } finally {
    vm.kill('SIGKILL');
    await exited;
  }
}

/** The generation of an RSA host key takes a random time, so the seed leaves it out. */
function minimalSeed(publicKey: string): Uint8Array {
  const users = [{ name: 'bench', ssh_authorized_keys: [publicKey] }];
  const files = {
    'meta-data': 'instance-id: by-hand\n',
    'user-data': `#cloud-config\n${JSON.stringify({ users, ssh_genkeytypes: ['ed25519'] })}\n`,
  };
  return buildFat12Volume(
    seedLabel,
    Object.entries(files).map(([name, text]) => ({ name, bytes: Buffer.from(text) })),
  );
}

/** A refused connection costs the guest almost nothing, and it is busy until its SSH server listens. */
async function firstLogin(lab: Lab, key: string, isRunning: () => boolean): Promise<Uptime> {
  const options = ['BatchMode=yes', 'StrictHostKeyChecking=no', 'UserKnownHostsFile=/dev/null', 'ConnectTimeout=20'];
  const [program, ...args] = [
    ...[...lab.enterNetwork, 'ssh', '-F', '/dev/null', '-i', key, '-p', '2222', ...fastKeyExchange],
    ...[...options.map((option) => `-o${option}`), 'bench@127.0.0.1', 'cat /proc/uptime'],
  ];
  const deadline = performance.now() + commandTimeoutMs;
  while (isRunning() && performance.now() < deadline) {
    const { exitCode, stdout } = await execa(program, args, { reject: false, stdin: 'ignore' });
    if (exitCode === 0) return parseUptime(stdout);
    await sleep(500);
  }
  throw new Error('the guest that was started by hand accepts no login');
}

function parseUptime(text: string): Uptime {
  const [total, idle] = text.trim().split(' ').map(Number);
  return { totalMs: total * 1000, idleMs: idle * 1000 };
}
