// Access to the files that users edit: the manifest, Ansible variable files and cloud-init user data.
import { isUtf8 } from 'node:buffer';
import { createHash } from 'node:crypto';
import type { Stats } from 'node:fs';
import { chmod, lstat, readdir, realpath, stat, writeFile } from 'node:fs/promises';
import { homedir, userInfo } from 'node:os';
import { dirname, extname, isAbsolute, join, relative, resolve } from 'node:path';
import type { Readable } from 'node:stream';
import { all, fail, failure, type Failure, ok, type Result } from '../../core/errors/result.ts';
import { checkUserData, type UserData, userDataKind, withCloudConfigHeader } from '../../core/guest/cloud-init.ts';
import { gitCryptHeader, type VarsFile, type VarsOwners } from '../../core/manifest/vars-files.ts';
import type { ManifestText, NewFiles, UserDataFile } from '../../ports/host.ts';
import { replacePrivateFile } from './atomic-write.ts';
import { type BoundedRead, collectBounded, errorCode, fileFailure, readBounded, tryFileOperation } from './fs.ts';

/** Default manifest file names, in search order. */
export const manifestNames = [
  'paddock.yml',
  'paddock.yaml',
  'barn.yml',
  'barn.yaml',
  'pigsty.yml',
  'pigsty.yaml',
] as const;

/** For comparison, a 200-node manifest is about 40 KiB. */
export const maxManifestBytes = 4 * 1024 * 1024;
const maxTotalVarsBytes = 8 * maxManifestBytes;
export const maxUserDataBytes = 1024 * 1024;

/** In Ansible's lookup order. Only the first match for a name is read. */
const varsExtensions = ['', '.yml', '.yaml', '.json'];

type FailedRead = Exclude<BoundedRead, { readonly kind: 'read' }>;

export async function readManifest(
  file: string | null,
  cwd: string | null,
  stdin: Readable,
): Promise<Result<ManifestText>> {
  if (file === '-') {
    const source = { file: '<stdin>', path: null, folder: cwd };
    return toManifestText(await collectBounded(stdin, maxManifestBytes), source);
  }
  if (file !== null && isAbsolute(file)) return readInventoryFile(file, file);
  if (cwd === null) return fail(failure('working_directory_gone', { wanted: file ?? manifestNames[0] }));
  if (file !== null) return readInventoryFile(file, resolve(cwd, file));
  const found = await findDefaultManifest(cwd);
  return found === null
    ? fail(failure('manifest_not_found', { searchedPaths: manifestNames, isExplicit: false }))
    : readInventoryFile(found, join(cwd, found));
}

/** Picks the first name that exists, even if it is unusable. Silently using the next one would surprise the user. */
export async function findDefaultManifest(cwd: string): Promise<string | null> {
  for (const name of manifestNames) {
    if ((await lstat(join(cwd, name)).catch(() => null)) !== null) return name;
  }
  return null;
}

/** Reads the file at `path`, named `file` in messages. A symlink is followed, but its own directory stays the base. */
async function readInventoryFile(file: string, path: string): Promise<Result<ManifestText>> {
  // If the path does not resolve, readBounded reports why.
  const target = await realpath(path).catch(() => path);
  return toManifestText(await readBounded(target, maxManifestBytes), { file, path, folder: dirname(path) });
}

function toManifestText(
  read: BoundedRead,
  source: Pick<ManifestText, 'file' | 'path' | 'folder'>,
): Result<ManifestText> {
  if (read.kind !== 'read') return fail(toManifestFailure(read, source.file));
  if (!isUtf8(read.bytes)) return fail(failure('manifest_not_utf8', { path: source.file }));
  const text = Buffer.from(read.bytes).toString();
  return ok({ ...source, text, sha256: createHash('sha256').update(read.bytes).digest('hex') });
}

