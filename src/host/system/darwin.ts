// The macOS adapter. Node has no binding for libproc or sysctl(3), so it runs the tools that ship with the system, such
// as ps(1), lsof(8) and vm_stat(1), and parses their output.
import { createHash } from 'node:crypto';
import { statSync } from 'node:fs';
import type { PortHolder } from '../../core/errors/hints.ts';
import type { Protocol } from '../../core/spec/spec.ts';
import type { ProcessIdentity } from '../../core/state/process-identity.ts';
import type { OpenFile, PresentProcess, Processes, ProcessObservation } from '../../ports/host.ts';
import { searchPath } from './exec.ts';
import { checkLiveness, type PidScope, probeWithSignal } from './process-identity.ts';
import type { SystemAdapter } from './system-adapter.ts';

const toolTimeoutMs = 10_000;
const maxOutputBytes = 64 * 1024 * 1024;
const uuidPattern = '[0-9A-F]{8}(?:-[0-9A-F]{4}){3}-[0-9A-F]{12}';

export const darwin: SystemAdapter = {
  socketPathLimit: 103,
  allowsOverlappingListeners: true,
  createProcesses,
  availableMemoryBytes: () => parseVmStat(runTool('vm_stat', [])),
  cpuFeatureDigest: () => null,
  canPing: () => true,
  isOnWindowsDrive: () => false,
  isInForeground,
  rawCommandLine: () => Buffer.alloc(0),
};

function isInForeground(): boolean {
  const row = runTool('ps', ['-o', 'pgid=', '-o', 'tpgid=', '-p', String(process.pid)]);
  const [group, foreground = 0] = row.trim().split(/\s+/u).map(Number);
  return !(foreground > 0) || foreground === group;
}

/** Runs no tool until it is used. If a tool fails, its fields are null and never prove that a process has exited. */
function createProcesses(): Processes {
  let self: ProcessIdentity | null = null;
  const getSelf = (): ProcessIdentity => (self ??= selfIdentity());
  const inspect = (pid: number): ProcessObservation => {
    const [row] = listProcesses(['-p', String(pid)]);
    if (row === undefined) return probeWithSignal(pid);
    return row.isZombie ? { kind: 'zombie' } : describeProcess(row, splitCommand(row.command), getSelf());
  };
  return {
    self: getSelf,
    inspect,
    checkLiveness: (recorded) => checkLiveness(recorded, getSelf(), inspect),
    findByArguments: (args) =>
      listProcesses(['-A']).flatMap((row) => {
        const argv = row.isZombie ? null : matchArguments(row.command, args);
        return argv === null ? [] : [describeProcess(row, argv, getSelf())];
      }),
    openFiles,
    // macOS does not reveal the limits of another process.
    descriptorUsage: () => null,
    findPortHolder,
    // macOS does not list locks, and lsof omits other users' processes, so a lock can never be ruled out.
    readFileLocks: () => (path) => (listFiles(['--', path]).some((file) => file.isWritable) ? 'held' : 'unknown'),
  };
}

function selfIdentity(): ProcessIdentity {
  const registry = runTool('ioreg', ['-rd1', '-c', 'IOPlatformExpertDevice']);
  return {
    machineId: findUuid(registry, '"IOPlatformUUID" = "')?.replaceAll('-', '') ?? null,
    // kern.boottime is unsuitable, because it moves when the clock is set.
    bootId: findUuid(runTool('sysctl', ['-n', 'kern.bootsessionuuid']), '^'),
    // All processes share one PID space. No Linux namespace has this number.
    pidNamespace: 'pid:[0]',
    pid: process.pid,
    startTime: listProcesses(['-p', String(process.pid)])[0]?.startTime ?? null,
    executable: process.execPath,
    argvSha256: null,
  };
}

function findUuid(output: string, prefixPattern: string): string | null {
  return new RegExp(`${prefixPattern}(${uuidPattern})`, 'iu').exec(output)?.[1]?.toLowerCase() ?? null;
}

