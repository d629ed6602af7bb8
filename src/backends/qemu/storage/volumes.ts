// Creates, grows and inspects disk images. Inspection never takes the image lock, so it is safe while a VM runs.
import { constants } from 'node:fs';
import { type FileHandle, link, open, rm } from 'node:fs/promises';
import { dirname, resolve } from 'node:path';
import type { NodeName } from '../../../core/base/primitives.ts';
import { fail, failure, ok, type Result } from '../../../core/errors/result.ts';
import { type ImageInfo, isSameBase } from '../../../core/image/facts.ts';
import { unknownVmFailure } from '../../../core/recovery/evidence.ts';
import { type LockCheck, runIfLockHeld } from '../../../core/state/permits.ts';
import { syncPath } from '../../../host/files/fs.ts';
import type { DiskSize, VmTarget } from '../../../ports/backend.ts';
import { errorCodeOrText } from '../../process/runtime-files.ts';
import { lockedImage, type QemuHost } from '../files.ts';
import { findTool } from '../host/capabilities.ts';
import { type Monitor, refused, withMonitor } from '../monitor/monitor.ts';
import { hasReleasedDisks, runQmpCommand } from '../monitor/qmp.ts';
import { type LiveImage, readLiveImage } from '../monitor/replies.ts';
import { observeVm } from '../process/observe.ts';
import {
  fileSystemBySignature,
  firstDataOffset,
  locateL1Table,
  type L1Table,
  isBlankTable,
  lastClusterOffset,
  qcow2HeaderBytes,
  parseImageInfo,
  l2TableOffsets,
  signatureBytes,
} from './qcow2.ts';

const createTimeoutMs = 30_000;
const resizeTimeoutMs = 60_000;
const inspectTimeoutMs = 20_000;
const qmpTimeoutMs = 20_000;
const qcow2Magic = 'QFI\u00fb';
/** Bounds the truncation check to tens of milliseconds. With 64 KiB clusters, these tables cover 256 GiB. */
const maxL2Tables = 512;

/**
 * Options of `qemu-img create` for a disk that a guest writes to, which copy-on-write would fragment on btrfs. Other file
 * systems ignore them. Immutable images stay without them, because btrfs reflinks only between files of the same kind.
 */
export const noCopyOnWrite: readonly string[] = ['-o', 'nocow=on'];

interface NewImage {
  readonly file: string;
  readonly sizeBytes: number;
  /** A qcow2 or raw backing file, absolute or relative to the image. Null for an empty disk. */
  readonly base: string | null;
  readonly lock: LockCheck;
}

/**
 * Creates a private qcow2 image atomically. Accepts a matching existing image and never overwrites a file. A crash
 * leaves at most `<file>.new`, which the next attempt deletes.
 */
export async function createImage(image: NewImage, host: QemuHost): Promise<Result<DiskSize>> {
  const existing = await checkExistingImage(image, host);
  if (existing !== null) return existing;
  const backing = await backingArgs(image);
  if (!backing.ok) return backing;
  const written = await writeImage(image, (tempFile) =>
    runQemuImg(
      ['create', '-q', '-f', 'qcow2', ...noCopyOnWrite, ...backing.value, tempFile, String(image.sizeBytes)],
      createTimeoutMs,
      host,
    ),
  );
  return written.ok ? ok({ virtualSizeBytes: image.sizeBytes }) : written;
}

/** Succeeds if the existing file matches the request. Null if there is no file. */
async function checkExistingImage(image: NewImage, host: QemuHost): Promise<Result<DiskSize> | null> {
  const info = await inspectImage(image.file, host);
  if (!info.ok) {
    const absent = info.failures.every((error) => error.reason === 'file_error' && error.code === 'ENOENT');
    return absent ? null : info;
  }
  const problem = describeMismatch(info.value, image);
  return problem === null
    ? ok({ virtualSizeBytes: image.sizeBytes })
    : fail(failure('disk_in_the_way', { file: image.file, problem }));
}