function toManifestFailure(read: FailedRead, path: string): Failure {
  switch (read.kind) {
    case 'too_large':
      return failure('manifest_too_large', { path, bytes: read.bytes, limit: maxManifestBytes });
    case 'not_regular':
      return failure('manifest_not_regular', { path, kind: read.what === 'symlink' ? 'broken symlink' : read.what });
    case 'unreadable':
      if (read.code === 'ENOENT' || read.code === 'ENOTDIR') {
        return failure('manifest_not_found', { searchedPaths: [path], isExplicit: true });
      }
      return failure('manifest_unreadable', { path, code: read.code });
  }
}

/** Reads `group_vars/` and `host_vars/` beside the manifest, in the order in which Ansible applies them. */
export async function readVarsFiles(manifest: ManifestText, owners: VarsOwners): Promise<Result<readonly VarsFile[]>> {
  if (manifest.path === null) return ok([]);
  const base = dirname(manifest.path);
  const displayPath = (path: string): string => join(dirname(manifest.file), relative(base, path));
  const files: VarsFile[] = [];
  let bytes = 0;
  try {
    for await (const { directory, owner, path } of findVarsFiles(base, owners)) {
      const read = await readVarsFile(displayPath(path), path);
      if (!read.ok) return read;
      const { file, text } = read.value;
      bytes += Buffer.byteLength(text);
      if (bytes > maxTotalVarsBytes) {
        return fail(
          failure('manifest_too_large', {
            path: displayPath(join(base, directory)),
            bytes,
            limit: maxTotalVarsBytes,
          }),
        );
      }
      files.push({ directory, owner, file, text });
    }
  } catch (error) {
    if (!(error instanceof Error && 'path' in error && typeof error.path === 'string')) throw error;
    return fail(failure('manifest_unreadable', { path: displayPath(error.path), code: errorCode(error) }));
  }
  return ok(files);
}

/** Of a file that git-crypt has locked, returns only the header, because the rest is not text. */
async function readVarsFile(file: string, path: string): Promise<Result<Pick<ManifestText, 'file' | 'text'>>> {
  const read = await readBounded(await realpath(path).catch(() => path), maxManifestBytes);
  const start = read.kind === 'read' ? String.fromCharCode(...read.bytes.subarray(0, gitCryptHeader.length)) : '';
  return start === gitCryptHeader ? ok({ file, text: start }) : toManifestText(read, { file, path, folder: null });
}

async function* findVarsFiles(
  base: string,
  owners: VarsOwners,
): AsyncGenerator<Pick<VarsFile, 'directory' | 'owner'> & { path: string }> {
  for (const directory of ['group_vars', 'host_vars'] as const) {
    const parent = join(base, directory);
    if ((await statIfPresent(parent))?.isDirectory() !== true) continue;
    // Matching against the listing keeps a name such as ../x inside the directory.
    const present = new Set(await readdir(parent));
    for (const owner of owners[directory]) {
      const names = varsExtensions.map((extension) => owner + extension).filter((name) => present.has(name));
      for await (const path of filesOfFirstMatch(parent, names)) yield { directory, owner, path };
    }
  }
}

async function* filesOfFirstMatch(parent: string, names: readonly string[]): AsyncGenerator<string> {
  for (const name of names) {
    const path = join(parent, name);
    const stats = await statIfPresent(path);
    if (stats === null) continue;
    yield* stats.isDirectory() ? walkVarsDirectory(path, []) : [path];
    return;
  }
}

async function* walkVarsDirectory(directory: string, ancestors: readonly string[]): AsyncGenerator<string> {
  const real = await realpath(directory);
  if (ancestors.includes(real)) return;
  for (const name of (await readdir(directory)).toSorted()) {
    if (name.startsWith('.') || name.endsWith('~') || !varsExtensions.includes(extname(name))) continue;
    const path = join(directory, name);
    const stats = await statIfPresent(path);
    if (stats?.isFile() === true) yield path;
    else if (stats?.isDirectory() === true && extname(name) === '')
      yield* walkVarsDirectory(path, [...ancestors, real]);
  }
}