function describeProcess({ pid, startTime, command }: PsRow, argv: readonly string[], scope: PidScope): PresentProcess {
  const words = splitCommand(command);
  const argvSha256 = createHash('sha256').update(words.join('\0')).digest('hex');
  // ps does not print the executable's path. The first word also stays the same when an upgrade deletes the file.
  return { kind: 'present', identity: { ...scope, pid, startTime, executable: words[0] ?? null, argvSha256 }, argv };
}

/** Splits a command around `args`, which may contain spaces. Null if the command does not contain them. */
function matchArguments(command: string, args: readonly string[]): readonly string[] | null {
  const text = args.join(' ');
  const start = ` ${command} `.indexOf(` ${text} `);
  if (start === -1) return null;
  return [...splitCommand(command.slice(0, start)), ...args, ...splitCommand(command.slice(start + text.length))];
}

function openFiles(pid: number): readonly OpenFile[] | null {
  const files = listFiles(['-p', String(pid)]);
  return files.length === 0 ? null : files.flatMap(describeOpenFile);
}

/** Takes the device from stat(2) where possible, because callers compare it with their own stat(2) results. */
function describeOpenFile({ type, name, dev, ino }: LsofFile): readonly OpenFile[] {
  if (type !== 'REG' || dev === null || ino === null) return [];
  try {
    const stats = statSync(name, { bigint: true });
    if (stats.ino === ino) return [{ path: name, dev: stats.dev, ino }];
  } catch {
    // The path no longer leads to a file.
  }
  return [{ path: name.endsWith(' (deleted)') ? name : `${name} (deleted)`, dev, ino }];
}

function findPortHolder(address: string, port: number, protocol: Protocol): PortHolder | null {
  const selection = protocol === 'tcp' ? [`-iTCP:${port}`, '-sTCP:LISTEN'] : [`-iUDP:${port}`];
  const holder = listFiles(selection).find(({ name }) => {
    if (address === '::1' && name === `[::1]:${port}`) return true;
    // lsof also selects sockets by their remote port, which follows `->`.
    const [, bound, localPort] = /^(?:\[::(?:ffff:)?)?(\*|\d+(?:\.\d+){3})\]?:(\d+)/u.exec(name) ?? [];
    return Number(localPort) === port && (bound === '*' || bound === address || address === '0.0.0.0');
  });
  return holder === undefined ? null : { pid: holder.pid, name: holder.program };
}

function listProcesses(selection: readonly string[]): readonly PsRow[] {
  return parsePs(runTool('ps', ['-ww', ...selection, ...psColumns.flatMap((column) => ['-o', `${column}=`])]));
}

function listFiles(selection: readonly string[]): readonly LsofFile[] {
  return parseLsof(runTool('lsof', ['-nPw', `-F${lsofFields}`, ...selection]));
}

/**
 * Returns a tool's stdout, or an empty string if it did not finish. The exit status is ignored, because ps and lsof
 * use the same status for errors and for an empty selection.
 */
function runTool(name: string, args: readonly string[]): string {
  // A static import would slow the start of every command.
  const result = process.getBuiltinModule('node:child_process').spawnSync(name, args, {
    cwd: '/',
    // Start times must not depend on the user's language or time zone.
    env: { PATH: searchPath(process.env['PATH']), LC_CTYPE: 'C.UTF-8', TZ: 'UTC0' },
    stdio: ['ignore', 'pipe', 'ignore'],
    encoding: 'utf8',
    timeout: toolTimeoutMs,
    killSignal: 'SIGKILL',
    maxBuffer: maxOutputBytes,
  });
  return result.error === undefined && result.signal === null ? result.stdout : '';
}

const psColumns = ['pid', 'state', 'lstart', 'args'] as const;

interface PsRow {
  readonly pid: number;
  readonly isZombie: boolean;
  /** Seconds since the epoch. */
  readonly startTime: string;
  /** The arguments, joined by spaces. */
  readonly command: string;
}

