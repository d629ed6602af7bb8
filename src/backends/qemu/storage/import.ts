// Replaces the contents of a disk with those of another image.
import { constants } from 'node:fs';
import { copyFile, rename, rm } from 'node:fs/promises';
import { dirname } from 'node:path';
import { fail, failure, ok, type Result } from '../../../core/errors/result.ts';
import type { ImageInfo } from '../../../core/image/facts.ts';
import { type LockCheck, runIfLockHeld } from '../../../core/state/permits.ts';
import { syncPath } from '../../../host/files/fs.ts';
import type { DiskImport } from '../../../ports/backend.ts';
import { errorCodeOrText } from '../../process/runtime-files.ts';
import { type QemuHost, withoutBacking } from '../files.ts';
import { findTool } from '../host/capabilities.ts';
import { createPrivateFile, inspectImage, noCopyOnWrite, runQemuImg } from './volumes.ts';

const createTimeoutMs = 30_000;

/** Writes `<file>.new`, then renames it over the disk. A crash leaves that file, which the next attempt deletes. */
export async function importImage(request: DiskImport, lock: LockCheck, host: QemuHost): Promise<Result<void>> {
  const { file } = request;
  const disk = await inspectImage(file, host);
  if (!disk.ok) return disk;
  const tempFile = `${file}.new`;
  const created = await runIfLockHeld(lock, () => createPrivateFile(tempFile));
  if (!created.ok) return created;
  const target = { tempFile, disk: disk.value };
  const prepared = await prepareTarget(file, target, host);
  const written = prepared.ok ? await overwrite(request, target, host) : prepared;
  // If the lock was lost, leave the temporary file alone: the new owner uses the same name.
  return runIfLockHeld(lock, async () => {
    const result = written.ok ? await replaceFile(tempFile, file) : written;
    await rm(tempFile, { force: true });
    return result;
  });
}

interface Target {
  readonly tempFile: string;
  readonly disk: ImageInfo;
}

/** Gives the temporary file the disk's size, backing file and snapshots. Only a copy can carry snapshots. */
async function prepareTarget(file: string, { tempFile, disk }: Target, host: QemuHost): Promise<Result<unknown>> {
  if (disk.snapshots.length === 0) {
    const backing = disk.backingFile === null ? [] : ['-u', '-b', disk.backingFile, '-F', 'qcow2'];
    const args = ['create', '-q', '-f', 'qcow2', ...noCopyOnWrite, ...backing, tempFile, String(disk.virtualSizeBytes)];
    return runQemuImg(args, createTimeoutMs, host);
  }
  // Only an empty file can take the disk's attribute, without which btrfs would refuse the reflink.
  const marked = await runQemuImg(
    ['create', '-q', '-f', 'raw', ...noCopyOnWrite, tempFile, '0'],
    createTimeoutMs,
    host,
  );
  if (!marked.ok) return marked;
  try {
    await copyFile(file, tempFile, constants.COPYFILE_FICLONE);
    return ok(undefined);
  } catch (error) {
    return fail(failure('file_error', { path: tempFile, doing: 'write', code: errorCodeOrText(error) }));
  }
}

/** Writes every byte of the target, so nothing of the previous contents or of the backing file shows through. */
async function overwrite(request: DiskImport, { tempFile, disk }: Target, host: QemuHost): Promise<Result<unknown>> {
  const { source, timeoutMs, signal } = request;
  const qemuImg = findTool('qemu-img', host);
  if (!qemuImg.ok) return qemuImg;
  const paddingBytes = disk.virtualSizeBytes - source.sizeBytes;
  const zeros = `json:${JSON.stringify({ driver: 'null-co', size: paddingBytes, 'read-zeroes': true })}`;
  // qemu-img concatenates its inputs.
  const inputs = [withoutBacking(source.file, source.format), ...(paddingBytes > 0 ? [zeros] : [])];
  return host.programs.run({
    executable: qemuImg.value,
    arguments: ['convert', '-n', '-O', 'qcow2', ...inputs, withoutBacking(tempFile, 'qcow2')],
    timeoutMs,
    signal,
    killOnParentExit: true,
  });
}

async function replaceFile(tempFile: string, file: string): Promise<Result<void>> {
  try {
    await syncPath(tempFile);
    await rename(tempFile, file);
    await syncPath(dirname(file));
    return ok(undefined);
  } catch (error) {
    return fail(failure('file_error', { path: file, doing: 'replace', code: errorCodeOrText(error) }));
  }
}
