// The Linux adapter, which reads processes, locks, ports and memory from /proc.
import { createHash } from 'node:crypto';
import { closeSync, lstatSync, openSync, readdirSync, readlinkSync, readSync, statfsSync, statSync } from 'node:fs';
import { isAtOrBelow } from '../../core/base/paths.ts';
import { attempt } from '../../core/base/primitives.ts';
import type { PortHolder } from '../../core/errors/hints.ts';
import type { ImageLock } from '../../core/recovery/evidence.ts';
import type { Protocol } from '../../core/spec/spec.ts';
import type { ProcessIdentity } from '../../core/state/process-identity.ts';
import type { DescriptorUsage, OpenFile, Processes, ProcessObservation } from '../../ports/host.ts';
import { checkLiveness, type PidScope, probeWithSignal } from './process-identity.ts';
import type { SystemAdapter } from './system-adapter.ts';

let sharedProcesses: Processes | undefined;

export const linux: SystemAdapter = {
  socketPathLimit: 107,
  allowsOverlappingListeners: false,
  // Labs that have the same object can share a reading of the process table.
  createProcesses: () => (sharedProcesses ??= createProcesses()),
  availableMemoryBytes,
  cpuFeatureDigest: () => digestCpuFeatures(readText('/proc/cpuinfo') ?? ''),
  canPing,
  isOnWindowsDrive,
  isInForeground,
  rawCommandLine: () => readBytes('/proc/self/cmdline') ?? Buffer.alloc(0),
};

function isInForeground(): boolean {
  const stat = readText('/proc/self/stat') ?? '';
  const [, , group, , , foreground = '-1'] = stat.slice(stat.lastIndexOf(')') + 2).split(' ');
  return foreground === '-1' || foreground === group;
}

function canPing(): boolean {
  const [first = 0, last = Infinity] =
    readText('/proc/sys/net/ipv4/ping_group_range')?.match(/\d+/gu)?.map(Number) ?? [];
  return (process.getgroups?.() ?? []).some((group) => group >= first && group <= last);
}

interface ProcessSources {
  readonly proc: string;
  /** Candidate machine ID files. The first that has content is used. */
  readonly machineIds: readonly string[];
}

const defaultSources: ProcessSources = { proc: '/proc', machineIds: ['/etc/machine-id', '/var/lib/dbus/machine-id'] };

/** Implements the Processes port. Without /proc, identity fields are null and never prove that a process has exited. */
export function createProcesses(sources: ProcessSources = defaultSources): Processes {
  // These values are constant for the lifetime of this process.
  const scope = {
    machineId: sources.machineIds.map(readLine).find((id) => id !== null) ?? null,
    bootId: readLine(`${sources.proc}/sys/kernel/random/boot_id`),
    pidNamespace: readLink(`${sources.proc}/self/ns/pid`),
  };
  let self: ProcessIdentity | null = null;
  const getSelf = (): ProcessIdentity => (self ??= selfIdentity(scope, sources.proc));
  const inspect = (pid: number): ProcessObservation => inspectProcess(pid, scope, sources.proc);
  return {
    self: getSelf,
    inspect,
    checkLiveness: (recorded) => checkLiveness(recorded, getSelf(), inspect),
    findByArguments: (args) =>
      findCandidatePids(sources.proc, args)
        .map(inspect)
        .filter((observed) => observed.kind === 'present')
        .filter((observed) => containsSequence(observed.argv, args)),
    openFiles: (pid) => openFiles(`${sources.proc}/${pid}/fd`),
    descriptorUsage: (pid) => descriptorUsage(`${sources.proc}/${pid}`),
    findPortHolder: (address, port, protocol) => findPortHolder(sources.proc, address, port, protocol),
    readFileLocks: () => checkFileLock.bind(null, readText(`${sources.proc}/locks`)),
  };
}

function selfIdentity(scope: PidScope, proc: string): ProcessIdentity {
  const stat = readText(`${proc}/self/stat`);
  return {
    ...scope,
    pid: process.pid,
    startTime: stat === null ? null : (parseProcStat(stat)?.startTime ?? null),
    executable: readLink(`${proc}/self/exe`),
    argvSha256: null,
  };
}

function inspectProcess(pid: number, scope: PidScope, proc: string): ProcessObservation {
  const directory = `${proc}/${pid}`;
  const stat = readText(`${directory}/stat`);
  if (stat === null) return probeWithSignal(pid);
  const parsed = parseProcStat(stat);
  if (parsed === null) return { kind: 'unreadable', detail: `${directory}/stat has an unknown format` };
  if (parsed.state === 'Z' || parsed.state === 'X')
    return parsed.threads > 1 ? { kind: 'zombie', isExiting: true } : { kind: 'zombie' };
  const cmdline = readBytes(`${directory}/cmdline`)?.subarray(0, -1) ?? Buffer.alloc(0);
  const executable = readLink(`${directory}/exe`);
  return {
    kind: 'present',
    identity: {
      ...scope,
      pid,
      startTime: parsed.startTime,
      // The kernel appends this suffix when an upgrade replaces the executable of a running process.
      executable: executable?.replace(/ \(deleted\)$/, '') ?? null,
      argvSha256: createHash('sha256').update(cmdline).digest('hex'),
    },
    argv: cmdline.toString('utf8').split('\0'),
  };
}

