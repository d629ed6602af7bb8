// Helpers for `copy` steps that do not fit in memory.
import { execFileSync } from 'node:child_process';
import { readFileSync } from 'node:fs';
import { expect } from 'vitest';

export const copyManifest = (step) => `all:
  vars:
    vm_disks: [{ path: /data, size: 256MiB, fs: ext4 }]
    vm_provision: [{ rerun: changed, ${step} }]
  hosts:
    10.10.10.10: { nodename: box, vm_image: local-mini, vm_cpu: 1, vm_mem: 256MiB, vm_disk: 6GiB }
`;

export const checksumOf = (file) => execFileSync('sh', ['-c', 'md5sum <"$0"', file], { encoding: 'utf8' });

/** Returns the checksum, as `md5sum <FILE` prints it. */
export function writeRandomFile(file, size) {
  execFileSync('sh', ['-c', 'mkdir -p "${0%/*}" && head -c "$1" /dev/urandom >"$0"', file, size]);
  return checksumOf(file);
}

/** Waits for a command, and returns its result with the most that it or another of the processes has held and read. */
export async function watchUsage(command, otherPids = () => []) {
  const most = { peakMiB: 0, readMiB: 0 };
  const field = (pid, file, name) =>
    Number(new RegExp(`${name}:\\s*(\\d+)`, 'u').exec(readFileSync(`/proc/${pid}/${file}`, 'utf8'))?.[1] ?? 0);
  const timer = setInterval(() => {
    for (const pid of [command.child.pid, ...otherPids()]) {
      try {
        most.peakMiB = Math.max(most.peakMiB, field(pid, 'status', 'VmHWM') / 1024);
        most.readMiB = Math.max(most.readMiB, field(pid, 'io', 'rchar') / 2 ** 20);
      } catch {
        // The process has exited.
      }
    }
  }, 50);
  const result = await command.finished.finally(() => clearInterval(timer));
  expect(result.exit, result.stderr).toBe(0);
  return { ...result, ...most };
}

export function expectStreamed(name, { stderr, peakMiB, readMiB }) {
  process.stdout.write(`${name}: peak memory ${peakMiB.toFixed(0)} MiB; ${/sent .*/u.exec(stderr)}\n`);
  expect.soft(stderr).toMatch(/step \S+: \d+% of [^]*step \S+: sent /u);
  // This shows that the watched process did the work.
  expect.soft(readMiB).toBeGreaterThan(400);
  expect.soft(peakMiB).toBeLessThan(200);
}

export async function expectNoSecondRead(lab) {
  for (const command of ['plan', 'up']) expect.soft((await watchUsage(lab.start(command))).readMiB).toBeLessThan(50);
}
