// Takes, restores and deletes internal qcow2 snapshots, and exports disks and snapshots to standalone files.
import { constants } from 'node:fs';
import { access, link, lstat, open, readdir, rename, rm, stat } from 'node:fs/promises';
import { dirname, join } from 'node:path';
import type { NodeName } from '../../../core/base/primitives.ts';
import { fail, failure, ok, type Result } from '../../../core/errors/result.ts';
import { unknownVmFailure } from '../../../core/recovery/evidence.ts';
import { describePathError } from '../../../core/spec/host-tools.ts';
import { syncPath } from '../../../host/files/fs.ts';
import type { ExportRequest, RestoredDisk, SnapshotRequest } from '../../../ports/backend.ts';
import { errorCodeOrText } from '../../process/runtime-files.ts';
import { type QemuHost, withoutBacking } from '../files.ts';
import { findTool } from '../host/capabilities.ts';
import { withMonitor } from '../monitor/monitor.ts';
import { observeVm } from '../process/observe.ts';
import { readSavedDisk } from './saved-disk.ts';
import { hasSnapshot } from './snapshot-table.ts';
import { growImage, inspectImage, queryLiveImage, runQemuImg } from './volumes.ts';

const qmpTimeoutMs = 60_000;
/** Applying or deleting a snapshot updates the refcount of every cluster. */
const toolTimeoutMs = 600_000;
/** Long enough to copy terabytes to a slow disk. */
const exportTimeoutMs = 24 * 60 * 60_000;
/** A running export writes continuously, so a temporary file this old belongs to one that was killed. */
const abandonedAfterMs = 10 * 60_000;

/** Takes a snapshot atomically. Fails with `snapshot_exists` if the name is in use. */
export async function takeSnapshot(disk: SnapshotRequest, host: QemuHost): Promise<Result<void>> {
  const exists = await hasSnapshot(disk.file, disk.snapshot);
  if (!exists.ok) return exists;
  // qemu-img would accept a duplicate name.
  if (exists.value) return fail(failure('snapshot_exists', { file: disk.file, snapshot: disk.snapshot }));
  return changeSnapshot(disk, 'blockdev-snapshot-internal-sync', '-c', host);
}

/** Deletes a snapshot if it exists. */
export async function deleteSnapshot(disk: SnapshotRequest, host: QemuHost): Promise<Result<void>> {
  const exists = await hasSnapshot(disk.file, disk.snapshot);
  if (!exists.ok) return exists;
  if (!exists.value) return ok(undefined);
  return changeSnapshot(disk, 'blockdev-snapshot-delete-internal-sync', '-d', host);
}

/** Like `deleteSnapshot`, for an image that no VM has open. */
export async function deleteOfflineSnapshot(
  disk: Omit<SnapshotRequest, 'target'>,
  host: QemuHost,
): Promise<Result<void>> {
  const exists = await hasSnapshot(disk.file, disk.snapshot);
  if (!exists.ok) return exists;
  return exists.value ? changeOffline(disk, '-d', host) : ok(undefined);
}

/** Reverts an offline image, then grows it because reverting also restores the old size. Safe to repeat. */
export async function restoreSnapshot(
  restore: { readonly file: string; readonly snapshot: string; readonly sizeBytes: number },
  host: QemuHost,
): Promise<Result<RestoredDisk>> {
  const applied = await applySnapshot(restore, host);
  if (!applied.ok) return applied;
  const reverted = await inspectImage(restore.file, host);
  if (!reverted.ok) return reverted;
  const grown = await growImage(restore, host);
  if (!grown.ok) return grown;
  return ok({ virtualSizeBytes: grown.value.virtualSizeBytes, snapshotBytes: reverted.value.virtualSizeBytes });
}

/** Reverts an offline image to the contents and size of a snapshot. */
export function applySnapshot(disk: Omit<SnapshotRequest, 'target'>, host: QemuHost): Promise<Result<void>> {
  return changeOffline(disk, '-a', host);
}

/** Uses the QMP `command` if the VM is running, and `qemu-img snapshot` with `flag` if it is stopped. */
async function changeSnapshot(
  disk: SnapshotRequest,
  command: string,
  flag: string,
  host: QemuHost,
): Promise<Result<void>> {
  const evidence = await observeVm(disk.target, host);
  switch (evidence.kind) {
    case 'running':
      return changeOnline(disk, command);
    case 'not_running':
      return changeOffline(disk, flag, host);
    case 'unknown':
      return fail(unknownVmFailure(disk.target.name as NodeName, evidence));
  }
}