function describeMismatch(info: ImageInfo, image: NewImage): string | null {
  if (info.format !== 'qcow2') return `it is ${info.format}`;
  if (info.corrupt) return 'it is marked corrupt';
  if (info.externalDataFile !== null) return `it uses the external data file ${info.externalDataFile}`;
  if (info.virtualSizeBytes !== image.sizeBytes) return `it has ${info.virtualSizeBytes} bytes, not ${image.sizeBytes}`;
  if (!isSameBase(info.backingFile, image.base)) {
    return `its backing file is ${info.backingFile ?? 'none'}, expected ${image.base ?? 'none'}`;
  }
  return null;
}

/** Creates a private qcow2 copy of a small image, atomically. The name must be free. */
export async function convertImage(
  image: Pick<NewImage, 'file' | 'lock'> & { readonly source: string },
  host: QemuHost,
): Promise<Result<void>> {
  const format = await detectFormat(image.source);
  if (!format.ok) return format;
  return writeImage(image, (tempFile) =>
    runQemuImg(['convert', '-q', '-f', format.value, '-O', 'qcow2', image.source, tempFile], createTimeoutMs, host),
  );
}

/** Rewrites only the overlay's header, so the previous backing file need not exist. */
export async function setBackingFile(
  { file, base }: { readonly file: string; readonly base: string },
  host: QemuHost,
): Promise<Result<void>> {
  const backing = await backingArgs({ file, base });
  if (!backing.ok) return backing;
  const args = ['rebase', '-q', '-u', '-t', 'writethrough', '-f', 'qcow2', ...backing.value, lockedImage(file, host)];
  const rebased = await runQemuImg(args, createTimeoutMs, host);
  return rebased.ok ? ok(undefined) : rebased;
}

async function backingArgs({ file, base }: Pick<NewImage, 'file' | 'base'>): Promise<Result<readonly string[]>> {
  if (base === null) return ok([]);
  const format = await detectFormat(resolve(dirname(file), base));
  return format.ok ? ok(['-b', base, '-F', format.value]) : format;
}

/** Has `write` fill a temporary file, then publishes that file under its final name. */
export async function writeImage(
  { file, lock }: Pick<NewImage, 'file' | 'lock'>,
  write: (tempFile: string) => Promise<Result<unknown>>,
): Promise<Result<void>> {
  const tempFile = `${file}.new`;
  const created = await runIfLockHeld(lock, () => createPrivateFile(tempFile));
  if (!created.ok) return created;
  const written = await write(tempFile);
  if (!written.ok) {
    await rm(tempFile, { force: true });
    return written;
  }
  // If the lock was lost, leave the temporary file alone: the new owner uses the same name.
  return runIfLockHeld(lock, () => publish(tempFile, file));
}

/** qemu-img keeps the mode of an existing file, but would create a world-readable one. */
export async function createPrivateFile(path: string): Promise<Result<void>> {
  try {
    await rm(path, { force: true });
    await (await open(path, 'wx', 0o600)).close();
    return ok(undefined);
  } catch (error) {
    return fail(failure('file_error', { path, doing: 'create', code: errorCodeOrText(error) }));
  }
}

/** Durably gives the finished file its final name. Unlike rename, link fails if that name exists. */
async function publish(tempFile: string, file: string): Promise<Result<void>> {
  try {
    await syncPath(tempFile);
    await link(tempFile, file);
    await rm(tempFile, { force: true });
    await syncPath(dirname(file));
    return ok(undefined);
  } catch (error) {
    const code = errorCodeOrText(error);
    if (code === 'EEXIST')
      return fail(failure('disk_in_the_way', { file, problem: 'another process just created it' }));
    return fail(failure('file_error', { path: file, doing: 'create', code }));
  }
}

interface GrowRequest {
  readonly file: string;
  readonly target: VmTarget;
  readonly sizeBytes: number;
}

/** Grows a disk atomically: over QMP if its VM is running, and with qemu-img if it is stopped. */
export async function growDisk(request: GrowRequest, host: QemuHost): Promise<Result<DiskSize>> {
  const evidence = await observeVm(request.target, host);
  switch (evidence.kind) {
    case 'running':
      return growOnline(request, host);
    case 'not_running':
      return growImage(request, host);
    case 'unknown':
      return fail(unknownVmFailure(request.target.name as NodeName, evidence));
  }
}