interface ProcStat {
  /** One letter: `R` running, `S` sleeping, `T` stopped, `Z` zombie, `X` dead. */
  readonly state: string;
  /** Includes the main thread, even if it is a zombie. */
  readonly threads: number;
  /** Clock ticks since boot. A string, because the value can exceed the safe integer range. */
  readonly startTime: string;
}

/**
 * Parses `/proc/PID/stat` (see proc(5)), or returns null. The command name may contain spaces, parentheses and
 * newlines, so fields are counted from the last `)`.
 */
function parseProcStat(text: string): ProcStat | null {
  const fields = text
    .slice(text.lastIndexOf(')') + 1)
    .trim()
    .split(' ');
  const state = fields[0];
  const threads = Number(fields[17]);
  const startTime = fields[19];
  if (state === undefined || startTime === undefined) return null;
  return /^[A-Za-z]$/.test(state) && /^\d+$/.test(startTime) ? { state, threads, startTime } : null;
}

/** A cheap filter that avoids reading the full identity of hundreds of unrelated processes. */
function findCandidatePids(proc: string, args: readonly string[]): readonly number[] {
  return listPids(proc).filter((pid) => {
    const argv = readBytes(`${proc}/${pid}/cmdline`);
    return argv !== null && args.every((arg) => argv.includes(arg));
  });
}

function listPids(proc: string): readonly number[] {
  return (listDirectory(proc) ?? []).filter((name) => /^\d+$/.test(name)).map(Number);
}

function containsSequence(argv: readonly string[], args: readonly string[]): boolean {
  return argv.some((_, start) => args.every((arg, offset) => argv[start + offset] === arg));
}

function openFiles(fdDirectory: string): readonly OpenFile[] | null {
  return listDirectory(fdDirectory)?.flatMap((name) => describeOpenFile(`${fdDirectory}/${name}`)) ?? null;
}

/** Since Linux 6.2 the size of the fd directory is the count, which is visible even if the listing is not. */
function descriptorUsage(directory: string): DescriptorUsage | null {
  const limit = /^Max open files +(\d+)/mu.exec(readText(`${directory}/limits`) ?? '')?.[1];
  if (limit === undefined) return null;
  try {
    const { size } = statSync(`${directory}/fd`);
    return { open: size > 0 ? size : readdirSync(`${directory}/fd`).length, limit: Number(limit) };
  } catch {
    return null;
  }
}

function describeOpenFile(link: string): readonly OpenFile[] {
  const path = readLink(link);
  // Skip pipes and sockets, whose link targets are not paths, and devices, which could block.
  if (path?.startsWith('/') !== true || path.startsWith('/dev/')) return [];
  const stats = attempt(() => statSync(link, { bigint: true }));
  // The mode of the link shows how the file was opened.
  const canWrite = ((attempt(() => lstatSync(link).mode) ?? 0) & 0o200) !== 0;
  return stats?.isFile() === true ? [{ path, dev: stats.dev, ino: stats.ino, ...(canWrite && { writer: link }) }] : [];
}

/** The socket tables name only inodes, so these are matched against the descriptors of each process. */
function findPortHolder(proc: string, address: string, port: number, protocol: Protocol): PortHolder | null {
  const links = [protocol, `${protocol}6`]
    .flatMap((table) => parseSocketTable(readText(`${proc}/self/net/${table}`) ?? ''))
    .filter((socket) => socket.port === port && addressesOverlap(socket.hexAddress, address))
    .filter(({ state }) => protocol === 'udp' || state === tcpListenState)
    .map(({ inode }) => `socket:[${inode}]`);
  if (links.length === 0) return null;
  const pid = listPids(proc).find((candidate) => {
    const directory = `${proc}/${candidate}/fd`;
    return (listDirectory(directory) ?? []).some((name) => links.includes(readLink(`${directory}/${name}`) ?? ''));
  });
  return pid === undefined ? null : { pid, name: readLine(`${proc}/${pid}/comm`) ?? 'a process' };
}

const tcpListenState = '0A';

interface SocketEntry {
  /** Little-endian 32-bit words. */
  readonly hexAddress: string;
  readonly port: number;
  readonly state: string;
  readonly inode: string;
}

