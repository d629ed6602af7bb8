// Detects a guest that has halted or cannot finish its boot, although its QEMU process lives on.
import { statSync } from 'node:fs';
import { sanitizeGuestMessage } from '../../../core/guest/results.ts';
import { ok, type Result } from '../../../core/errors/result.ts';
import type { Halt } from '../../../core/spec/vm.ts';
import type { VmTarget } from '../../../ports/backend.ts';
import { appendPrivateLog, readLogTail } from '../files.ts';
import { lastRunLines } from '../monitor/replies.ts';

/** The run state after the accelerator has given up on a guest. Only a reset leaves it. */
const internalError = 'internal-error';
/** Linux prints these lines last, at the highest priority, and only if it is not going to reboot by itself. */
const haltedLine = /reboot: (?:System halted|Power off not available: System halted instead)\.?$/u;
const panicLine = /---\[ end Kernel panic - not syncing: (.*?)(?: \]---)?$/u;
const restartLine = '(the VM was started again)';
const emergencyLine = 'You are in emergency mode';
/** Each of these ends an emergency mode that precedes it in the log. */
const recoveryLines = [restartLine, 'reboot: ', ' login: '];

/** Returns null unless the VM's run state or the last line of its console shows that it has halted. */
export function findHalt({ logs, sockets }: Pick<VmTarget, 'logs' | 'sockets'>, runState: string): Halt | null {
  if (runState === internalError) {
    // QEMU follows the message with a dump of the registers.
    const output = lastRunLines(logs === undefined ? null : readLogTail(logs.qemu));
    return { cause: 'accelerator', detail: output.find((line) => /^(?:KVM|kvm|error)\b/u.test(line)) ?? internalError };
  }
  // The log spans boots. If it has not changed since QEMU wrote its pid file, it describes an earlier boot.
  return logs !== undefined && isNewer(logs.serial, sockets.lock) ? readConsoleHalt(logs.serial) : null;
}

/** This is not a halt: the guest's disks are mounted, and a user can continue the boot from the console. */
export function showsEmergencyMode(serialLog: string): boolean {
  const log = readLogTail(serialLog) ?? '';
  const start = log.lastIndexOf(emergencyLine);
  return start >= 0 && !recoveryLines.some((line) => log.includes(line, start));
}

/** Call before a launch, so that a guest that prints nothing does not inherit a halt or an emergency mode. */
export function closeHaltedLog(serialLog: string): Result<void> {
  return readConsoleHalt(serialLog) === null && !showsEmergencyMode(serialLog)
    ? ok(undefined)
    : appendPrivateLog(serialLog, `${restartLine}\n`);
}

function readConsoleHalt(serialLog: string): Halt | null {
  const log = (readLogTail(serialLog) ?? '').trimEnd();
  const lastLine = log.slice(log.lastIndexOf('\n') + 1);
  if (haltedLine.test(lastLine)) return { cause: 'guest', detail: null };
  const reason = panicLine.exec(lastLine)?.[1];
  return reason === undefined ? null : { cause: 'panic', detail: sanitizeGuestMessage(reason) };
}

function isNewer(file: string, other: string): boolean {
  try {
    return statSync(file).mtimeMs > statSync(other).mtimeMs;
  } catch {
    return false;
  }
}