function growOnline({ target, file, sizeBytes }: GrowRequest, host: QemuHost): Promise<Result<DiskSize>> {
  const command = 'block_resize';
  return withMonitor(target, host.monitorTimeoutMs ?? qmpTimeoutMs, async (monitor) => {
    const before = await queryLiveImage(monitor, file, command);
    // block_resize would shrink the image without warning.
    if (!before.ok || before.value.virtualSizeBytes >= sizeBytes) return before;
    const args = { 'node-name': before.value.nodeName, size: sizeBytes };
    const request = { node: monitor.node, timeoutMs: qmpTimeoutMs, arguments: args };
    const grown = await runQmpCommand(monitor.client, command, request);
    return grown.ok ? queryLiveImage(monitor, file, command) : grown;
  });
}

/** Grows an offline image. qemu-img itself refuses to shrink an image or to change one that a VM has open. */
export async function growImage(
  { file, sizeBytes }: { readonly file: string; readonly sizeBytes: number },
  host: QemuHost,
): Promise<Result<ImageInfo>> {
  const before = await inspectImage(file, host);
  if (!before.ok || before.value.virtualSizeBytes >= sizeBytes) return before;
  const args = ['resize', '-q', '-f', before.value.format, lockedImage(file, host), String(sizeBytes)];
  const grown = await runQemuImg(args, resizeTimeoutMs, host);
  return grown.ok ? inspectImage(file, host) : grown;
}

/** Finds a file's block node in a running VM. If there is none, the failure names the intended `command`. */
export async function queryLiveImage(monitor: Monitor, file: string, command: string): Promise<Result<LiveImage>> {
  const { client, node } = monitor;
  if (await hasReleasedDisks(client, qmpTimeoutMs))
    return refused(monitor, command, 'it is paused after an interrupted save or resume. Run start in this lab first');
  const request = { node, timeoutMs: qmpTimeoutMs, arguments: { flat: true } };
  const reply = await runQmpCommand(client, 'query-named-block-nodes', request);
  if (!reply.ok) return reply;
  const image = readLiveImage(reply.value, file);
  return image === null ? refused(monitor, command, `it does not have ${file} open`) : ok(image);
}

/** Reads an image's metadata with `qemu-img info`. */
export async function inspectImage(file: string, host: QemuHost): Promise<Result<ImageInfo>> {
  const qemuImg = findTool('qemu-img', host);
  if (!qemuImg.ok) return qemuImg;
  const format = await detectFormat(file);
  if (!format.ok) return format;
  const args = ['info', '-U', '--output=json', '-f', format.value, file];
  const output = await host.programs.run({ executable: qemuImg.value, arguments: args, timeoutMs: inspectTimeoutMs });
  if (!output.ok) return output;
  const info = parseImageInfo(output.value.stdout);
  return typeof info === 'string' ? fail(failure('image_unreadable', { file, problem: info })) : ok(info);
}

/**
 * Treats everything but qcow2 as raw. Probing for more formats is unsafe, because a guest controls a raw disk's bytes.
 */
export function detectFormat(file: string): Promise<Result<'qcow2' | 'raw'>> {
  return withImageFile(file, async (handle) => {
    const stats = await handle.stat();
    if (!stats.isFile() && !stats.isBlockDevice()) {
      return fail(failure('image_unreadable', { file, problem: 'it is not a regular file' }));
    }
    const { bytesRead, buffer } = await handle.read(Buffer.alloc(4), 0, 4, 0);
    return ok(buffer.toString('latin1', 0, bytesRead) === qcow2Magic ? 'qcow2' : 'raw');
  });
}

/** Detects the file system on a qcow2 disk from the first bytes of its contents. */
export async function findFileSystem(file: string, host: QemuHost): Promise<Result<'ext4' | 'xfs' | null>> {
  const args = ['map', '-U', '--output=json', '--max-length', String(signatureBytes), '-f', 'qcow2', file];
  const map = await runQemuImg(args, inspectTimeoutMs, host);
  if (!map.ok) return map;
  const offset = firstDataOffset(map.value);
  if (offset === null) {
    const layer = await backingFileOf(file);
    return layer === null ? ok(null) : findFileSystem(layer, host);
  }
  return withImageFile(file, async (handle) => {
    const { buffer } = await handle.read(Buffer.alloc(signatureBytes), 0, signatureBytes, offset);
    return ok(fileSystemBySignature(buffer));
  });
}

