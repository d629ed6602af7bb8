// Read-only inspection of a VM. Its monitor, the process table and its disk lock are the evidence for whether it is
// running and which lab it belongs to.
import { type BigIntStats, existsSync, statSync } from 'node:fs';
import { basename, dirname, join, sep } from 'node:path';
import { attempt } from '../../../core/base/primitives.ts';
import { ok, type Result } from '../../../core/errors/result.ts';
import {
  evaluateEvidence,
  type Evidence,
  type VmOwner,
  type ImageLock,
  type Observations,
  locateProcess,
  type RecordedProcess,
  type UuidSearch,
} from '../../../core/recovery/evidence.ts';
import { type DiskStall, ioError, type VmExit } from '../../../core/spec/vm.ts';
import type { VmConfig, VmInfo, VmTarget } from '../../../ports/backend.ts';
import type { PresentProcess, Processes, Programs } from '../../../ports/host.ts';
import { readLogTail } from '../../process/runtime-files.ts';
import { lockedImage, type QemuHost } from '../files.ts';
import { findTool } from '../host/capabilities.ts';
import { type Monitor, queryRunState, refused, withMonitor } from '../monitor/monitor.ts';
import { queryIdentity, type QmpClient } from '../monitor/qmp.ts';
import {
  readCpuCount,
  readDiskIdleMs,
  readDiskStall,
  parseExitCause,
  readMemoryBytes,
  readStatus,
} from '../monitor/replies.ts';
import { findHalt } from './halt.ts';
import { diskFiles, hasUuidArgument, isVmProcess } from './process-table.ts';
import { shareReading } from './shared-reading.ts';

/** Together with two qemu-img calls, these timeouts bound the duration of an observation. */
const qmpTimeoutMs = 3_000;
const toolTimeoutMs = 4_000;

const findVms = (processes: Processes): readonly PresentProcess[] => processes.findByArguments(['-uuid']);
const findVmsTogether = shareReading(findVms);
const readLocksTogether = shareReading((processes) => processes.readFileLocks());

/** Collects evidence about a VM. The disk lock is checked only if neither a monitor nor a process is found. */
export async function observeVm(target: VmTarget, host: QemuHost): Promise<Evidence> {
  const answer = await queryIdentity(target.sockets.probe, target, host.monitorTimeoutMs ?? qmpTimeoutMs);
  const recorded = inspectRecordedProcess(target, host.processes);
  const isVerified = recorded.kind === 'here' && recorded.seen === 'ours';
  const search: UuidSearch = isVerified
    ? { kind: 'none' }
    : searchByUuid(target, await findVmsTogether(host.processes), host.processes);
  const observations: Observations = {
    qmp: answer.qmp,
    qmpDetail: answer.detail,
    paused: answer.paused,
    recorded,
    search,
    imageLock: 'not_asked',
  };
  const hasProcess = isVerified || search.kind === 'found' || search.kind === 'other_home';
  if (hasProcess || answer.qmp !== 'no_listener') {
    const evidence = evaluateEvidence(observations);
    if (evidence.kind !== 'running' || answer.qmp !== 'ours') return evidence;
    const halt = findHalt(target, answer.detail);
    return halt === null ? evidence : { ...evidence, halt };
  }
  const qemuImg = findTool('qemu-img', host);
  const lock = await checkImageLock(target.rootDisk, {
    ...host,
    qemuImg: qemuImg.ok ? qemuImg.value : null,
  });
  const imageTool = lock === 'held' ? findImageTool(target.rootDisk, host) : undefined;
  return evaluateEvidence({ ...observations, imageLock: lock, imageTool });
}

/**
 * Checks the process at the recorded pid. It is `ours` only if its start time, executable, `-uuid` and root disk all
 * match. The root disk matters because a copied lab records the same values for the other three.
 */
export function inspectRecordedProcess(
  { process: recorded, uuid, rootDisk }: VmTarget,
  processes: Processes,
): RecordedProcess {
  if (recorded === null) return { kind: 'none' };
  const location = locateProcess(recorded, processes.self());
  if (location !== 'here') return { kind: location };
  const { pid } = recorded;
  const live = processes.inspect(pid);
  if (live.kind !== 'present') return { kind: 'here', pid, seen: live.kind };
  if (live.identity.startTime === null) return { kind: 'here', pid, seen: 'unreadable' };
  if (live.identity.startTime !== recorded.startTime) return { kind: 'here', pid, seen: 'reused' };
  // If the start time matches but the executable or arguments do not, the VM's status is unknown.
  const matches = live.identity.executable === recorded.executable && hasUuidArgument(live.argv, uuid);
  if (!matches) return { kind: 'here', pid, seen: 'unreadable' };
  const owner = findOwningLab(live, rootDisk, processes);
  return owner.kind === 'ours'
    ? { kind: 'here', pid, seen: 'ours', movedFrom: owner.movedFrom }
    : { kind: 'here', pid, seen: 'other_home', home: owner.home };
}

