// Finds the host's QEMU programs, queries their features and tests whether hardware acceleration works.
// Queries and probes start QEMU, so their results are cached per build of the binary.
import { spawn } from 'node:child_process';
import { realpathSync, statSync } from 'node:fs';
import { mkdir, rename, writeFile } from 'node:fs/promises';
import { dirname, isAbsolute, join, normalize } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import * as z from 'zod';
import toolLocations from '../../../../qemu/tool-locations.json' with { type: 'json' };
import type { Infer } from '../../../core/base/schema.ts';
import { stderrTail } from '../../../core/base/text.ts';
import { fail, failure, ok, type Result } from '../../../core/errors/result.ts';
import {
  detectPackageManager,
  emulatorName,
  type PackagedTool,
  packageAdvice,
  type ToolHost,
} from '../../../core/spec/host-tools.ts';
import type { AcceleratorReport } from '../../../core/spec/vm.ts';
import { isExecutable } from '../../../host/system/exec.ts';
import type { AcceleratorRequest, HostFeatures, SelectedAccelerator } from '../../../ports/backend.ts';
import { errorCodeOrText } from '../../process/runtime-files.ts';
import { isReadable, type QemuHost, readCacheFile, writeCacheFile } from '../files.ts';
import {
  acceleratorProbes,
  featureQueries,
  isSupportedVersion,
  listsUserNetwork,
  machineProfiles,
  probeArgv,
  type ProbeExit,
  describeProbeFailure,
  parseFeatureReplies,
} from './features.ts';
import { findFirmwares } from './firmware.ts';
import { diagnoseKvm, kvmAccessError, type KvmDiagnosis } from './kvm.ts';

type Arch = QemuHost['arch'];
type SearchHost = Pick<QemuHost, 'searchPath' | 'fallbackDirectories' | 'platform' | 'arch'>;
type HardwareAccelerator = 'kvm' | 'hvf';

const queryTimeoutMs = 15_000;
const probeTimeoutMs = 3_000;
/** Where the accelerator has worked before, a slow probe more likely means a busy host than a guest that hangs. */
const longProbeTimeoutMs = 15_000;
/** A busy host can make a probe time out. The result is reused for longer after each consecutive timeout. */
const probeRetryMs = 60_000;
const maxProbeRetryMs = 60 * probeRetryMs;
/** A process can hang in the kernel even after SIGKILL. */
const killTimeoutMs = 2_000;
const maxStderrBytes = 16 * 1024;
/** QEMU rejects a BIOS whose size is not a multiple of this. */
const biosBlockBytes = 64 * 1024;
const foreignArchReason = 'guests of another architecture are emulated';
const notBuiltReason = (accelerator: HardwareAccelerator): string => `this QEMU is built without ${accelerator}`;

const featureCacheSchema = z.lazy(() =>
  z.object({
    build: z.string(),
    version: z.string(),
    machines: z.array(z.string()),
    accelerators: z.array(z.enum(['kvm', 'hvf', 'tcg'])),
    virtioMem: z.boolean(),
    nineP: z.boolean(),
    freePageReporting: z.boolean(),
    monitorObjects: z.boolean(),
    humanMonitor: z.boolean(),
    networkUser: z.boolean(),
    /** The directories in which QEMU searches for firmware. Empty if it does not report them. */
    dataFolders: z.array(z.string()),
  }),
);

type QueriedFeatures = Omit<Infer<typeof featureCacheSchema>, 'build'>;

/** Describes what the installed QEMU supports for guests of this architecture. */
export async function detectFeatures(arch: Arch, host: QemuHost): Promise<Result<HostFeatures>> {
  const emulator = findTool(emulatorName(arch), host);
  const qemuImg = findTool('qemu-img', host);
  if (!emulator.ok || !qemuImg.ok)
    return fail(...[emulator, qemuImg].flatMap((tool) => (tool.ok ? [] : tool.failures)));
  const build = buildId(emulator.value);
  const queried = await loadFeatures(arch, emulator.value, build, host);
  if (!queried.ok) return queried;
  const { dataFolders, ...features } = queried.value;
  return ok({
    ...features,
    emulator: emulator.value,
    qemuImg: qemuImg.value,
    build,
    // QEMU relies on the Linux behavior of madvise to release the reported pages.
    freePageReporting: features.freePageReporting && host.platform === 'linux',
    firmwarePackage: packageAdvice('UEFI firmware', toolHost(host), arch),
    // Firmware can be removed while the binary stays the same, so these two are not cached.
    firmwares: findFirmwares(arch, [...dataFolders, bundledDataDirectory(emulator.value)]),
    biosProblem: checkBios(machineProfiles[arch].biosFile, dataFolders),
  });
}

