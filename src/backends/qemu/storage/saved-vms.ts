// Saves a VM as internal snapshots of its images plus a memory file, and restores it.
// Memory moves as a migration through a Unix socket. Unlike `snapshot-save`, a migration keeps the monitors responsive,
// ends when Paddock dies, and leaves nothing in the disks when it fails.
import { once } from 'node:events';
import { createWriteStream } from 'node:fs';
import { lstat, open, readFile, rename, rm, stat, writeFile } from 'node:fs/promises';
import { createServer, type Socket } from 'node:net';
import { dirname } from 'node:path';
import { pipeline } from 'node:stream/promises';
import { setTimeout as sleep } from 'node:timers/promises';
import { promisify } from 'node:util';
import * as z from 'zod';
import { fail, failure, ok, type Result } from '../../../core/errors/result.ts';
import type { Evidence } from '../../../core/recovery/evidence.ts';
import { awaitingMemory } from '../../../core/spec/vm.ts';
import { labPaths } from '../../../core/state/paths.ts';
import { runIfLockHeld } from '../../../core/state/permits.ts';
import type { SavedMemory, SavedVm, VmHardware } from '../../../core/state/saved-vm.ts';
import { syncPath } from '../../../host/files/fs.ts';
import {
  type LoadRequest,
  type SavedFiles,
  type SavedVmCondition,
  type SavedVms,
  type SaveRequest,
  type VmTarget,
  type Together,
  immediately,
} from '../../../ports/backend.ts';
import { errorCodeOrText, readLogTail } from '../../process/runtime-files.ts';
import type { QemuHost } from '../files.ts';
import { emulatedIrqchipAccelerator } from '../host/features.ts';
import { plugCpus, queryMemory, resumeVm } from '../monitor/control.ts';
import {
  cancelMigration,
  type Monitor,
  query,
  queryRunState,
  refused,
  waitForMigration,
  withMonitor,
} from '../monitor/monitor.ts';
import { connectSocket, hasReleasedDisks } from '../monitor/qmp.ts';
import { parseLoadError } from '../monitor/replies.ts';
import { observeVm } from '../process/observe.ts';
import { acceleratorOf } from '../process/process-table.ts';
import { stopVm } from '../process/stop.ts';
import { freezeVm } from './layers.ts';
import { compareWithSnapshot } from './snapshot-table.ts';
import { applySnapshot, deleteOfflineSnapshot, deleteSnapshot, takeSnapshot } from './snapshots.ts';
import { detectFormat } from './volumes.ts';

/** Pausing a VM flushes its disks. */
const qmpTimeoutMs = 120_000;

export function savedVmMethods(host: QemuHost): SavedVms<VmTarget> {
  return {
    memoryBlockers: (target) => withMonitor(target, qmpTimeoutMs, queryBlockers),
    pause: (permit, target, together) => runIfLockHeld(permit, () => pauseVm(target, together)),
    saveVm: (permit, target, request) => runIfLockHeld(permit, () => saveVm(target, request, host)),
    terminate: ({ stillOwned }, target) => stopVm(target, { stillOwned, force: true }, host),
    inspectSavedVm,
    revertDisks: (permit, files) => runIfLockHeld(permit, () => revertDisks(files, host)),
    loadMemory: (permit, target, request) => runIfLockHeld(permit, () => loadMemory(target, request)),
    freezeVm: (permit, request) => runIfLockHeld(permit, () => freezeVm(request, permit, host)),
    deleteSavedVm: (permit, target, files) => runIfLockHeld(permit, () => deleteSavedVm(target, files, host)),
  };
}

async function pauseVm(target: VmTarget, together: Together = immediately): Promise<Result<void>> {
  const reclaimed = await reclaimDisks(target);
  if (!reclaimed.ok) return reclaimed;
  const paused = await withMonitor(target, qmpTimeoutMs, (monitor) => together(() => monitor.run('stop')));
  return paused.ok ? ok(undefined) : paused;
}

/** A migration makes QEMU release its disks, and only resuming the VM takes them back. */
async function reclaimDisks(target: VmTarget): Promise<Result<void>> {
  const released = await withMonitor(target, qmpTimeoutMs, async (monitor) => {
    await cancelMigration(monitor);
    return ok(await hasReleasedDisks(monitor.client, qmpTimeoutMs));
  });
  if (!released.ok) return released;
  return released.value ? resumeVm(target) : ok(undefined);
}

