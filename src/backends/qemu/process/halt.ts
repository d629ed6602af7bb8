// Detects a guest that has halted although its QEMU process lives on.
import { finalPanicLine } from '../../../core/guest/boot-console.ts';
import { sanitizeGuestMessage } from '../../../core/guest/results.ts';
import type { Halt } from '../../../core/spec/vm.ts';
import type { VmTarget } from '../../../ports/backend.ts';
import { readLogTail } from '../../process/runtime-files.ts';
import { lastRunLines } from '../monitor/replies.ts';

/** The run state after the accelerator has given up on a guest. Only a reset leaves it. */
const internalError = 'internal-error';
/** Linux prints this line last, at the highest priority. */
const haltedLine = /reboot: (?:System halted|Power off not available: System halted instead)\.?$/u;

/** Returns null unless the VM's run state or the last line of its console shows that it has halted. */
export function findHalt({ logs }: Pick<VmTarget, 'logs'>, runState: string): Halt | null {
  if (runState === internalError) {
    // QEMU follows the message with a dump of the registers.
    const output = lastRunLines(logs === undefined ? null : readLogTail(logs.qemu));
    return { cause: 'accelerator', detail: output.find((line) => /^(?:KVM|kvm|error)\b/u.test(line)) ?? internalError };
  }
  // The log spans boots, but each launch adds a line, so the last line is of this one.
  return logs === undefined ? null : readConsoleHalt(logs.serial);
}

function readConsoleHalt(serialLog: string): Halt | null {
  const log = (readLogTail(serialLog) ?? '').trimEnd();
  const lastLine = log.slice(log.lastIndexOf('\n') + 1);
  if (haltedLine.test(lastLine)) return { cause: 'guest', detail: null };
  const reason = finalPanicLine.exec(lastLine)?.[1];
  return reason === undefined ? null : { cause: 'panic', detail: sanitizeGuestMessage(reason) };
}