async function loadFeatures(
  arch: Arch,
  emulator: string,
  build: string,
  host: QemuHost,
): Promise<Result<QueriedFeatures>> {
  const file = join(host.cache, `qemu-features-${arch}.json`);
  const cached = await readCacheFile(file, (value) => featureCacheSchema.safeParse(value).data ?? null);
  if (cached?.build === build) return ok(cached);
  const queried = await queryFeatures(arch, emulator, host);
  if (queried.ok) await writeCacheFile(file, { build, ...queried.value });
  return queried;
}

async function queryFeatures(arch: Arch, emulator: string, { programs }: QemuHost): Promise<Result<QueriedFeatures>> {
  const qemu = { executable: emulator, timeoutMs: queryTimeoutMs };
  const args = ['-M', 'none', '-nodefaults', '-no-user-config', '-display', 'none', '-qmp', 'stdio'];
  const qmp = await programs.run({ ...qemu, arguments: args, stdin: featureQueries });
  if (!qmp.ok) return qmp;
  // The arm64 emulator has no default machine.
  const networks = await programs.run({ ...qemu, arguments: ['-M', 'none', '-netdev', 'help'] });
  if (!networks.ok) return networks;
  const dataPath = await programs.run({ ...qemu, arguments: ['-L', 'help'] });
  const { machineFamily } = machineProfiles[arch];
  const features = parseFeatureReplies(qmp.value.stdout, machineFamily);
  if (typeof features === 'string')
    return fail(failure('qemu_too_old', { emulator, lacks: `the ${features} command` }));
  if (!isSupportedVersion(features.version)) {
    return fail(
      failure('qemu_too_old', { emulator, lacks: `the required network options in version ${features.version}` }),
    );
  }
  if (features.machines.length === 0) {
    return fail(failure('qemu_too_old', { emulator, lacks: `a machine type ${machineFamily}<version>` }));
  }
  const dataFolders = (dataPath.ok ? dataPath.value.stdout : '').split('\n').filter((line) => isAbsolute(line));
  return ok({ ...features, networkUser: listsUserNetwork(networks.value.stdout), dataFolders });
}

/** Whether UEFI firmware is installed. Starts no process, and works without QEMU. */
export function hasFirmware(arch: Arch, host: SearchHost): boolean {
  const emulator = findTool(emulatorName(arch), host);
  return findFirmwares(arch, emulator.ok ? [bundledDataDirectory(emulator.value)] : []).length > 0;
}

function bundledDataDirectory(emulator: string): string {
  return join(dirname(realpathSync.native(emulator)), '../share/qemu');
}

/** Returns why QEMU could not load this BIOS, or null. Like QEMU, it uses the first readable file of that name. */
function checkBios(name: string | null, directories: readonly string[]): string | null {
  if (name === null || directories.length === 0) return null;
  const file = directories.map((directory) => join(directory, name)).find(isReadable);
  if (file === undefined) return `no readable ${name} in QEMU's directories (${directories.map(normalize).join(', ')})`;
  const { size } = statSync(file);
  return size > 0 && size % biosBlockBytes === 0 ? null : `${file} is not a valid BIOS image (${size} bytes)`;
}

/** Selects the accelerator. `auto` falls back to TCG, but an explicitly requested accelerator must work. */
export async function probeAccelerator(
  request: AcceleratorRequest,
  host: QemuHost,
): Promise<Result<SelectedAccelerator>> {
  const { requested } = request;
  if (requested === 'tcg') return ok({ accelerator: 'tcg', reason: 'software emulation, as requested' });
  const accelerator = requested === 'auto' ? nativeAccelerator(host) : requested;
  const problem = await checkAccelerator(accelerator, request, host);
  if (problem === null) return ok(acceleratorReport(accelerator, null));
  const diagnosis = diagnose(accelerator, problem);
  const detail = diagnosis?.detail ?? problem;
  const cause = diagnosis === null ? {} : { kvmProblem: diagnosis.problem };
  if (requested === 'auto') return ok({ ...acceleratorReport(accelerator, detail), isFallback: true, ...cause });
  return fail(failure('accelerator_unavailable', { accelerator, detail, ...cause }));
}

/** The cached result for `auto`. Null if this QEMU build has not been probed since the host booted. */
export async function readCachedAccelerator(
  arch: Arch,
  host: Omit<QemuHost, 'programs'>,
): Promise<AcceleratorReport | null> {
  const accelerator = nativeAccelerator(host);
  if (arch !== host.arch) return acceleratorReport(accelerator, foreignArchReason);
  const cached = await readCacheFile(probeCacheFile(host.cache, arch, accelerator), parseCachedProbe);
  if (cached === null || cached.bootId !== host.processes.self().bootId) return null;
  const emulator = findTool(emulatorName(arch), host);
  // If QEMU cannot be found, there is no build to compare and the cached result is used.
  if (emulator.ok && buildId(emulator.value) !== cached.build) return null;
  const { problem } = cached;
  return acceleratorReport(accelerator, problem === null ? null : (diagnose(accelerator, problem)?.detail ?? problem));
}