/** The disks come first, because QEMU releases them once the memory is saved. */
async function saveVm(target: VmTarget, request: SaveRequest, host: QemuHost): Promise<Result<SavedVm>> {
  const { tag, directory } = request;
  const evidence = await observeVm(target, host);
  const isLaunched = evidence.kind !== 'not_running';
  const paused = isLaunched ? await pauseVm(target) : ok(undefined);
  const cleared = paused.ok ? await deleteSavedVm(target, request, host) : paused;
  if (!cleared.ok) return cleared;
  const { images, rawVars } = await classifyFiles(request);
  for (const file of images) {
    const taken = await takeSnapshot({ target, file, snapshot: tag }, host);
    if (!taken.ok) return taken;
  }
  const copied = rawVars === null ? ok(undefined) : await copyDurably(rawVars, labPaths.savedVars(directory, tag));
  if (!copied.ok) return copied;
  if (!isLaunched || request.contents === 'disks') return ok({ tag, memory: null });
  const memory = await withMonitor(target, qmpTimeoutMs, (monitor) => saveMemory(monitor, target, request));
  if (!memory.ok) return memory;
  const hardware = { ...memory.value.hardware, ...readCpuOptions(evidence, host) };
  return ok({ tag, memory: { ...memory.value, hardware } });
}

/** QMP cannot report the options of the accelerator or the CPU model, so this reads the command line. */
function readCpuOptions(evidence: Evidence, { processes }: QemuHost): Pick<VmHardware, 'emulatedIrqchip' | 'cpu'> {
  const vm = evidence.kind === 'running' && evidence.pid !== null ? processes.inspect(evidence.pid) : null;
  if (vm?.kind !== 'present') return {};
  const accelerator = acceleratorOf(vm.argv);
  const model = vm.argv.find((_, index) => vm.argv[index - 1] === '-cpu');
  return {
    ...(vm.argv.includes(emulatedIrqchipAccelerator) && { emulatedIrqchip: true }),
    ...(accelerator !== null && model !== undefined && { cpu: { accelerator, model } }),
  };
}

const versionReply = z.object({ qemu: z.object({ major: z.number(), minor: z.number(), micro: z.number() }) });
const smpReply = z.object({ cpus: z.number(), maxcpus: z.number() });
const devicesReply = z.array(z.object({ name: z.string() }));

async function saveMemory(monitor: Monitor, target: VmTarget, request: SaveRequest): Promise<Result<SavedMemory>> {
  const hardware = await queryHardware(monitor);
  if (!hardware.ok) return hardware;
  const version = await query(monitor, versionReply, 'query-version');
  if (!version.ok) return version;
  const file = labPaths.savedMemory(request.directory, request.tag);
  const written = await writeMemory(monitor, target, { ...request, file });
  if (!written.ok) return written;
  const { major, minor, micro } = version.value.qemu;
  return ok({ hardware: hardware.value, qemuVersion: [major, minor, micro].join('.'), sizeBytes: written.value });
}

/** Asks the VM itself, because another version of Paddock may have launched it. */
async function queryHardware(monitor: Monitor): Promise<Result<VmHardware>> {
  const smp = await query(monitor, smpReply, 'qom-get', { path: '/machine', property: 'smp' });
  if (!smp.ok) return smp;
  const cpus = await query(monitor, z.array(z.unknown()), 'query-cpus-fast');
  if (!cpus.ok) return cpus;
  const devices = await query(monitor, devicesReply, 'qom-list', { path: '/machine/peripheral' });
  if (!devices.ok) return devices;
  const memory = await queryMemory(monitor);
  if (!memory.ok) return memory;
  const { memoryBytes, device } = memory.value;
  const hasDevice = (id: string): boolean => devices.value.some(({ name }) => name === id);
  return ok({
    bootCpus: smp.value.cpus,
    cpus: cpus.value.length,
    maxCpus: smp.value.maxcpus,
    bootMemoryBytes: memoryBytes - (device?.sizeBytes ?? 0),
    memoryBytes,
    hotplugMemoryBytes: device?.maxBytes ?? 0,
    balloon: hasDevice('balloon'),
    ...(hasDevice('ports') && !hasDevice('balloon') && { multifunctionRng: true }),
  });
}

