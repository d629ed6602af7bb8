// Reads the files that provisioning steps and guest settings name.
import { createHash, X509Certificate } from 'node:crypto';
import { realpath } from 'node:fs/promises';
import { isDeepStrictEqual } from 'node:util';
import { fail, failure, ok, type Result } from '../../core/errors/result.ts';
import type { Payload } from '../../core/provision/launch.ts';
import type { StepFile } from '../../core/provision/prepare.ts';
import type { FileTree } from '../../core/provision/trees.ts';
import { describePathError } from '../../core/spec/host-tools.ts';
import type { NamedFile, OverridesDirectory } from '../../ports/host.ts';
import { errorCode, readBounded } from '../files/fs.ts';
import { maxScriptBytes, normalizeScript } from '../files/scripts.ts';
import { type DigestCache, loadDigests, storeDigests } from './digest-cache.ts';
import { requireOverrides } from './overrides.ts';
import { packTree } from './tree-archive.ts';
import { digestTree, isLarge, isSmallCopy } from './tree-digest.ts';
import { type Listing, listTree, maxSmallTreeBytes, UnusableFile } from './tree.ts';

/** Reads a script or a playbook. Line endings do not count as an edit. */
export function inspectStepFile(file: NamedFile): Promise<Result<StepFile>> {
  return reportingProblems(file, async () => {
    const script = normalizeScript(await readSmallFile(file.path, maxScriptBytes));
    if ('problem' in script) throw new UnusableFile(script.problem);
    const digest = createHash('sha256').update(script.bytes).digest('hex');
    return { path: file.path, isDirectory: false, mode: 0, bytes: script.bytes, digest };
  });
}

export function inspectTree(tree: FileTree, cache?: DigestCache): Promise<Result<StepFile>> {
  return reportingProblems(tree, async () => {
    const listing = await listTree(tree);
    const { whole, contents, part, secretDigest } = await digestWithCache(listing, cache);
    const { kind, mode } = listing.root;
    const facts = {
      path: tree.path,
      isDirectory: kind === 'directory',
      mode: mode & 0o777,
      bytes: new Uint8Array(),
      part,
      ...(secretDigest !== null && { secretDigest }),
    };
    if (!isSmallCopy(listing)) return { ...facts, digest: whole };
    // Paddock 0.3 also digested the files that it did not send. They include secrets, so this digest is never stored.
    const listAll = (): Promise<Listing> =>
      listTree({ ...tree, excluded: [] }, { maxBytes: maxSmallTreeBytes, remedy: '' });
    const legacy = listing.hasOmissions
      ? await reportingProblems(tree, async () => digestTree(await listAll(), new Map()))
      : ok({ contents });
    return { ...facts, digest: whole, ...(legacy.ok && { legacyDigest: legacy.value.contents }) };
  });
}

async function digestWithCache(listing: Listing, cache: DigestCache | undefined): ReturnType<typeof digestTree> {
  if (cache === undefined || !listing.entries.some(isLarge)) return digestTree(listing, new Map());
  const earlier = await loadDigests(cache, listing.tree);
  const digests = await digestTree(listing, earlier);
  if (!isDeepStrictEqual(digests.known, earlier)) await storeDigests(cache, listing.tree, digests.known);
  return digests;
}

export function checkSize(tree: FileTree): Promise<Result<void>> {
  return reportingProblems(tree, async () => {
    await listTree(tree);
  });
}

export function checkOverrides(directory: OverridesDirectory): Promise<Result<void>> {
  return reportingProblems(directory, () => requireOverrides(directory));
}

export function pack(tree: FileTree): Promise<Result<Payload>> {
  return reportingProblems(tree, async () => {
    const { sizeBytes, read } = await packTree(await listTree(tree));
    return {
      sizeBytes,
      async *read() {
        try {
          for await (const chunk of read()) yield ok(chunk);
        } catch (error) {
          yield toFailure(tree, error);
        }
      },
    };
  });
}

/** Returns the certificates of a PEM or DER file as PEM. Anything else in the file, such as a key, is dropped. */
export function readCertificates(file: NamedFile): Promise<Result<string>> {
  return reportingProblems(file, async () => {
    const bytes = Buffer.from(await readSmallFile(file.path, maxScriptBytes));
    const blocks = bytes.toString('latin1').match(/-----BEGIN CERTIFICATE-----[^-]*-----END CERTIFICATE-----/gu);
    try {
      return (blocks ?? [bytes]).map((block) => new X509Certificate(block).toString()).join('');
    } catch {
      throw new UnusableFile('is not a certificate in PEM or DER format');
    }
  });
}

async function readSmallFile(path: string, maxBytes: number): Promise<Uint8Array> {
  const read = await readRegularFile(path, maxBytes);
  if (typeof read === 'string') throw new UnusableFile(read);
  return read;
}

/** Follows links. Returns the bytes, or the problem as words that follow the path. */
export async function readRegularFile(path: string, maxBytes: number): Promise<Uint8Array | string> {
  const read = await readBounded(await realpath(path).catch(() => path), maxBytes);
  if (read.kind === 'read') return read.bytes;
  if (read.kind === 'too_large') return `is larger than ${maxBytes} bytes`;
  return read.kind === 'unreadable' ? describePathError(read.code) : 'is not a regular file';
}

async function reportingProblems<T>(file: NamedFile, read: () => Promise<T>): Promise<Result<T>> {
  try {
    return ok(await read());
  } catch (error) {
    return toFailure(file, error);
  }
}

function toFailure({ subject, path }: NamedFile, error: unknown): Result<never> {
  if (error instanceof UnusableFile)
    return fail(failure('step_file_unusable', { subject, path, problem: error.message }));
  if (!(error instanceof Error && 'code' in error)) throw error;
  const failed = 'path' in error && typeof error.path === 'string' ? error.path : path;
  return fail(failure('step_file_unusable', { subject, path: failed, problem: describePathError(errorCode(error)) }));
}
