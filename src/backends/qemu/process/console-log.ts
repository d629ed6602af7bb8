// The log of a VM's serial console, to which QEMU appends across launches.
import { setTimeout as sleep } from 'node:timers/promises';
import { ok, type Result } from '../../../core/errors/result.ts';
import { relaunchLine } from '../../../core/guest/boot-console.ts';
import type { VmTarget } from '../../../ports/backend.ts';
import { appendPrivateLog, readLogTail } from '../../process/runtime-files.ts';

const pollMs = 1000;

/**
 * Call before a launch, so that a guest that prints nothing does not inherit the state of an earlier boot. An empty log
 * stays empty, because recovery takes any content as evidence that the guest has run.
 */
export function markRelaunch(serialLog: string): Result<void> {
  const log = readLogTail(serialLog) ?? '';
  if (log === '' || log.endsWith(`${relaunchLine}\n`)) return ok(undefined);
  return appendPrivateLog(serialLog, `${log.endsWith('\n') ? '' : '\n'}${relaunchLine}\n`);
}

export async function watchConsole(
  { logs }: Pick<VmTarget, 'logs'>,
  signal: AbortSignal,
  onLog: (log: string) => void,
): Promise<string> {
  for (;;) {
    const log = (logs === undefined ? null : readLogTail(logs.serial)) ?? '';
    if (signal.aborted) return log;
    onLog(log);
    await sleep(pollMs, undefined, { signal }).catch(() => undefined);
  }
}