/** Follows symlinks. A dangling link counts as absent, as in Ansible. */
async function statIfPresent(path: string): Promise<Stats | null> {
  try {
    return await stat(path);
  } catch (error) {
    if (errorCode(error) === 'ENOENT') return null;
    throw error;
  }
}

/** Resolves a `~` or relative path. Returns null if the path needs a base directory and there is none. */
export async function expandPath(path: string, baseDirectory: string | null): Promise<string | null> {
  const isInHome = path === '~' || path.startsWith('~/');
  const base = isInHome ? homedir() || userInfo().homedir : baseDirectory;
  if (base === null) return null;
  // A share may not pass through a symlink, and its spec hash must not depend on how the manifest was reached.
  // Preflight reports a base that cannot be read.
  const realBase = await realpath(base).catch(() => base);
  return resolve(realBase, isInHome ? `.${path.slice(1)}` : path);
}

/** Reads and validates user data files. The result is keyed by each path as written in the manifest. */
export async function readUserData(
  files: readonly UserDataFile[],
  baseDirectory: string | null,
): Promise<Result<ReadonlyMap<string, UserData>>> {
  const results: Result<readonly [string, UserData]>[] = [];
  for (const file of files) results.push(await readUserDataFile(file, baseDirectory));
  const entries = all(results);
  return entries.ok ? ok(new Map(entries.value)) : entries;
}

async function readUserDataFile(
  file: UserDataFile,
  baseDirectory: string | null,
): Promise<Result<readonly [string, UserData]>> {
  if (baseDirectory === null && !isAbsolute(file.path))
    return fail(failure('working_directory_gone', { wanted: file.path }));
  const read = await readBounded(resolve(baseDirectory ?? '/', file.path), maxUserDataBytes);
  if (read.kind !== 'read')
    return fail(failure('user_data_unreadable', { ...file, problem: describeUserDataProblem(read, file.path) }));
  const completed = withCloudConfigHeader(read.bytes);
  const bytes = completed.length > maxUserDataBytes ? read.bytes : completed;
  const problem = checkUserData(bytes) ?? checkEncoding(bytes);
  if (problem !== null) return fail(failure('user_data_refused', { ...file, problem }));
  return ok([file.path, { bytes, sha256: createHash('sha256').update(bytes).digest('hex') }]);
}

/** cloud-init requires UTF-8 for configuration and MIME messages. Scripts may contain any bytes. */
function checkEncoding(bytes: Uint8Array): string | null {
  const kind = userDataKind(Buffer.from(bytes).toString('latin1'));
  if (kind === 'other' || isUtf8(bytes)) return null;
  // A MIME message is embedded unchanged. One bad part makes cloud-init drop all parts, including the login user.
  return kind === 'multipart'
    ? 'is a MIME message that is not valid UTF-8. Save it as UTF-8, or encode that part in base64'
    : 'is not valid UTF-8, so cloud-init would ignore it. Save it as UTF-8';
}

function describeUserDataProblem(read: FailedRead, path: string): string {
  switch (read.kind) {
    case 'too_large':
      return `larger than ${maxUserDataBytes} bytes`;
    case 'not_regular':
      return `is a ${read.what}, but user data must be a regular file`;
    case 'unreadable':
      if (read.code !== 'ENOENT') return `cannot be read (${read.code})`;
      return isAbsolute(path) ? 'there is no such file' : 'there is no such file next to the manifest';
  }
}

/** Implements the NewFiles port, which writes the manifest of `init`. */
export function createNewFiles(): NewFiles {
  return {
    replace(path, text) {
      return tryFileOperation({ path, doing: 'write it' }, async () => {
        const [target, { mode }] = [await realpath(path), await stat(path)];
        await replacePrivateFile(target, text);
        await chmod(target, mode);
      });
    },
    async create(path, text) {
      try {
        await writeFile(path, text, { flag: 'wx' });
        return ok(undefined);
      } catch (error) {
        if (errorCode(error) === 'EEXIST') return fail(failure('manifest_exists', { path }));
        return fail(fileFailure(error, { path, doing: 'write it' }));
      }
    },
  };
}
