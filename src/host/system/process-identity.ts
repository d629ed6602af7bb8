// Compares and encodes process identities. PIDs are reused, so an identity also includes the start time, machine, boot
// and PID namespace.
import { locateProcess } from '../../core/recovery/evidence.ts';
import type { ProcessIdentity } from '../../core/state/process-identity.ts';
import type { ProcessObservation } from '../../ports/host.ts';
import { errorCode } from '../files/fs.ts';

/** The context in which a PID is meaningful. */
export type PidScope = Pick<ProcessIdentity, 'machineId' | 'bootId' | 'pidNamespace'>;

export function checkLiveness(
  recorded: ProcessIdentity,
  self: ProcessIdentity,
  inspect: (pid: number) => ProcessObservation,
): 'alive' | 'gone' | 'unverifiable' {
  const scope = locateProcess(recorded, self);
  if (scope === 'other_boot') return 'gone';
  if (scope !== 'here') return 'unverifiable';
  const observed = inspect(recorded.pid);
  if (observed.kind === 'absent' || observed.kind === 'zombie') return 'gone';
  if (observed.kind === 'unreadable' || observed.identity.startTime === null) return 'unverifiable';
  return observed.identity.startTime === recorded.startTime ? 'alive' : 'gone';
}

/** The process table may be unreadable or may hide other users' processes, so only ESRCH proves absence. */
export function probeWithSignal(pid: number): ProcessObservation {
  try {
    process.kill(pid, 0);
    return { kind: 'unreadable', detail: `process ${pid} exists and cannot be read` };
  } catch (error) {
    if (errorCode(error) === 'ESRCH') return { kind: 'absent' };
    return { kind: 'unreadable', detail: `process ${pid}: ${errorCode(error)}` };
  }
}

/** Matches an encoded process identity, with one capture group per field. */
export const processIdentityPattern = '(\\d+)-(\\d+|x)-([0-9a-f-]+|x)-([0-9a-f-]{36}|x)-(\\d+|x)';

/** Encodes an identity for a file name, so that files left by dead processes can be recognized. `x` means unknown. */
export function encodeProcessIdentity({ pid, startTime, machineId, bootId, pidNamespace }: ProcessIdentity): string {
  const namespace = /\d+/.exec(pidNamespace ?? '')?.[0];
  return [String(pid), ...[startTime, machineId, bootId, namespace].map((field) => field ?? 'x')].join('-');
}

/** Decodes an identity from the capture groups of the pattern above. */
export function decodeProcessIdentity([
  pid,
  startTime,
  machineId,
  bootId,
  namespace,
]: readonly string[]): ProcessIdentity {
  const inode = decodeField(namespace);
  return {
    pid: Number(pid),
    startTime: decodeField(startTime),
    machineId: decodeField(machineId),
    bootId: decodeField(bootId),
    pidNamespace: inode === null ? null : `pid:[${inode}]`,
    executable: null,
    argvSha256: null,
  };
}

function decodeField(field: string | undefined): string | null {
  return field === undefined || field === 'x' ? null : field;
}
