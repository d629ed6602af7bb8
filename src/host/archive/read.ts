// Extracts an untrusted archive. Only the entries that its description lists are written, as plain private files.
import { createHash } from 'node:crypto';
import { constants } from 'node:fs';
import { type FileHandle, open } from 'node:fs/promises';
import { join } from 'node:path';
import {
  type ArchiveDescription,
  type Checksums,
  checksumsName,
  descriptionName,
  findChecksumMismatch,
  maxTextBytes,
  parseDescription,
} from '../../core/archive/description.ts';
import { fail, type Failed, failure, ok, type Result } from '../../core/errors/result.ts';
import type { Archives, ArchiveTransfer } from '../../ports/archives.ts';
import { ensureDirectory } from '../files/atomic-write.ts';
import { fileFailure } from '../files/fs.ts';
import { createMeter, type Meter } from '../files/progress.ts';
import { limitHeapGrowth } from '../system/resources.ts';
import { chunkBytes, mayBeGzip, type TarEvent, unpackTar } from './tar-stream.ts';

type Accept = Parameters<Archives['read']>[1];
type Entry = Extract<TarEvent, { kind: 'start' }>;

export interface Extracted {
  readonly description: ArchiveDescription;
  /** The digests of the extracted files. They match the checksums in the archive. */
  readonly checksums: Checksums;
}

export async function extractArchive(transfer: ArchiveTransfer, accept: Accept): Promise<Result<Extracted>> {
  const { file } = transfer;
  limitHeapGrowth();
  let handle: FileHandle | undefined;
  let events: AsyncGenerator<TarEvent> | undefined;
  try {
    // Without O_NONBLOCK, opening a FIFO would block until it has a writer.
    handle = await open(file, constants.O_RDONLY | constants.O_NONBLOCK);
    if (!(await handle.stat()).isFile())
      return fail(failure('archive_refused', { file, problem: 'it is not a regular file' }));
    const { buffer: start } = await handle.read(Buffer.alloc(1), 0, 1, 0);
    events = unpackTar(handle.createReadStream({ start: 0, highWaterMark: chunkBytes }), mayBeGzip(start));
    return await new Extraction(events, transfer).run(accept);
  } catch (error) {
    return fail(fileFailure(error, { path: file, doing: 'read it' }));
  } finally {
    await events?.return(undefined);
    await handle?.close();
  }
}

class Extraction {
  readonly #events: AsyncIterator<TarEvent, undefined>;
  readonly #transfer: ArchiveTransfer;
  readonly #checksums = new Map<string, string>();

  constructor(events: AsyncIterator<TarEvent, undefined>, transfer: ArchiveTransfer) {
    this.#events = events;
    this.#transfer = transfer;
  }

  async run(accept: Accept): Promise<Result<Extracted>> {
    const first = await this.#next();
    if (!first.ok) return first;
    if (first.value?.kind !== 'start' || first.value.name !== descriptionName)
      return this.#refuse(`it does not start with ${descriptionName}`);
    const json = await this.#readText(first.value);
    const description = json.ok ? parseDescription(json.value, this.#transfer.file) : json;
    if (!description.ok) return description;
    const accepted = await accept(description.value);
    const created = accepted.ok ? await ensureDirectory(this.#transfer.directory) : accepted;
    if (!created.ok) return created;
    const meter = createMeter(this.#transfer, 'unpacked', description.value.files);
    const listed = await this.#extractFiles(description.value, meter);
    if (!listed.ok) return listed;
    this.#checksums.delete(checksumsName);
    const altered = findChecksumMismatch(listed.value, this.#checksums);
    if (altered !== undefined) return this.#damaged(`${altered} does not match its checksum`);
    meter.end();
    return ok({ description: description.value, checksums: this.#checksums });
  }

  /** Reads all remaining entries, and returns the text of the checksums. */
  async #extractFiles({ files }: ArchiveDescription, meter: Meter): Promise<Result<string>> {
    const missing = new Map(files.map(({ name, sizeBytes }) => [name, sizeBytes]));
    let checksums: Result<string> | undefined;
    for (;;) {
      const next = await this.#next();
      if (!next.ok) return next;
      if (next.value?.kind !== 'start') break;
      const entry = next.value;
      const read =
        entry.name === checksumsName && checksums === undefined
          ? (checksums = await this.#readText(entry))
          : await this.#extractFile(entry, missing.get(entry.name), meter);
      if (!read.ok) return read;
      missing.delete(entry.name);
    }
    const [absent] = missing.keys();
    return absent === undefined && checksums !== undefined
      ? checksums
      : this.#damaged(`${absent ?? checksumsName} is missing`);
  }

  async #extractFile(entry: Entry, declaredBytes: number | undefined, meter: Meter): Promise<Result<void>> {
    const { name, sizeBytes } = entry;
    if (declaredBytes === undefined) return this.#refuse(`it has the unexpected entry ${JSON.stringify(name)}`);
    if (entry.isFile && sizeBytes !== declaredBytes)
      return this.#damaged(`${name} has ${sizeBytes} bytes instead of ${declaredBytes}`);
    const path = join(this.#transfer.directory, name);
    const attempt = <T>(work: Promise<T>): Promise<Result<T>> =>
      work.then(ok, (error: unknown) => fail(fileFailure(error, { path, doing: 'write it' })));
    const handle = await attempt(open(path, 'wx', 0o400));
    if (!handle.ok) return handle;
    try {
      const written = await this.#readData(entry, (chunk) => {
        meter.add(chunk.length);
        return attempt(handle.value.appendFile(chunk));
      });
      return written.ok ? await attempt(handle.value.sync()) : written;
    } finally {
      await handle.value.close();
    }
  }

  async #readText(entry: Entry): Promise<Result<string>> {
    if (entry.sizeBytes > maxTextBytes) return this.#refuse(`${entry.name} has more than ${maxTextBytes} bytes`);
    const chunks: Buffer[] = [];
    const read = await this.#readData(entry, (chunk) => Promise.resolve(ok(chunks.push(chunk))));
    return read.ok ? ok(Buffer.concat(chunks).toString('utf8')) : read;
  }

  /** Passes on the data of the current entry, and records its digest. */
  async #readData({ name, isFile }: Entry, write: (chunk: Buffer) => Promise<Result<unknown>>): Promise<Result<void>> {
    if (!isFile) return this.#refuse(`${name} is not a regular file`);
    const hash = createHash('sha256');
    for (;;) {
      const next = await this.#next();
      if (!next.ok) return next;
      if (next.value?.kind !== 'data') break;
      hash.update(next.value.chunk);
      const written = await write(next.value.chunk);
      if (!written.ok) return written;
    }
    this.#checksums.set(name, hash.digest('hex'));
    return ok(undefined);
  }

  /** Undefined at the end of a complete archive. */
  async #next(): Promise<Result<TarEvent | undefined>> {
    if (this.#transfer.signal.aborted) return fail(failure('interrupted', { command: 'import' }));
    const { value: event } = await this.#events.next();
    if (event?.kind === 'foreign') return this.#refuse('it is not a tar archive');
    return event?.kind === 'invalid' ? this.#damaged(event.problem) : ok(event);
  }

  #refuse(problem: string): Failed {
    return fail(failure('archive_refused', { file: this.#transfer.file, problem }));
  }

  #damaged(problem: string): Failed {
    return fail(failure('archive_damaged', { file: this.#transfer.file, problem }));
  }
}
