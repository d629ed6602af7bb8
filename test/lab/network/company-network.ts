// Helpers for tests of the guest settings. The lab must have a network namespace.
import { spawn } from 'node:child_process';
import { readFileSync, writeFileSync } from 'node:fs';
import { createInterface } from 'node:readline';
import { expect } from 'vitest';
import type { CommandOptions, Lab } from '../open-lab.ts';
import { until } from '../until.ts';

const timeoutMs = 30 * 60_000;

/** Starts a program that uses no TypeScript syntax on the lab's network, and waits for its first line of output. */
export async function startServer(lab: Pick<Lab, 'enterNetwork'>, file: string, args: readonly string[]) {
  const node = [process.execPath, '--input-type=module', '-e', readFileSync(file, 'utf8')];
  const [program = '', ...rest] = [...lab.enterNetwork, ...node, ...args];
  const child = spawn(program, rest, { stdio: ['ignore', 'pipe', 'inherit'] });
  const lines: string[] = [];
  createInterface(child.stdout).on('line', (line) => lines.push(line));
  await until(`${file} to listen`, () => lines.length > 0);
  return { lines, stop: () => child.kill() };
}

/** Writes the manifest with `settings` added to its first `vars`, and runs `up --json`. */
export function upWith(lab: Lab, { manifest, settings }, options: CommandOptions = {}) {
  const entries = Object.entries(settings).map(([name, value]) => ` ${name}: ${JSON.stringify(value)},`);
  writeFileSync(lab.manifest, manifest.replace('vars: {', `vars: {${entries.join('')}`));
  return lab.check('up --json', { timeoutMs, ...options });
}

/** Reboots a node from inside the guest, and waits for a login. */
export async function rebootGuest(lab: Lab, node: string, command = 'reboot'): Promise<void> {
  const bootId = 'cat /proc/sys/kernel/random/boot_id';
  const before = await lab.guest(node, `${bootId}; sync`, { timeoutMs, errexit: true, trim: true });
  // Under load, the guest can go down before this session ends, so only the new boot ID shows success.
  await lab.runGuest(node, `sudo setsid sh -c 'sleep 1; ${command}' >/dev/null 2>&1 </dev/null &`, { timeoutMs });
  const hasRebooted = async () => {
    const { exit, stdout } = await lab.run(['ssh', node, '--', ...bootId.split(' ')]);
    return exit === 0 && stdout.trim() !== before;
  };
  await expect.poll(hasRebooted, { timeout: timeoutMs, interval: 3000 }).toBe(true);
}