/** Null unless the host's KVM is at fault. The cache holds only the symptom, because the cause can change. */
function diagnose(accelerator: HardwareAccelerator, problem: string): KvmDiagnosis | null {
  const isExpected = accelerator === 'kvm' && problem !== foreignArchReason && problem !== notBuiltReason('kvm');
  return isExpected ? diagnoseKvm(problem) : null;
}

function nativeAccelerator(host: Pick<QemuHost, 'platform'>): HardwareAccelerator {
  return host.platform === 'darwin' ? 'hvf' : 'kvm';
}

function acceleratorReport(accelerator: HardwareAccelerator, problem: string | null): AcceleratorReport {
  return problem === null ? { accelerator, reason: `${accelerator} works` } : { accelerator: 'tcg', reason: problem };
}

/** Returns why the accelerator does not work, or null if it does. */
async function checkAccelerator(
  accelerator: HardwareAccelerator,
  request: AcceleratorRequest,
  host: QemuHost,
): Promise<string | null> {
  const { arch, features } = request;
  if (arch !== host.arch) return foreignArchReason;
  const { bootId } = host.processes.self();
  const file = probeCacheFile(host.cache, arch, accelerator);
  const blocker = findBlocker(accelerator, features);
  const cached = await readCacheFile(file, parseCachedProbe);
  const previous =
    cached?.triedGuest === true && cached.bootId === bootId && cached.build === features.build ? cached : null;
  if (blocker === null && previous !== null && !shouldProbeAgain(previous, request)) return previous.problem;
  const workedBefore = cached !== null && (cached.problem === null || cached.workedBefore);
  const timeoutMs = workedBefore ? longProbeTimeoutMs : probeTimeoutMs;
  const { problem, timedOut = false } =
    blocker === null ? await runProbeGuest(accelerator, request, host, timeoutMs) : { problem: blocker };
  if (bootId !== null) {
    const timeouts = timedOut ? (previous?.timeouts ?? 0) + 1 : 0;
    const probe: CachedProbe = {
      bootId,
      build: features.build,
      problem,
      triedGuest: blocker === null,
      workedBefore: workedBefore && !timedOut,
      timeouts,
      probedAtMs: Date.now(),
    };
    await writeCacheFile(file, probe);
  }
  return problem;
}

function shouldProbeAgain({ problem, timeouts, probedAtMs }: CachedProbe, request: AcceleratorRequest): boolean {
  if (problem === null) return false;
  if (request.requested !== 'auto' || request.retryFailed === true) return true;
  return Math.abs(Date.now() - probedAtMs) >= Math.min(probeRetryMs * 4 ** Math.max(0, timeouts - 1), maxProbeRetryMs);
}

/** Cheap checks that rule out an accelerator without running a guest. */
function findBlocker(accelerator: HardwareAccelerator, features: HostFeatures): string | null {
  if (!features.accelerators.includes(accelerator)) return notBuiltReason(accelerator);
  const code = accelerator === 'kvm' ? kvmAccessError() : null;
  if (code === null) return null;
  return code === 'ENOENT' ? 'there is no /dev/kvm' : `/dev/kvm cannot be opened (${code})`;
}

async function runProbeGuest(
  accelerator: HardwareAccelerator,
  { arch, features }: AcceleratorRequest,
  host: QemuHost,
  timeoutMs: number,
): Promise<{ readonly problem: string | null; readonly timedOut?: boolean }> {
  const [machine] = features.machines;
  if (machine === undefined) return { problem: 'this QEMU has no supported machine type' };
  const image = join(host.cache, `accelerator-probe-${arch}.bin`);
  try {
    await mkdir(host.cache, { recursive: true, mode: 0o700 });
    await writeProbeImage(arch, image);
  } catch (error) {
    return { problem: `the probe cannot be written (${errorCodeOrText(error)})` };
  }
  const { version } = features;
  const run = { probe: acceleratorProbes[arch], profile: machineProfiles[arch], accelerator, machine, version, image };
  const exit = await runAcceleratorProbe(features.emulator, probeArgv(run), timeoutMs);
  return { problem: describeProbeFailure(exit, run, timeoutMs), timedOut: exit.timedOut };
}