/** Searches the process table for a QEMU with the VM's UUID, preferring one that uses this lab's root disk. */
function searchByUuid({ uuid, rootDisk }: VmTarget, vms: readonly PresentProcess[], processes: Processes): UuidSearch {
  // If Paddock cannot even read its own entry, an empty result proves nothing.
  if (processes.self().startTime === null) return { kind: 'unreadable' };
  const found = vms
    .filter(({ identity, argv }) => isVmProcess({ executable: identity.executable, argv }, uuid))
    .map((vm) => ({ pid: vm.identity.pid, ...findOwningLab(vm, rootDisk, processes) }));
  const ours = found.find(({ kind }) => kind === 'ours');
  const [first] = found;
  if (ours?.kind === 'ours') return { kind: 'found', pid: ours.pid, movedFrom: ours.movedFrom };
  return first?.kind === 'other_home' ? first : { kind: 'none' };
}

/**
 * Decides whether a QEMU with the node's UUID belongs to this lab or to a copy of it. A copy has identical state, so
 * only the root disk that the process has open distinguishes them.
 */
function findOwningLab(
  { identity, argv }: PresentProcess,
  rootDisk: string,
  processes: Pick<Processes, 'openFiles'>,
): VmOwner {
  const launchPath = diskFiles(argv).find((file) => basename(file) === basename(rootDisk));
  const stats = statOrNull(rootDisk);
  const openFiles = processes.openFiles(identity.pid) ?? [];
  const openDisk = openFiles.find((file) => isSameInode(stats, file));
  if (stats !== null && openDisk !== undefined) {
    // A hard-linked copy shares the inode, so the path under which the disk was opened decides.
    if (stats.nlink > 1n && !isSameLocation(openDisk.path, rootDisk))
      return { kind: 'other_home', home: labDirectoryOf(openDisk.path) };
    return {
      kind: 'ours',
      movedFrom: launchPath === undefined || isSameDisk(launchPath, rootDisk) ? null : labDirectoryOf(launchPath),
    };
  }
  const suffix = sep + pathInLab(rootDisk);
  const elsewhere = openFiles.find(({ path }) => path.endsWith(suffix));
  if (elsewhere !== undefined && !isSameLocation(elsewhere.path, rootDisk))
    return { kind: 'other_home', home: labDirectoryOf(elsewhere.path) };
  // The open files are unreadable, or the disk is not open yet or was deleted. Fall back to the arguments.
  if (launchPath === undefined) return { kind: 'other_home', home: null };
  return isSameDisk(launchPath, rootDisk)
    ? { kind: 'ours', movedFrom: null }
    : { kind: 'other_home', home: labDirectoryOf(launchPath) };
}

/** Returns `nodes/<directory>/root.qcow2`. */
function pathInLab(rootDisk: string): string {
  const directory = dirname(rootDisk);
  return join(basename(dirname(directory)), basename(directory), basename(rootDisk));
}

function labDirectoryOf(rootDisk: string): string {
  return dirname(dirname(dirname(rootDisk)));
}

/** True if both paths name the same entry of the same lab directory, even if the disk no longer exists. */
function isSameLocation(path: string, rootDisk: string): boolean {
  if (path === rootDisk) return true;
  return (
    pathInLab(path) === pathInLab(rootDisk) &&
    isSameInode(statOrNull(labDirectoryOf(path)), statOrNull(labDirectoryOf(rootDisk)))
  );
}

/** Also recognizes a disk that is reachable through several mounts, provided that it has no hard links. */
function isSameDisk(path: string, rootDisk: string): boolean {
  const stats = statOrNull(path);
  return isSameLocation(path, rootDisk) || (stats?.nlink === 1n && isSameInode(stats, statOrNull(rootDisk)));
}

type FileIdentity = Pick<BigIntStats, 'dev' | 'ino'>;

function isSameInode(a: FileIdentity | null, b: FileIdentity | null): boolean {
  return a !== null && a.dev === b?.dev && a.ino === b.ino;
}

function statOrNull(file: string): BigIntStats | null {
  return attempt(() => statSync(file, { bigint: true }));
}

/**
 * Checks whether an image is locked. A missing file is not. Asks the kernel first, because opening the image locks it
 * briefly and could make a starting VM fail.
 */
export async function checkImageLock(
  file: string,
  tools: Pick<QemuHost, 'programs' | 'processes' | 'platform'> & { readonly qemuImg: string | null },
): Promise<ImageLock> {
  try {
    if (statSync(file, { throwIfNoEntry: false }) === undefined) return 'free';
  } catch {
    return 'unknown';
  }
  const lockState = (await readLocksTogether(tools.processes))(file);
  if (lockState !== 'unknown' || tools.qemuImg === null) return lockState;
  return probeLockWithQemuImg(lockedImage(file, tools), tools.qemuImg, tools.programs);
}

