// A session on a VM's command monitor, with queries of its run state and of its outgoing migration.
import { setTimeout as sleep } from 'node:timers/promises';
import * as z from 'zod';
import { fail, failure, ok, type Result } from '../../../core/errors/result.ts';
import type { VmTarget } from '../../../ports/backend.ts';
import { identify, openQmp, type QmpClient, runQmpCommand, toFailure } from './qmp.ts';
import { readStatus } from './replies.ts';

const migrationEndTimeoutMs = 30_000;
const pollMs = 10;

/** A verified connection to a VM's command monitor. */
export interface Monitor {
  readonly node: string;
  readonly client: QmpClient;
  run(command: string, args?: object): Promise<Result<unknown>>;
}

/** Connects to a monitor, verifies that it belongs to `target`, runs `use` and disconnects. */
export async function withMonitor<T>(
  target: VmTarget,
  timeoutMs: number,
  use: (monitor: Monitor) => Promise<Result<T>>,
  socket = target.sockets.monitor,
): Promise<Result<T>> {
  const node = target.name;
  const opened = await openQmp(socket, timeoutMs);
  if (!opened.ok) return toFailure(node, 'hello', opened.error);
  const client = opened.value;
  try {
    const { qmp, detail } = await identify(client, target, timeoutMs);
    if (qmp === 'silent') return fail(failure('vm_unreachable', { node, detail }));
    if (qmp !== 'ours') return fail(failure('identity_mismatch', { node, detail }));
    const run: Monitor['run'] = (command, args) => runQmpCommand(client, command, { node, timeoutMs, arguments: args });
    return await use({ node, client, run });
  } finally {
    client.close();
  }
}

export function refused({ node }: Monitor, command: string, detail: string): Result<never> {
  return fail(failure('vm_refused', { node, command, detail }));
}

export async function query<T>(
  monitor: Monitor,
  schema: z.ZodType<T>,
  command: string,
  args?: object,
): Promise<Result<T>> {
  const reply = await monitor.run(command, args);
  if (!reply.ok) return reply;
  const parsed = schema.safeParse(reply.value);
  return parsed.success ? ok(parsed.data) : refused(monitor, command, 'malformed QMP reply');
}

export async function queryRunState(monitor: Monitor): Promise<Result<string>> {
  const reply = await monitor.run('query-status');
  return reply.ok ? ok(readStatus(reply.value)?.status ?? 'in an unknown state') : reply;
}

/** Ends a migration that a failed or killed command left behind. A problem surfaces in the caller's next command. */
export async function cancelMigration(monitor: Monitor): Promise<void> {
  if ((await monitor.run('migrate_cancel')).ok) await waitForMigration(monitor);
}

const finishedMigrationReply = z.object({
  status: z.enum(['none', 'completed', 'failed', 'cancelled']).optional(),
  'error-desc': z.string().optional(),
});

/** Waits until no migration is in progress. QEMU changes the run state shortly after the migration's status. */
export async function waitForMigration(monitor: Monitor): Promise<Result<z.infer<typeof finishedMigrationReply>>> {
  const deadline = performance.now() + migrationEndTimeoutMs;
  while (performance.now() < deadline) {
    const reply = await monitor.run('query-migrate');
    if (!reply.ok) return reply;
    const state = await queryRunState(monitor);
    if (!state.ok) return state;
    const ended = finishedMigrationReply.safeParse(reply.value);
    if (ended.success && state.value !== 'finish-migrate') return ok(ended.data);
    await sleep(pollMs);
  }
  return refused(monitor, 'migrate', 'the migration did not end');
}
