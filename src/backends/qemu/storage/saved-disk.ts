// Opens a disk, or one of its internal snapshots, for qemu-img to read. Every copy of a disk's contents starts here.
import { mkdtemp, rm, stat, writeFile } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { basename, join } from 'node:path';
import { fail, failure, ok, type Result } from '../../../core/errors/result.ts';
import type { DiskSource } from '../../../ports/backend.ts';
import { errorCodeOrText } from '../../process/runtime-files.ts';
import type { QemuHost } from '../files.ts';
import { readResizedHeader, type ResizedHeader } from './snapshot-table.ts';
import { backingFileOf, detectFormat, runQemuImg } from './volumes.ts';

const toolTimeoutMs = 30_000;

export interface OpenedDisk {
  /** The arguments that make the disk the input of `qemu-img convert`. The last is positional. */
  readonly input: readonly string[];
  readonly backing: { readonly file: string; readonly format: 'qcow2' | 'raw' } | null;
}

/** Presents the contents at the size that they were saved with, over the backing file in its current place. */
export async function readSavedDisk<T>(
  source: DiskSource,
  host: QemuHost,
  read: (disk: OpenedDisk) => Promise<Result<T>>,
): Promise<Result<T>> {
  const { snapshot } = source;
  const found = await findBacking(source);
  if (!found.ok) return found;
  const backing = found.value;
  const open = (options: readonly string[], file: object): Promise<Result<T>> => {
    const below = backing && { driver: backing.format, file: hostFile(backing.file) };
    return read({ input: [...options, `json:${JSON.stringify({ driver: 'qcow2', file, backing: below })}`], backing });
  };
  if (snapshot === null) return open([], { ...hostFile(source.file), locking: 'on' });
  const header = await readResizedHeader(source.file, snapshot);
  if (!header.ok) return header;
  // A snapshot is immutable, so it is read without the image lock (`-U`).
  const options = ['-U', '-l', `snapshot.name=${snapshot}`];
  if (header.value === null) return open(options, hostFile(source.file));
  return withHeader(source.file, header.value, host, (view) => open(options, view));
}

/** Until its next start, a disk can name the place where its lab or the cache used to be. */
async function findBacking({ file: image, bases }: DiskSource): Promise<Result<OpenedDisk['backing']>> {
  const named = await backingFileOf(image);
  if (named === null) return ok(null);
  const own = bases === undefined ? named : join(bases, basename(named));
  const file = (await stat(own).catch(() => null)) === null ? named : own;
  const format = await detectFormat(file);
  return format.ok ? ok({ file, format: format.value }) : format;
}

/**
 * qemu-img reads a snapshot at the size in the image's header, which must not change while a VM may be using the image.
 * This passes a view of the file with another header: a small overlay, of which the file is the raw backing file.
 */
async function withHeader<T>(
  file: string,
  { bytes, fileBytes }: ResizedHeader,
  host: QemuHost,
  use: (view: object) => Promise<Result<T>>,
): Promise<Result<T>> {
  const unwritable = (error: unknown) =>
    fail(failure('file_error', { path: tmpdir(), doing: 'write', code: errorCodeOrText(error) }));
  const directory = await mkdtemp(join(tmpdir(), 'paddock-view-')).then(ok, unwritable);
  if (!directory.ok) return directory;
  try {
    const [header, overlay] = [join(directory.value, 'header'), join(directory.value, 'overlay')];
    const written = await writeFile(header, bytes).then(ok, unwritable);
    if (!written.ok) return written;
    for (const args of [
      ['convert', '-q', '-f', 'raw', '-O', 'qcow2', '-o', `cluster_size=${bytes.length}`, header, overlay],
      ['resize', '-q', '-f', 'qcow2', overlay, String(Math.ceil(fileBytes / bytes.length) * bytes.length)],
    ]) {
      const done = await runQemuImg(args, toolTimeoutMs, host);
      if (!done.ok) return done;
    }
    return await use({ driver: 'qcow2', file: hostFile(overlay), backing: { driver: 'raw', file: hostFile(file) } });
  } finally {
    await rm(directory.value, { recursive: true, force: true });
  }
}

function hostFile(filename: string): object {
  return { driver: 'file', filename };
}