/** An image is locked if qemu-img can open it only with `-U`, which ignores locks. */
async function probeLockWithQemuImg(file: string, qemuImg: string, programs: Programs): Promise<ImageLock> {
  const canOpen = async (...flags: readonly string[]): Promise<boolean> => {
    const args = ['info', ...flags, file];
    return (await programs.run({ executable: qemuImg, arguments: args, timeoutMs: toolTimeoutMs })).ok;
  };
  if (await canOpen()) return 'free';
  return (await canOpen('-U')) ? 'held' : 'unknown';
}

/** Finds a tool such as qemu-img that has the file as an argument. VMs never match: their paths are inside JSON. */
function findImageTool(file: string, host: QemuHost): Observations['imageTool'] {
  return [...new Set([file, lockedImage(file, host)])]
    .flatMap((image) => host.processes.findByArguments([image]))
    .map(({ identity, argv }) => ({ pid: identity.pid, program: basename(argv[0] ?? '') }))
    .find(({ program }) => program.startsWith('qemu-'));
}

/** Returns the disks among `files` (null for all) whose path no longer leads to the file that the VM has open. */
export function findReplacedDisks(
  target: VmTarget,
  files: readonly string[] | null,
  processes: Processes,
): readonly string[] {
  const pid = findVmPid(target, processes);
  const vm = pid === null ? null : processes.inspect(pid);
  if (pid === null || vm?.kind !== 'present') return [];
  const openFiles = processes.openFiles(pid) ?? [];
  // A VM that has just been launched has not opened its disks yet.
  if (!openFiles.some(({ path }) => path.includes('.qcow2'))) return [];
  const attached = diskFiles(vm.argv).filter(isRootOrDataDisk);
  const keys = new Set(attached.map(diskKey));
  return (files ?? attached).filter((file) => {
    if (!keys.has(diskKey(file))) return false;
    const stats = statOrNull(file);
    return !openFiles.some((openFile) => isSameInode(stats, openFile));
  });
}

/** Falls back to a search by UUID, because the state may be older than the process. */
function findVmPid(target: VmTarget, processes: Processes): number | null {
  const recorded = inspectRecordedProcess(target, processes);
  if (recorded.kind === 'here' && recorded.seen === 'ours') return recorded.pid;
  const search = searchByUuid(target, findVms(processes), processes);
  return search.kind === 'found' ? search.pid : null;
}

function isRootOrDataDisk(file: string): boolean {
  return basename(file) === 'root.qcow2' || basename(dirname(file)) === 'disks';
}

/** The last two path components, which stay the same when the lab directory is moved. */
function diskKey(file: string): string {
  return join(basename(dirname(file)), basename(file));
}

/** Queries the current run state, CPU count and memory size over the probe monitor. */
export function inspectVm(target: VmTarget): Promise<Result<VmInfo>> {
  return withMonitor(target, qmpTimeoutMs, queryVmInfo, target.sockets.probe);
}

async function queryVmInfo(monitor: Monitor): Promise<Result<VmInfo>> {
  const statusReply = await monitor.run('query-status');
  if (!statusReply.ok) return statusReply;
  const cpusReply = await monitor.run('query-cpus-fast');
  if (!cpusReply.ok) return cpusReply;
  const memoryReply = await monitor.run('query-memory-size-summary');
  if (!memoryReply.ok) return memoryReply;
  const status = readStatus(statusReply.value)?.status;
  const cpus = readCpuCount(cpusReply.value);
  const memoryBytes = readMemoryBytes(memoryReply.value);
  const stall = status === ioError ? await queryDiskStall(monitor.client, qmpTimeoutMs) : null;
  if (status !== undefined && cpus !== null && memoryBytes !== null) return ok({ status, cpus, memoryBytes, stall });
  return refused(monitor, 'query-status', 'malformed QMP reply');
}

export async function diskIdleMs(target: VmTarget): Promise<number> {
  const query = async (monitor: Monitor): Promise<Result<unknown>> => {
    const state = await queryRunState(monitor);
    return state.ok && state.value === 'running' ? monitor.run('query-blockstats') : ok([]);
  };
  const reply = await withMonitor(target, qmpTimeoutMs, query, target.sockets.probe);
  return (reply.ok ? readDiskIdleMs(reply.value) : null) ?? 0;
}

/** Returns the disk whose I/O error paused the VM, or null if QEMU reports none. */
export async function queryDiskStall(client: QmpClient, timeoutMs: number): Promise<DiskStall | null> {
  const reply = await client.execute('query-block', { timeoutMs });
  return reply.ok ? readDiskStall(reply.value) : null;
}

/** Determines from its log and leftover sockets why a VM exited. The VM must be proven gone. */
export function readVmExit(files: Pick<VmConfig, 'logFile' | 'serialLog' | 'sockets'>): VmExit {
  const { monitor, probe } = files.sockets;
  const hasSockets = [monitor, probe].some((socket) => existsSync(socket));
  return parseExitCause({ log: readLogTail(files.logFile), serialLog: readLogTail(files.serialLog), hasSockets });
}