async function inspectSavedVm(files: SavedFiles, memory: SavedMemory | null): Promise<Result<SavedVmCondition>> {
  const { tag, directory } = files;
  const { images, rawVars } = await classifyFiles(files);
  const found: Record<'missing' | 'changed' | 'unchanged', string[]> = { missing: [], changed: [], unchanged: [] };
  for (const file of images) {
    const compared = (await fileSize(file)) === null ? ok('missing' as const) : await compareWithSnapshot(file, tag);
    if (!compared.ok) return compared;
    found[compared.value].push(file);
  }
  const varsCopy = labPaths.savedVars(directory, tag);
  if (rawVars !== null && (await fileSize(varsCopy)) === null) found.missing.push(varsCopy);
  const memoryFile = labPaths.savedMemory(directory, tag);
  if (memory !== null && (await fileSize(memoryFile)) !== memory.sizeBytes) found.missing.push(memoryFile);
  return ok({ missing: found.missing, changed: found.changed });
}

async function revertDisks(files: SavedFiles, host: QemuHost): Promise<Result<void>> {
  const { images, rawVars } = await classifyFiles(files);
  for (const file of images) {
    const applied = await applySnapshot({ file, snapshot: files.tag }, host);
    if (!applied.ok) return applied;
  }
  return rawVars === null ? ok(undefined) : copyDurably(labPaths.savedVars(files.directory, files.tag), rawVars);
}

/** Hot-plugged CPUs must exist before the load. virtio-mem restores its own size. */
async function loadMemory(target: VmTarget, request: LoadRequest): Promise<Result<void>> {
  const { hardware, qemuVersion } = request.memory;
  const plugged = hardware.cpus > hardware.bootCpus ? await plugCpus(target, hardware.cpus) : ok(undefined);
  if (!plugged.ok) return plugged;
  const file = labPaths.savedMemory(request.directory, request.tag);
  const loaded = await withMonitor(target, qmpTimeoutMs, (monitor) => migrateIn(monitor, target, file));
  if (loaded.ok) return loaded;
  const cause = parseLoadError(readLogTail(request.logFile));
  const problem = `QEMU ${qemuVersion} saved it, and the installed QEMU failed to load it (${cause ?? 'no message'})`;
  return fail(failure('saved_memory_unusable', { node: target.name, problem }));
}

/** Deletes the memory file first, because deleting a snapshot needs free space. */
async function deleteSavedVm(target: VmTarget, files: SavedFiles, host: QemuHost): Promise<Result<void>> {
  const { tag, directory, detachedDisks = [] } = files;
  const layers = [...files.disks, ...detachedDisks, files.firmwareVars].map((_file, index) =>
    labPaths.savedLayer(directory, tag, index),
  );
  const saved = [labPaths.savedMemory(directory, tag), labPaths.savedVars(directory, tag)];
  for (const path of [...saved, ...layers.flatMap((layer) => [layer, `${layer}.new`])]) {
    const code = await rm(path, { force: true }).then(() => null, errorCodeOrText);
    if (code !== null) return fail(failure('file_error', { path, doing: 'delete', code }));
  }
  const evidence = await observeVm(target, host);
  const reclaimed = evidence.kind === 'running' && evidence.paused ? await reclaimDisks(target) : ok(undefined);
  if (!reclaimed.ok) return reclaimed;
  for (const file of (await classifyFiles(files)).images) {
    if ((await fileSize(file)) === null) continue;
    const deleted = await deleteSnapshot({ target, file, snapshot: tag }, host);
    if (!deleted.ok) return deleted;
  }
  for (const file of detachedDisks) {
    if ((await fileSize(file)) === null) continue;
    const deleted = await deleteOfflineSnapshot({ file, snapshot: tag }, host);
    if (!deleted.ok) return deleted;
  }
  return ok(undefined);
}

interface ClassifiedFiles {
  readonly images: readonly string[];
  /** A raw UEFI variable store cannot hold snapshots, so it is copied. */
  readonly rawVars: string | null;
}

async function classifyFiles({ disks, firmwareVars }: SavedFiles): Promise<ClassifiedFiles> {
  if (firmwareVars === null) return { images: disks, rawVars: null };
  const format = await detectFormat(firmwareVars);
  return format.ok && format.value === 'raw'
    ? { images: disks, rawVars: firmwareVars }
    : { images: [...disks, firmwareVars], rawVars: null };
}

