// The macOS adapter. Node has no binding for libproc or sysctl(3), so it runs the tools that ship with the system.
import { createHash } from 'node:crypto';
import { statSync } from 'node:fs';
import type { PortHolder } from '../../core/errors/hints.ts';
import type { Protocol } from '../../core/spec/spec.ts';
import type { ProcessIdentity } from '../../core/state/model.ts';
import type { OpenFile, PresentProcess, Processes, ProcessObservation } from '../../ports/host.ts';
import {
  type LsofFile,
  lsofFields,
  parseLsof,
  parsePs,
  parseVmStat,
  psColumns,
  type PsRow,
  splitCommand,
} from './darwin-output.ts';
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
  rawCommandLine: () => Buffer.alloc(0),
};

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
    findPortHolder,
    // macOS does not list locks, and lsof omits other users' processes, so a lock can never be ruled out.
    checkFileLock: (path) => (listFiles(['--', path]).some((file) => file.isWritable) ? 'held' : 'unknown'),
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
  const selection = protocol === 'tcp' ? [`-iTCP:${String(port)}`, '-sTCP:LISTEN'] : [`-iUDP:${String(port)}`];
  const holder = listFiles(selection).find(({ name }) => {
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