function changeOnline({ target, file, snapshot }: SnapshotRequest, command: string): Promise<Result<void>> {
  return withMonitor(target, qmpTimeoutMs, async (monitor) => {
    const image = await queryLiveImage(monitor, file, command);
    if (!image.ok) return image;
    const reply = await monitor.run(command, { device: image.value.nodeName, name: snapshot });
    return reply.ok ? ok(undefined) : reply;
  });
}

/**
 * qemu-img takes the image lock, so it fails if a VM has the image open. The backing file is not needed, and is no longer
 * at its recorded path if the lab has moved.
 */
async function changeOffline(
  disk: Omit<SnapshotRequest, 'target'>,
  flag: string,
  host: QemuHost,
): Promise<Result<void>> {
  const args = ['snapshot', '-q', flag, disk.snapshot, withoutBacking(disk.file, 'qcow2')];
  const result = await runQemuImg(args, toolTimeoutMs, host);
  return result.ok ? ok(undefined) : result;
}

/** Converts a disk or snapshot into a temporary file, which gets the destination's name only when it is complete. */
export async function exportImage(request: ExportRequest, host: QemuHost): Promise<Result<void>> {
  const qemuImg = findTool('qemu-img', host);
  if (!qemuImg.ok) return qemuImg;
  const tempFile = tempFileFor(request.to, String(process.pid));
  const checked = await checkDestination(request.to);
  if (!checked.ok) return checked;
  await removeAbandoned(request.to);
  const created = await createPrivateFile(tempFile);
  if (!created.ok) return created;
  try {
    request.onBegin();
    const converted = await readSavedDisk(request, host, ({ input }) =>
      host.programs.run({
        executable: qemuImg.value,
        arguments: ['convert', '-O', request.format, ...input, tempFile],
        timeoutMs: exportTimeoutMs,
        signal: request.signal,
        killOnParentExit: true,
      }),
    );
    return converted.ok ? await publish(tempFile, request.to) : converted;
  } finally {
    await rm(tempFile, { force: true });
  }
}

/** Fails early, before a long copy. `publish` checks again that the destination does not exist. */
async function checkDestination(to: string): Promise<Result<void>> {
  const directory = dirname(to);
  const unusable = (problem: string) => fail(failure('path_unusable', { path: directory, problem }));
  try {
    if (!(await stat(directory)).isDirectory()) return unusable('is not a directory');
    await access(directory, constants.W_OK | constants.X_OK);
  } catch (error) {
    return unusable(describePathError(errorCodeOrText(error)));
  }
  const existing = await lstat(to).catch(() => null);
  return existing === null ? ok(undefined) : fail(failure('export_exists', { path: to }));
}

function tempFileFor(to: string, pid: string): string {
  return `${to}.${pid}.paddock-part`;
}

/** Deletes the temporary files of killed exports to the same destination. Each can be as large as the disk. */
async function removeAbandoned(to: string): Promise<void> {
  const names = await readdir(dirname(to)).catch(() => []);
  for (const name of names) {
    const pid = /\.(\d+)\.paddock-part$/u.exec(name)?.[1];
    const tempFile = join(dirname(to), name);
    if (pid === undefined || tempFile !== tempFileFor(to, pid) || isAlive(Number(pid))) continue;
    const { mtimeMs } = await lstat(tempFile).catch(() => ({ mtimeMs: Infinity }));
    if (Date.now() - mtimeMs > abandonedAfterMs) await rm(tempFile, { force: true });
  }
}

function isAlive(pid: number): boolean {
  try {
    process.kill(pid, 0);
    return true;
  } catch (error) {
    return errorCodeOrText(error) !== 'ESRCH';
  }
}

/** qemu-img keeps the mode of an existing output file. */
async function createPrivateFile(path: string): Promise<Result<void>> {
  try {
    await (await open(path, 'wx', 0o600)).close();
    return ok(undefined);
  } catch (error) {
    return fileError(error, path);
  }
}

/** Durably gives the finished file its final name, without overwriting another file. */
async function publish(tempFile: string, to: string): Promise<Result<void>> {
  try {
    await syncPath(tempFile);
    await link(tempFile, to).catch(async (error: unknown) => {
      // Without hard links, reserve the name with an empty file and rename over it.
      if (!['EPERM', 'ENOTSUP', 'EOPNOTSUPP', 'ENOSYS'].includes(errorCodeOrText(error))) throw error;
      await (await open(to, 'wx', 0o600)).close();
      await rename(tempFile, to);
    });
    await syncPath(dirname(to));
    return ok(undefined);
  } catch (error) {
    return fileError(error, to);
  }
}

function fileError(error: unknown, path: string): Result<void> {
  const code = errorCodeOrText(error);
  if (code === 'EEXIST') return fail(failure('export_exists', { path }));
  return fail(failure('file_error', { path, doing: 'create', code }));
}
