// Reads the files that provisioning steps and guest settings name.
import { createHash, X509Certificate } from 'node:crypto';
import { createReadStream } from 'node:fs';
import { lstat, readdir, readFile, readlink, realpath, stat } from 'node:fs/promises';
import { basename, join } from 'node:path';
import { compareText } from '../../core/base/text.ts';
import { fail, failure, ok, type Result } from '../../core/errors/result.ts';
import type { StepFile } from '../../core/provision/prepare.ts';
import { describePathError } from '../../core/spec/host-tools.ts';
import type { NamedFile } from '../../ports/host.ts';
import type { PackRequest } from '../../ports/provision.ts';
import { errorCode, readBounded } from '../files/fs.ts';
import { maxScriptBytes, normalizeScript } from '../files/scripts.ts';

/** An archive is held in memory while it is sent to the nodes. */
const maxCopyBytes = 256 * 2 ** 20;

const projectExclusions: ReadonlySet<string> = new Set(['.git', '.hg', '.venv', 'node_modules']);

/** `problem` follows the path in the message. */
class UnusableFile extends Error {}

/** Reads a script, or computes the digest of a playbook or of everything that a copy sends. */
export function inspectStepFile(file: NamedFile, kind: 'script' | 'copy' | 'playbook'): Promise<Result<StepFile>> {
  return reportingProblems(file, async () => {
    const { path } = file;
    const stats = await stat(path);
    const facts = { path, isDirectory: stats.isDirectory(), mode: stats.mode & 0o777, bytes: new Uint8Array() };
    if (kind === 'copy') {
      const real = await realpath(path);
      const entries = facts.isDirectory ? await listTree(real, () => false) : [await describeEntry(real, '')];
      return { ...facts, digest: await digestEntries(real, entries) };
    }
    // Line endings do not count as an edit.
    const script = normalizeScript(await readSmallFile(path, maxScriptBytes));
    if ('problem' in script) throw new UnusableFile(script.problem);
    return { ...facts, bytes: script.bytes, digest: createHash('sha256').update(script.bytes).digest('hex') };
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

export function pack(request: PackRequest): Promise<Result<Uint8Array>> {
  const { path, source } = request;
  return reportingProblems(request, async () => {
    const real = await realpath(path);
    if (source === 'file') return readFile(real);
    const excluded = await Promise.all(request.excluded.map((each) => realpath(each).catch(() => each)));
    const isExcluded = (entry: string): boolean =>
      excluded.includes(entry) || (source === 'project' && projectExclusions.has(basename(entry)));
    const names = (await listTree(real, isExcluded)).map(({ name }) => `./${name}`);
    const { Pack } = await import('tar/pack');
    const prefix = source === 'directory' ? { prefix: basename(path) } : {};
    const archive = new Pack({ cwd: real, portable: true, noDirRecurse: true, strict: true, ...prefix });
    // An archive without entries is not valid everywhere.
    for (const name of source === 'directory' || names.length === 0 ? ['.', ...names] : names) archive.add(name);
    return archive.end().concat();
  });
}

interface TreeEntry {
  /** Relative to the root of the tree. */
  readonly name: string;
  readonly kind: 'file' | 'program' | 'directory' | 'link' | 'special';
  readonly sizeBytes: number;
}

/** Lists a directory recursively, in a fixed order. Links are not followed, and sockets and devices are skipped. */
async function listTree(root: string, isExcluded: (path: string) => boolean): Promise<readonly TreeEntry[]> {
  const entries: TreeEntry[] = [];
  const directories = [''];
  let totalBytes = 0;
  for (const directory of directories) {
    for (const child of (await readdir(join(root, directory))).sort(compareText)) {
      const name = join(directory, child);
      if (isExcluded(join(root, name))) continue;
      const entry = await describeEntry(root, name);
      if (entry.kind === 'special') continue;
      if (entry.kind === 'directory') directories.push(name);
      entries.push(entry);
      totalBytes += entry.sizeBytes + 512;
      requireCopySize(totalBytes);
    }
  }
  return entries;
}

async function describeEntry(root: string, name: string): Promise<TreeEntry> {
  const stats = await lstat(join(root, name));
  requireCopySize(stats.size);
  if (stats.isFile()) return { name, kind: (stats.mode & 0o100) === 0 ? 'file' : 'program', sizeBytes: stats.size };
  if (name === '') throw new UnusableFile('is not a regular file or a directory');
  if (stats.isDirectory()) return { name, kind: 'directory', sizeBytes: 0 };
  return { name, kind: stats.isSymbolicLink() ? 'link' : 'special', sizeBytes: 0 };
}

function requireCopySize(bytes: number): void {
  if (bytes > maxCopyBytes) throw new UnusableFile('holds more than 256 MiB; use vm_shares for large data');
}

async function digestEntries(root: string, entries: readonly TreeEntry[]): Promise<string> {
  const hash = createHash('sha256');
  for (const { name, kind, sizeBytes } of entries) {
    const path = join(root, name);
    hash.update(JSON.stringify([name, kind, kind === 'link' ? await readlink(path) : sizeBytes]));
    if (sizeBytes > 0) for await (const chunk of createReadStream(path)) hash.update(chunk as Buffer);
  }
  return hash.digest('hex');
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

async function reportingProblems<T>({ subject, path }: NamedFile, read: () => Promise<T>): Promise<Result<T>> {
  try {
    return ok(await read());
  } catch (error) {
    if (error instanceof UnusableFile)
      return fail(failure('step_file_unusable', { subject, path, problem: error.message }));
    if (!(error instanceof Error && 'code' in error)) throw error;
    const failed = 'path' in error && typeof error.path === 'string' ? error.path : path;
    return fail(failure('step_file_unusable', { subject, path: failed, problem: describePathError(errorCode(error)) }));
  }
}
