import { execFileSync } from 'node:child_process';
import type { Finished } from '../test/lab/run-command.ts';

/** A Paddock lab or a Vagrant project. */
export interface Runner {
  readonly run: (args: readonly string[], options: { timeoutMs: number }) => Promise<Finished>;
}

export const miniMemoryMiB = 256;
export const commandTimeoutMs = 1_800_000;

export const debianManifest = `all:
  vars: { vm_image: local-debian, vm_cpu: 1, vm_mem: 1GiB, vm_disk: 8GiB, vm_disks: [] }
  hosts:
    10.10.10.10: { nodename: meta }
`;

/** A manifest of mini nodes that are named n0, n1 and so on. */
export function miniManifest(count: number, network: 'user' | 'bridge' = 'user'): string {
  const hosts = Array.from({ length: count }, (_, index) => `    10.10.10.${index + 10}: { nodename: n${index} }`);
  return `all:
  vars: { vm_image: local-mini, vm_cpu: 1, vm_mem: ${miniMemoryMiB}MiB, vm_disk: 1GiB, vm_disks: [], vm_network: ${network} }
  hosts:
${hosts.join('\n')}
`;
}

/** Returns the command's output, and throws if the command fails. */
export async function run(runner: Runner, args: readonly string[]): Promise<string> {
  const { exit, stdout, stderr } = await runner.run(args, { timeoutMs: commandTimeoutMs });
  if (exit !== 0) throw new Error(`${args.join(' ')} exited with ${exit}:\n${stdout}${stderr}`);
  return stdout;
}

/** Runs `up`, with `--cache` if a `result` is given. Throws unless the cache has that result. */
export async function runUp(runner: Runner, result?: 'miss' | 'hit' | 'prefix'): Promise<void> {
  const { cache } = JSON.parse(await run(runner, ['up', '--json', ...(result === undefined ? [] : ['--cache'])]));
  if (cache?.result !== result) throw new Error(`expected a cache ${result}, but got ${JSON.stringify(cache)}`);
}

/**
 * Touches as much memory as the guests will use, so that both sides start equal. A virtualized host may have released
 * its free memory, and faulting it back in can take half a second per 256 MiB.
 */
export function warmMemory(mebibytes: number): void {
  execFileSync('dd', ['if=/dev/zero', 'of=/dev/null', `bs=${mebibytes}M`, 'count=1'], { stdio: 'ignore' });
}
