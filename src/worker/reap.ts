// Purges a temporary lab whose owner has exited without disposing of it.
import { existsSync } from 'node:fs';
import { rm } from 'node:fs/promises';
import { setTimeout as sleep } from 'node:timers/promises';
import type { ReapRequest } from '../operations/worker-protocol.ts';
import { runCall } from './run-call.ts';

const pollMs = 200;
/** A server may be unreachable for a moment. After the last attempt, the lab directory remains for `paddock purge`. */
const attemptDelaysMs = [0, 1000, 5000, 30_000];

export async function reapLab(requestJson: string, signal: AbortSignal): Promise<void> {
  const { ownerPid, ...location } = JSON.parse(requestJson) as ReapRequest;
  // The end of a worker thread also closes the pipe. This process gets a new parent only when the whole owner is gone.
  while (process.ppid === ownerPid) {
    if (signal.aborted || !existsSync(location.home)) return;
    await sleep(pollMs);
  }
  const call = {
    operation: 'purge',
    request: { yes: true, force: true, ignoreManifest: true, ignoresProtection: true },
  } as const;
  for (const delayMs of attemptDelaysMs) {
    await sleep(delayMs);
    if (signal.aborted || !existsSync(location.home)) return;
    const reply = await runCall({ ...location, lab: null, call }, { signal, notify: () => Promise.resolve() });
    if (reply.kind === 'result') return rm(location.home, { recursive: true, force: true });
  }
}