/** Parses `psColumns` with times in UTC. Skips lines in any other format. */
export function parsePs(output: string): readonly PsRow[] {
  return output.split('\n').flatMap((line) => {
    const match = /^ *(\d+) +(\S+) +\w{3} (\w{3} +\d+ [\d:]{8} \d{4}) *(.*)$/su.exec(line);
    const [, pid, state = '', started = '', command = ''] = match ?? [];
    const startMs = Date.parse(`${started} UTC`);
    if (Number.isNaN(startMs)) return [];
    const startTime = String(startMs / 1000);
    return [{ pid: Number(pid), isZombie: state.startsWith('Z'), startTime, command: decodeVis(command) }];
  });
}

const visContinuation = String.raw`(?:M\^[@-_]|M-[!-?]|\\240)`;
const visCharacter = new RegExp(
  `M-[B-_]${visContinuation}|M-[\`-o]${visContinuation}{2}|M-[p-t]${visContinuation}{3}`,
  'gu',
);

/**
 * Without a UTF-8 locale, ps prints `é` as `M-CM-)`; see VIS_NOSLASH in vis(3). Plain text can contain `M-` too, so only
 * complete UTF-8 sequences are decoded.
 */
function decodeVis(text: string): string {
  return text.replace(visCharacter, (character) => {
    const bytes = [...character.matchAll(/M..|\\240/gu)].map(([escape]) =>
      escape === '\\240' ? 0xa0 : escape.charCodeAt(2) + (escape.startsWith('M^') ? 0x40 : 0x80),
    );
    return Buffer.from(bytes).toString('utf8');
  });
}

/** Splits a command at spaces, except inside compact JSON objects, which hold the paths of a VM's disks. */
function splitCommand(command: string): readonly string[] {
  return command.match(/\{(?:"(?:[^"\\]|\\.)*"|[^ "])*\}(?= |$)|[^ ]+/gu) ?? [];
}

/** PID, command, descriptor, access mode, type, device, inode and name. */
const lsofFields = 'pcfatDin';

interface LsofFile {
  readonly pid: number;
  readonly program: string;
  readonly isWritable: boolean;
  readonly type: string;
  readonly dev: bigint | null;
  readonly ino: bigint | null;
  /** A path, or the addresses of a socket. */
  readonly name: string;
}

/** Parses `lsof -F`, which prints one field per line. Skips entries without a descriptor, such as mapped libraries. */
export function parseLsof(output: string): readonly LsofFile[] {
  return output.split(/\n(?=p)/u).flatMap((section) => {
    const [owner = '', ...files] = section.split(/\n(?=f)/u);
    return files
      .filter((file) => /^f\d/u.test(file))
      .map((file) => ({
        pid: Number(readField(owner, 'p')),
        program: decodeLsof(readField(owner, 'c')),
        isWritable: ['w', 'u'].includes(readField(file, 'a')),
        type: readField(file, 't'),
        dev: parseInteger(readField(file, 'D')),
        ino: parseInteger(readField(file, 'i')),
        name: decodeLsof(readField(file, 'n')),
      }));
  });
}

function readField(record: string, letter: string): string {
  const line = record.split('\n').find((each) => each.startsWith(letter));
  return line?.slice(1) ?? '';
}

function parseInteger(text: string): bigint | null {
  return /^(?:0x[0-9a-f]+|\d+)$/u.test(text) ? BigInt(text) : null;
}

/** lsof prints unprintable bytes as `\xNN`, and uses the same single-letter escapes as JSON. */
function decodeLsof(text: string): string {
  return text.replace(/(?:\\x[0-9a-f]{2})+|\\[bfnrt\\]/gu, (escape) =>
    escape.startsWith('\\x')
      ? Buffer.from(escape.replaceAll('\\x', ''), 'hex').toString('utf8')
      : String(JSON.parse(`"${escape}"`)),
  );
}

/** Returns the bytes in free, speculative and inactive pages, or null if a figure is missing. */
export function parseVmStat(output: string): number | null {
  const numberAfter = (label: string): number => Number(new RegExp(`${label} +(\\d+)`, 'u').exec(output)?.[1]);
  const pages = numberAfter('Pages free:') + numberAfter('Pages speculative:') + numberAfter('Pages inactive:');
  const bytes = pages * numberAfter('page size of');
  return Number.isNaN(bytes) ? null : bytes;
}