/** True if no data was ever written to the qcow2 image. */
export async function isBlankImage(file: string): Promise<Result<boolean>> {
  const isBlank = (image: string): Promise<Result<boolean>> =>
    withQcow2Tables(image, async ({ table, entries, fileBytes }) => isBlankTable(table, entries, await fileBytes()));
  const blank = await isBlank(file);
  const layer = blank.ok && blank.value ? await backingFileOf(file) : null;
  return layer === null ? blank : isBlank(layer);
}

/** Reads the name from the header, which has its offset and length at bytes 8 and 16. */
export async function backingFileOf(file: string): Promise<string | null> {
  const name = await withQcow2Tables(file, async ({ read }) => {
    const header = Buffer.from(await read(0, qcow2HeaderBytes));
    const offset = Number(header.readBigUInt64BE(8));
    return offset === 0 ? '' : Buffer.from(await read(offset, Math.min(header.readUInt32BE(16), 1023))).toString();
  });
  return name.ok && name.value !== '' ? resolve(dirname(file), name.value) : null;
}

/** True if the qcow2 file is shorter than its tables require. False if it cannot be read. */
export async function isTruncatedImage(file: string): Promise<boolean> {
  const truncated = await withQcow2Tables(file, pointsPastEnd);
  return truncated.ok && truncated.value;
}

/**
 * QEMU flushes tables and data before it writes pointers to them, so even a host crash leaves no pointer past the end
 * of the file. Refcounts are written ahead of both and prove nothing.
 */
async function pointsPastEnd({ table, entries, read, fileBytes }: Qcow2Tables): Promise<boolean> {
  if (entries.length < table.bytes) return true;
  const tableBytes = 2 ** table.clusterBits;
  let lastOffset = 0;
  for (const start of l2TableOffsets(entries).slice(0, maxL2Tables)) {
    const l2Table = await read(start, tableBytes);
    if (l2Table.length < tableBytes) return true;
    lastOffset = Math.max(lastOffset, lastClusterOffset(l2Table, table.clusterBits));
  }
  // Read the size last, because a running VM extends the file before it updates the tables.
  return lastOffset > 0 && lastOffset >= (await fileBytes());
}

export interface Qcow2Tables {
  readonly table: L1Table;
  /** The contents of the L1 table. Incomplete if the file ends inside it. */
  readonly entries: Uint8Array;
  /** Returns fewer bytes at the end of the file. */
  readonly read: (position: number, length: number) => Promise<Uint8Array>;
  /** Returns the current size of the file. */
  readonly fileBytes: () => Promise<number>;
}

export function withQcow2Tables<T>(file: string, inspect: (tables: Qcow2Tables) => Promise<T>): Promise<Result<T>> {
  return withImageFile(file, async (handle) => {
    const read = readerOf(handle);
    const table = locateL1Table(await read(0, qcow2HeaderBytes));
    if (table === null) return fail(failure('image_unreadable', { file, problem: 'it has no valid qcow2 header' }));
    const entries = await read(table.offset, table.bytes);
    return ok(await inspect({ table, entries, read, fileBytes: async () => (await handle.stat()).size }));
  });
}

export function readerOf(handle: FileHandle): Qcow2Tables['read'] {
  return async (position, length) => {
    const { buffer, bytesRead } = await handle.read(new Uint8Array(length), 0, length, position);
    return buffer.subarray(0, bytesRead);
  };
}

export async function withImageFile<T>(
  file: string,
  use: (handle: FileHandle) => Promise<Result<T>>,
): Promise<Result<T>> {
  try {
    // Without O_NONBLOCK, opening a FIFO would block until it has a writer.
    const handle = await open(file, constants.O_RDONLY | constants.O_NONBLOCK);
    try {
      return await use(handle);
    } finally {
      await handle.close();
    }
  } catch (error) {
    return fail(failure('file_error', { path: file, doing: 'read', code: errorCodeOrText(error) }));
  }
}

/** Runs qemu-img and returns its stdout. */
export async function runQemuImg(args: readonly string[], timeoutMs: number, host: QemuHost): Promise<Result<string>> {
  const qemuImg = findTool('qemu-img', host);
  if (!qemuImg.ok) return qemuImg;
  const result = await host.programs.run({ executable: qemuImg.value, arguments: args, timeoutMs });
  return result.ok ? ok(result.value.stdout) : result;
}
