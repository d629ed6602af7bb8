// Starts the process that purges a temporary lab after its owner has died. No handler in the owner could cover SIGKILL.
import { spawn } from 'node:child_process';
import { once } from 'node:events';
import type { Writable } from 'node:stream';
import type { ReapRequest } from '../operations/worker-protocol.ts';
import { workerPath } from './worker-process.ts';

export interface Reaper {
  /** The purge waits until every process that holds this pipe has exited. */
  readonly pipe: Writable;
  dismiss(): void;
}

/** A shell does the waiting, because it needs almost no memory. It becomes a worker if its input ends without a line. */
const script = 'trap "" HUP INT TERM; read -r line || exec "$@"';

export async function startReaper(lab: Omit<ReapRequest, 'ownerPid'>, env: NodeJS.ProcessEnv): Promise<Reaper> {
  const request: ReapRequest = { ...lab, ownerPid: process.pid };
  const worker = [process.execPath, workerPath, JSON.stringify(request)];
  const child = spawn('/bin/sh', ['-c', script, 'paddock-reaper', ...worker], {
    cwd: '/',
    env,
    stdio: ['pipe', 'ignore', 'ignore'],
    // It must survive a signal to the owner's process group.
    detached: true,
  });
  await once(child, 'spawn');
  child.unref();
  const pipe = child.stdin.on('error', () => undefined);
  return { pipe, dismiss: () => void pipe.end('\n') };
}
