// Writes the archive of a frozen lab.
import { createHash } from 'node:crypto';
import { constants, createReadStream } from 'node:fs';
import { access, open, rename, stat } from 'node:fs/promises';
import { dirname, join } from 'node:path';
import {
  type ArchiveDescription,
  checksumsName,
  descriptionName,
  formatChecksums,
} from '../../core/archive/description.ts';
import { frozenFiles } from '../../core/copy/model.ts';
import { fail, failure, ok, type Result } from '../../core/errors/result.ts';
import type { ArchiveTransfer } from '../../ports/archives.ts';
import type { Processes } from '../../ports/host.ts';
import { renameWithoutReplacing } from '../files/atomic-write.ts';
import { catchFileErrors, errorCode, fileKind, syncPath } from '../files/fs.ts';
import { createMeter, type Meter } from '../files/progress.ts';
import { checkFreeSpace } from '../images/download.ts';
import { removeLeftovers, withScratchDirectory } from '../system/scratch-directory.ts';
import { chunkBytes, packTar, type TarEntry } from './tar-stream.ts';

const partialPrefix = '.paddock-export-';

export function prepareDestination(processes: Processes, file: string): Promise<Result<void>> {
  return catchFileErrors({ path: file, doing: 'create it' }, async () => {
    await removeLeftovers({ parent: dirname(file), prefix: partialPrefix, processes });
    if ((await fileKind(file)) !== 'absent') return fail(failure('export_exists', { path: file }));
    await access(dirname(file), constants.W_OK | constants.X_OK);
    return ok(undefined);
  });
}

/** Runs `produce` with a path in a scratch directory. If it succeeds, the file at that path becomes `file`. */
export function withPartialFile<T>(
  {
    file,
    partialName,
    processes,
  }: { readonly file: string; readonly partialName: string; readonly processes: Processes },
  produce: (partial: string) => Promise<Result<T>>,
): Promise<Result<T>> {
  return withScratchDirectory({ parent: dirname(file), prefix: partialPrefix, processes }, async (scratch) => {
    const partial = join(scratch, partialName);
    const produced = await produce(partial);
    if (!produced.ok) return produced;
    return catchFileErrors({ path: file, doing: 'write it' }, async () => {
      const published = await publish(partial, file);
      return published.ok ? produced : published;
    });
  });
}

export function writeArchive(
  processes: Processes,
  contents: Omit<ArchiveDescription, 'files'>,
  transfer: ArchiveTransfer,
): Promise<Result<number>> {
  const { file, directory } = transfer;
  return withPartialFile({ file, partialName: 'archive', processes }, (partial) =>
    catchFileErrors({ path: file, doing: 'write it' }, async () => {
      const measure = async (name: string) => ({ name, sizeBytes: (await stat(join(directory, name))).size });
      const files = await Promise.all(frozenFiles(contents.lab).map(measure));
      const meter = createMeter(transfer, 'packed', files);
      const written = await writeFile(partial, packTar(entries({ ...contents, files }, directory, meter)), transfer);
      if (written.ok) meter.end();
      return written;
    }),
  );
}

function* entries(description: ArchiveDescription, directory: string, meter: Meter): Generator<TarEntry> {
  const checksums = new Map<string, string>();
  const json = `${JSON.stringify(description, null, 2)}\n`;
  checksums.set(descriptionName, createHash('sha256').update(json).digest('hex'));
  yield textEntry(descriptionName, json);
  async function* read(name: string): AsyncGenerator<Buffer> {
    const hash = createHash('sha256');
    const stream: AsyncIterable<Buffer> = createReadStream(join(directory, name), { highWaterMark: chunkBytes });
    for await (const chunk of stream) {
      hash.update(chunk);
      meter.add(chunk.length);
      yield chunk;
    }
    checksums.set(name, hash.digest('hex'));
  }
  for (const file of description.files) yield { ...file, chunks: read(file.name) };
  yield textEntry(checksumsName, formatChecksums(checksums));
}

function textEntry(name: string, text: string): TarEntry {
  const bytes = Buffer.from(text);
  return { name, sizeBytes: bytes.length, chunks: [bytes] };
}

/** The compressed size is not known in advance, so the free space is checked throughout. Throws system errors. */
async function writeFile(
  path: string,
  chunks: AsyncIterable<Buffer>,
  { signal }: ArchiveTransfer,
): Promise<Result<number>> {
  const handle = await open(path, 'wx', 0o600);
  try {
    for await (const chunk of chunks) {
      if (signal.aborted) return fail(failure('interrupted', { command: 'export' }));
      const space = checkFreeSpace(path, chunk.length);
      if (!space.ok) return space;
      await handle.appendFile(chunk);
    }
    await handle.sync();
    return ok((await handle.stat()).size);
  } finally {
    await handle.close();
  }
}

/** Gives a complete file its name, unless that is taken. Throws system errors. */
async function publish(partial: string, file: string): Promise<Result<void>> {
  try {
    await renameWithoutReplacing(partial, file);
  } catch (error) {
    if ((await fileKind(file)) !== 'absent') return fail(failure('export_exists', { path: file }));
    // Removable drives and network shares often have no hard links.
    if (!['EPERM', 'ENOTSUP', 'ENOSYS'].includes(errorCode(error))) throw error;
    await rename(partial, file);
  }
  await syncPath(dirname(file));
  return ok(undefined);
}