async function copyDurably(from: string, to: string): Promise<Result<void>> {
  const tempFile = `${to}.new`;
  try {
    await rm(tempFile, { force: true });
    await writeFile(tempFile, await readFile(from), { flag: 'wx', mode: 0o600, flush: true });
    await rename(tempFile, to);
    await syncPath(dirname(to));
    return ok(undefined);
  } catch (error) {
    await rm(tempFile, { force: true });
    return fail(failure('file_error', { path: to, doing: 'write', code: errorCodeOrText(error) }));
  }
}

/** Null unless the path is a regular file. */
async function fileSize(path: string): Promise<number | null> {
  const stats = await lstat(path).catch(() => null);
  return stats?.isFile() === true ? stats.size : null;
}

/** A transfer fails after this long without progress. */
const idleTimeoutMs = 120_000;
const pollMs = 10;
const bufferBytes = 4 * 2 ** 20;
const sendBufferBytes = 2 ** 20;
/** QEMU's default is 128 MiB/s. */
const unlimitedBytesPerSecond = 2 ** 40;

type Transfer = Pick<SaveRequest, 'onProgress' | 'signal'> & { readonly file: string };

/** Writes a new, durable memory file and returns its size. Deletes the file after a failure. */
async function writeMemory(monitor: Monitor, target: VmTarget, transfer: Transfer): Promise<Result<number>> {
  const { file, signal } = transfer;
  const written = await migrateOut(monitor, migrationSocket(target), transfer).catch((error: unknown) =>
    fail(
      signal.aborted
        ? failure('interrupted', { command: 'the save' })
        : failure('file_error', { path: file, doing: 'write', code: errorCodeOrText(error) }),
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
async function migrateIn(monitor: Monitor, target: VmTarget, file: string): Promise<Result<void>> {
  const command = 'migrate-incoming';
  const path = migrationSocket(target);
  const listening = await monitor.run(command, { uri: `unix:${path}` });
  if (!listening.ok) return listening;
  const socket = await connectSocket(path, idleTimeoutMs);
  await rm(path, { force: true });
  if (!socket.ok) return refused(monitor, command, socket.error.detail);
  // QEMU disconnects after a success and after a failure, so only its run state tells them apart.
  await sendFile(file, withIdleTimeout(socket.value)).catch(() => undefined);
  socket.value.destroy();
  const deadline = performance.now() + idleTimeoutMs;
  while (performance.now() < deadline) {
    const state = await queryRunState(monitor);
    if (!state.ok) return state;
    if (state.value !== awaitingMemory) return ok(undefined);
    await sleep(pollMs);
  }
  return refused(monitor, command, "the VM's memory was not completely loaded");
}

/** Reuses one buffer, because collecting the buffers of a stream takes CPU time from the VMs that are loading. */
async function sendFile(file: string, socket: Socket): Promise<void> {
  // The failed write reports the error.
  socket.on('error', () => undefined);
  const write = promisify<Buffer>(socket.write.bind(socket));
  const buffer = Buffer.allocUnsafe(sendBufferBytes);
  const handle = await open(file);
  try {
    for (;;) {
      const { bytesRead } = await handle.read(buffer);
      if (bytesRead === 0) return;
      await write(buffer.subarray(0, bytesRead));
    }
  } finally {
    await handle.close();
  }
}

const blockersReply = z.object({ 'blocked-reasons': z.array(z.string()) });

/** The devices and accelerator features that QEMU cannot save. */
async function queryBlockers(monitor: Monitor): Promise<Result<readonly string[]>> {
  const reply = await monitor.run('query-migrate');
  if (!reply.ok) return reply;
  const reasons = blockersReply.safeParse(reply.value).data?.['blocked-reasons'] ?? [];
  const others = reasons.filter((reason) => !reason.includes('VirtFS export path'));
  if (others.length === reasons.length) return ok(reasons);
  const state = await queryRunState(monitor);
  if (!state.ok) return state;
  return ok(state.value === 'running' ? others : [...others, 'it is paused, so it cannot unmount its 9p shares']);
}

function withIdleTimeout(socket: Socket): Socket {
  return socket.setTimeout(idleTimeoutMs, () => socket.destroy(new Error('the transfer stalled')));
}

/** No longer than the VM's other socket paths, whose length preflight has checked. */
function migrationSocket({ sockets }: VmTarget): string {
  return `${sockets.monitor}.m`;
}