/** The image is executable code, so it is rewritten for each probe instead of being trusted from the cache. */
async function writeProbeImage(arch: Arch, path: string): Promise<void> {
  const { imageBytes, at, hex } = acceleratorProbes[arch];
  const image = Buffer.alloc(imageBytes);
  image.write(hex, at, 'hex');
  const tempFile = `${path}.${process.pid}`;
  await writeFile(tempFile, image, { mode: 0o600 });
  await rename(tempFile, path);
}

/** Runs the probe's QEMU. On timeout it sends SIGKILL, because a QEMU that is stuck in KVM ignores other signals. */
export async function runAcceleratorProbe(
  emulator: string,
  argv: readonly string[],
  timeoutMs: number,
): Promise<ProbeExit> {
  const child = spawn(emulator, [...argv], { cwd: '/', stdio: ['ignore', 'ignore', 'pipe'] });
  let stderr = '';
  child.stderr.on('data', (bytes: Buffer) => {
    stderr = (stderr + bytes.toString('utf8')).slice(-maxStderrBytes);
  });
  const exited = new Promise<Pick<ProbeExit, 'exitStatus' | 'signal'>>((resolve) => {
    child.once('error', (error: NodeJS.ErrnoException) => {
      resolve({ exitStatus: null, signal: error.code ?? error.message });
    });
    // Unlike `exit`, `close` fires only after all of stderr has been read.
    child.once('close', (exitStatus, signal) => {
      resolve({ exitStatus, signal });
    });
  });
  // Only the child keeps this process alive, so that a program can end as soon as its probe has.
  const exit = await Promise.race([exited, sleep(timeoutMs, null, { ref: false })]);
  if (exit !== null) return { ...exit, timedOut: false, stderr: stderrTail(stderr) };
  child.kill('SIGKILL');
  await Promise.race([exited, sleep(killTimeoutMs, null, { ref: false })]);
  child.stderr.destroy();
  child.unref();
  return { exitStatus: null, signal: 'SIGKILL', timedOut: true, stderr: stderrTail(stderr) };
}

/** A probe result, valid at most until the host reboots or QEMU changes. */
type CachedProbe = z.infer<typeof cachedProbeSchema>;
const cachedProbeSchema = z.object({
  bootId: z.string(),
  /** The `buildId` of the QEMU binary that was probed. */
  build: z.string(),
  /** Null if the accelerator works. */
  problem: z.string().nullable(),
  /** False if `findBlocker` supplied the problem. Such a problem can be fixed at any time, so it is rechecked. */
  triedGuest: z.boolean(),
  /** Whether an earlier probe passed, in any boot and with any QEMU, and none has timed out since. */
  workedBefore: z.boolean().default(false),
  /** The number of consecutive probes that timed out. */
  timeouts: z.number().default(0),
  probedAtMs: z.number().default(0),
});

function probeCacheFile(cache: string, arch: Arch, accelerator: HardwareAccelerator): string {
  return join(cache, `accelerator-${arch}-${accelerator}.json`);
}

function parseCachedProbe(value: unknown): CachedProbe | null {
  return cachedProbeSchema.safeParse(value).data ?? null;
}

/** Finds a QEMU program on PATH or in a known distribution directory. `tool_missing` names the package to install. */
export function findTool(tool: PackagedTool, host: SearchHost): Result<string> {
  const found = findProgram(tool, host);
  if (found !== undefined) return ok(found);
  const arch = (['amd64', 'arm64'] as const).find((each) => emulatorName(each) === tool);
  return fail(failure('tool_missing', { tool, ...packageAdvice(tool, toolHost(host), arch) }));
}

function toolHost(host: SearchHost): ToolHost {
  return { ...host, manager: detectPackageManager(host.platform, (name) => findProgram(name, host) !== undefined) };
}

function findProgram(tool: string, host: SearchHost): string | undefined {
  const onPath = host.searchPath.split(':').filter((directory) => isAbsolute(directory));
  const fallbacks = host.fallbackDirectories ?? toolLocations.folders;
  // Enterprise distributions install the native emulator outside PATH, under a name such as qemu-kvm.
  const native = emulatorName(host.arch);
  const aliases = tool === native ? toolLocations.otherNames[native] : [];
  return [
    ...[...onPath, ...fallbacks].map((directory) => join(directory, tool)),
    ...fallbacks.flatMap((directory) => aliases.map((alias) => join(directory, alias))),
  ].find(isExecutable);
}

/** Identifies a build without reading the binary: a package upgrade changes its size or mtime. */
function buildId(emulator: string): string {
  const path = realpathSync.native(emulator);
  const stat = statSync(path);
  return `${path}:${stat.size}:${stat.mtimeMs}`;
}
