import { execFileSync } from 'node:child_process';
import { mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { prepareDebianImage } from '../test/lab/images/debian-image.ts';
import { copyImages, prepareMiniImage } from '../test/lab/images/mini-image.ts';
import { type Lab, type LabOptions, openLab } from '../test/lab/open-lab.ts';
import type { Finished } from '../test/lab/run-command.ts';
import { copyBuild, type HostOptions } from '../test/lab/hosts/test-host.ts';
import type { Subject } from './subject.ts';

/** A Paddock lab or a Vagrant project. */
export interface Runner {
  readonly run: (args: readonly string[], options: { timeoutMs: number }) => Promise<Finished>;
}

export const miniMemoryMiB = 256;
export const debianWarmMiB = 1536;
export const commandTimeoutMs = 1_800_000;

export const debianManifest = `all:
  vars: { vm_image: local-debian, vm_cpu: 1, vm_mem: 1GiB, vm_disk: 8GiB, vm_disks: [] }
  hosts:
    10.10.10.10: { nodename: meta }
`;

export const debianManifestWithStep = debianManifest.replace(
  'vars: {',
  'vars: { vm_provision: [{ name: trivial, run: touch built }],',
);

/** A manifest of mini nodes that are named n0, n1 and so on. */
export function miniManifest(count: number, network: 'user' | 'bridge' = 'user'): string {
  const hosts = Array.from({ length: count }, (_, index) => `    10.10.10.${index + 10}: { nodename: n${index} }`);
  return `all:
  vars: { vm_image: local-mini, vm_cpu: 1, vm_mem: ${miniMemoryMiB}MiB, vm_disk: 1GiB, vm_disks: [], vm_network: ${network} }
  hosts:
${hosts.join('\n')}
`;
}

export async function openMiniLab(subject: Subject, options: LabOptions): Promise<Lab> {
  return openSubjectLab(subject, { ...options, cache: await subject.once(miniCache) });
}

export async function openDebianLab(subject: Subject, manifest = debianManifest, host: HostOptions = {}): Promise<Lab> {
  return openSubjectLab(subject, { ...host, manifest, cache: await subject.once(debianCache), isolateNetwork: true });
}

/** The lab closes with the subject, unless the caller closes it earlier. */
function openSubjectLab(subject: Subject, options: LabOptions): Lab {
  const { program, root } = subject.build;
  const lab = openLab({ ...options, script: program });
  subject.defer(() => lab.close());
  return options.ordinaryUser === true ? lab.with({ script: copyBuild(root, join(lab.folder, '.build')) }) : lab;
}

function miniCache(subject: Subject): Promise<string> {
  return openCache(subject, prepareMiniImage(), 'local-mini', { manifest: miniManifest(1) });
}

function debianCache(subject: Subject): Promise<string> {
  return openCache(subject, prepareDebianImage(), 'local-debian', { manifest: debianManifest, isolateNetwork: true });
}

/** Copies an image of this checkout to a new cache, so that the builds share no templates. */
async function openCache(subject: Subject, source: string, image: string, trial: LabOptions): Promise<string> {
  const cache = mkdtempSync('/tmp/paddock-cache-');
  subject.defer(() => rmSync(cache, { recursive: true, force: true }));
  copyImages(source, cache, image);
  // The first use of a cache verifies the image and probes QEMU, which must not count towards the first sample.
  const lab = openSubjectLab(subject, { ...trial, cache });
  await run(lab, ['up', '--no-wait']);
  await lab.close();
  return cache;
}

export function rootSkipReason(): string | null {
  return process.platform === 'linux' && process.getuid?.() === 0 ? null : 'it needs root on Linux';
}

/** Returns the command's output, and throws if the command fails. */
export async function run(runner: Runner, args: readonly string[]): Promise<string> {
  const { exit, stdout, stderr } = await runner.run(args, { timeoutMs: commandTimeoutMs });
  if (exit !== 0) throw new Error(`${args.join(' ')} exited with ${exit}:\n${stdout}${stderr}`);
  return stdout;
}

/** Runs a command, and returns the peak resident memory of `program` itself. */
export async function peakMemoryMiB(lab: Lab, program: string, args: readonly string[]): Promise<number> {
  const spy = join(lab.folder, 'spy.cjs');
  const seen = join(lab.folder, 'peak');
  // Other Node.js programs inherit the environment.
  const guard = `process.argv[1] === ${JSON.stringify(program)}`;
  const write = `require('fs').writeFileSync(${JSON.stringify(seen)}, String(process.resourceUsage().maxRSS / 1024))`;
  writeFileSync(spy, `if (${guard}) process.on('exit', () => ${write});\n`);
  await run(lab.with({ env: { NODE_OPTIONS: `--require ${spy}` } }), args);
  return Number(readFileSync(seen, 'utf8'));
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
