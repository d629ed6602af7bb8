// Moves the memory of a paused VM to and from a file, as a migration through a Unix socket. Unlike `snapshot-save`, a
// migration keeps the monitors responsive, ends when Paddock dies, and leaves nothing in the disks when it fails.
import { once } from 'node:events';
import { createReadStream, createWriteStream } from 'node:fs';
import { rm, stat } from 'node:fs/promises';
import { createServer, type Socket } from 'node:net';
import { dirname } from 'node:path';
import { pipeline } from 'node:stream/promises';
import { setTimeout as sleep } from 'node:timers/promises';
import * as z from 'zod';
import { fail, failure, ok, type Result } from '../../core/errors/result.ts';
import { awaitingMemory } from '../../core/spec/vm.ts';
import type { VmTarget } from '../../ports/backend.ts';
import type { SaveRequest } from '../../ports/saved-vms.ts';
import { errorCode, syncPath } from './files.ts';
import { cancelMigration, type Monitor, queryRunState, refused, waitForMigration } from './monitor.ts';
import { connectSocket } from './qmp.ts';

/** A transfer fails after this long without progress. */
const idleTimeoutMs = 120_000;
const pollMs = 10;
const bufferBytes = 4 * 2 ** 20;
/** QEMU's default is 128 MiB/s. */
const unlimitedBytesPerSecond = 2 ** 40;

type Transfer = Pick<SaveRequest, 'onProgress' | 'signal'> & { readonly file: string };

/** Writes a new, durable memory file and returns its size. Deletes the file after a failure. */
export async function writeMemory(monitor: Monitor, target: VmTarget, transfer: Transfer): Promise<Result<number>> {
  const { file, signal } = transfer;
  const written = await migrateOut(monitor, migrationSocket(target), transfer).catch((error: unknown) =>
    fail(
      signal.aborted
        ? failure('interrupted', { command: 'the save' })
        : failure('file_error', { path: file, doing: 'write', code: errorCode(error) }),
    ),
  );
  if (written.ok) return written;
  await rm(file, { force: true });
  await cancelMigration(monitor);
  return written;
}

async function migrateOut(monitor: Monitor, path: string, transfer: Transfer): Promise<Result<number>> {
  const { file, onProgress, signal } = transfer;
  const tuned = await monitor.run('migrate-set-parameters', { 'max-bandwidth': unlimitedBytesPerSecond });
  if (!tuned.ok) return tuned;
  const accepted = await acceptMigration(monitor, path);
  if (!accepted.ok) return accepted;
  const source = withIdleTimeout(accepted.value);
  const output = createWriteStream(file, { flags: 'wx', mode: 0o600, highWaterMark: bufferBytes });
  const copied = pipeline(source, output, { signal });
  source.on('data', () => {
    onProgress(source.bytesRead);
  });
  await copied;
  const ended = await waitForMigration(monitor);
  if (!ended.ok) return ended;
  if (ended.value.status !== 'completed')
    return refused(monitor, 'migrate', ended.value['error-desc'] ?? "the VM's memory was not completely saved");
  await syncPath(file);
  await syncPath(dirname(file));
  return ok((await stat(file)).size);
}

/** Starts a migration and returns QEMU's connection. */
async function acceptMigration(monitor: Monitor, path: string): Promise<Result<Socket>> {
  await rm(path, { force: true });
  const server = createServer();
  try {
    await once(server.listen(path), 'listening');
    const connection = new Promise<Socket>((resolve) => server.once('connection', resolve));
    const started = await monitor.run('migrate', { uri: `unix:${path}` });
    if (!started.ok) return started;
    const socket = await Promise.race([connection, sleep(idleTimeoutMs, null, { ref: false })]);
    return socket === null ? refused(monitor, 'migrate', 'QEMU did not connect') : ok(socket);
  } finally {
    server.close();
  }
}

/** Sends a memory file to a VM that was launched with `-incoming defer`. QEMU exits if it cannot load the file. */
export async function readMemory(monitor: Monitor, target: VmTarget, file: string): Promise<Result<void>> {
  const command = 'migrate-incoming';
  const path = migrationSocket(target);
  const listening = await monitor.run(command, { uri: `unix:${path}` });
  if (!listening.ok) return listening;
  const socket = await connectSocket(path, idleTimeoutMs);
  await rm(path, { force: true });
  if (!socket.ok) return refused(monitor, command, socket.error.detail);
  // QEMU disconnects after a success and after a failure, so only its run state tells them apart.
  await pipeline(createReadStream(file, { highWaterMark: bufferBytes }), withIdleTimeout(socket.value)).catch(
    () => undefined,
  );
  socket.value.destroy();
  const deadline = performance.now() + idleTimeoutMs;
  while (performance.now() < deadline) {
    const state = await queryRunState(monitor);
    if (!state.ok) return state;
    if (state.value !== awaitingMemory) return ok(undefined);
    await sleep(pollMs);
  }
  return refused(monitor, command, "the VM's memory was not completely saved");
}

const blockersReply = z.object({ 'blocked-reasons': z.array(z.string()) });

/** The devices and accelerator features that QEMU cannot save. */
export async function queryBlockers(monitor: Monitor): Promise<Result<readonly string[]>> {
  const reply = await monitor.run('query-migrate');
  return reply.ok ? ok(blockersReply.safeParse(reply.value).data?.['blocked-reasons'] ?? []) : reply;
}

function withIdleTimeout(socket: Socket): Socket {
  return socket.setTimeout(idleTimeoutMs, () => socket.destroy(new Error('the transfer stalled')));
}

/** No longer than the VM's other socket paths, whose length preflight has checked. */
function migrationSocket({ sockets }: VmTarget): string {
  return `${sockets.monitor}.m`;
}