/** Parses `/proc/PID/net/tcp`, `udp` and their IPv6 forms; see proc_pid_net(5). */
function parseSocketTable(text: string): readonly SocketEntry[] {
  return text.split('\n').flatMap((line) => {
    // sl local_address rem_address st tx:rx tr:when retrnsmt uid timeout inode
    const [, local = '', , state = '', , , , , , inode] = line.trim().split(/\s+/);
    const [hexAddress = '', port] = local.split(':');
    return port === undefined || inode === undefined ? [] : [{ hexAddress, port: parseInt(port, 16), state, inode }];
  });
}

/** An IPv6 socket occupies an IPv4 port only through the wildcard or an IPv4-mapped address. */
function addressesOverlap(hexAddress: string, address: string): boolean {
  const hex = hexAddress.replace(/^0{16}FFFF0000/, '');
  if (address === '::1') return /^0{24}(?:01|00)0{6}$/.test(hexAddress);
  if (/^0+$/.test(hex)) return true;
  return hex.length === 8 && (address === '0.0.0.0' || Buffer.from(hex, 'hex').reverse().join('.') === address);
}

/** ext4, XFS and tmpfs. On others, such as overlayfs and btrfs, /proc/locks and stat(2) identify files differently. */
const reliableFileSystems = new Set([0xef53, 0x58465342, 0x01021994]);

/** `3: OFDLCK ADVISORY  READ -1 fe:00:2154681 201 201`: device in hex, inode in decimal; see proc_locks(5). */
function checkFileLock(locks: string | null, path: string): ImageLock {
  if (locks === null) return 'unknown';
  try {
    const { dev, ino } = statSync(path, { bigint: true });
    // Linux stores the major number in bits 8-19, and the minor number in bits 0-7 and 20-31.
    const low = Number(dev & 0xffffffffn);
    const majorMinor = [(low >>> 8) & 0xfff, (low & 0xff) | ((low >>> 12) & 0xfff00)];
    const deviceId = majorMinor.map((number) => number.toString(16).padStart(2, '0')).join(':');
    if (locks.includes(` ${deviceId}:${String(ino)} `)) return 'held';
    return reliableFileSystems.has(statfsSync(path).type) ? 'free' : 'unknown';
  } catch {
    return 'unknown';
  }
}

function availableMemoryBytes(): number | null {
  const kibibytes = /^MemAvailable:\s+(\d+) kB$/m.exec(readText('/proc/meminfo') ?? '')?.[1];
  return kibibytes === undefined ? null : Number(kibibytes) * 1024;
}

/** The list is called `flags` on amd64 and `Features` on arm64. */
export function digestCpuFeatures(cpuinfo: string): string | null {
  const features = /^(?:flags|Features)\s*: (.+)$/m.exec(cpuinfo)?.[1];
  return features === undefined ? null : createHash('sha256').update(features).digest('hex').slice(0, 8);
}

// A process can exit at any moment, so the readers below return null on any error.

function listDirectory(path: string): readonly string[] | null {
  return attempt(() => readdirSync(path));
}

function readLink(path: string): string | null {
  return attempt(() => readlinkSync(path));
}

function readLine(path: string): string | null {
  const text = readText(path)?.trim() ?? '';
  return text === '' ? null : text;
}

function readText(path: string): string | null {
  // A process name can contain arbitrary bytes.
  return readBytes(path)?.toString('latin1') ?? null;
}

function readBytes(path: string): Buffer | null {
  const descriptor = attempt(() => openSync(path, 'r'));
  if (descriptor === null) return null;
  try {
    return readToEnd(descriptor);
  } catch {
    return null;
  } finally {
    closeSync(descriptor);
  }
}

/** Files in /proc report no size, so readFileSync would allocate 64 KiB for each. */
const readBuffer = Buffer.allocUnsafe(16 * 1024);

function readToEnd(descriptor: number): Buffer {
  const chunks: Buffer[] = [];
  for (let length = readSync(descriptor, readBuffer); length > 0; length = readSync(descriptor, readBuffer)) {
    chunks.push(Buffer.from(readBuffer.subarray(0, length)));
  }
  return Buffer.concat(chunks);
}

/** WSL uses these file system types only for the directories of Windows. */
const windowsMountTypes = ['9p', 'drvfs', 'virtiofs'];

export function isOnWindowsDrive(path: string, proc = '/proc'): boolean {
  if (!/microsoft/iu.test(readText(`${proc}/sys/kernel/osrelease`) ?? '')) return false;
  let type = '';
  let longest = 0;
  for (const line of (readText(`${proc}/self/mounts`) ?? '').split('\n')) {
    const [, escaped = '', mountType = ''] = line.split(' ');
    const point = escaped.replace(/\\([0-7]{3})/gu, (_, octal: string) =>
      String.fromCodePoint(Number.parseInt(octal, 8)),
    );
    // A later mount hides an earlier one at the same place.
    if (point.length < longest || !isAtOrBelow(path, point)) continue;
    [type, longest] = [mountType, point.length];
  }
  return windowsMountTypes.includes(type);
}
