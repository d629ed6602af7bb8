// Streams the copy of a checkout as a tar archive, which a guest can unpack without Git.
import { closeSync, fstatSync, lstatSync, openSync, readdirSync, readlinkSync, readSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { type TarEntry, tarBlocks } from '../archive/tar-stream.ts';
import { safeReadFlags } from '../files/fs.ts';
import { buildGitDirectory } from './git-directory.ts';
import { type GitHost, type Repository, UnusableCheckout } from './repository.ts';

const readBytes = 2 ** 20;

/** The working files travel while Git packs the history in `scratch`. Throws UnusableCheckout and file system errors. */
export async function* archiveCheckout(
  host: GitHost,
  repositories: readonly Repository[],
  scratch: string,
): AsyncGenerator<Buffer> {
  const root = repositories[0]?.tree ?? '';
  const failed = new AbortController();
  const signal = AbortSignal.any([failed.signal, host.signal]);
  const build = async (): Promise<void> => {
    for (const each of repositories)
      await buildGitDirectory({ ...host, signal }, each, scratch + each.tree.slice(root.length));
  };
  const building = build();
  const settled = building.catch(() => undefined);
  try {
    const submodules = new Set(repositories.flatMap((each) => [...each.submodules]));
    const files = repositories.flatMap((each) => each.files);
    yield* tarBlocks(
      entriesOf(root, files, (path) => submodules.has(path)),
      { isLast: false },
    );
    await building;
    const built = readdirSync(scratch, { recursive: true, encoding: 'utf8' }).map((name) => join(scratch, name));
    yield* tarBlocks(entriesOf(scratch, built, () => true));
  } finally {
    failed.abort();
    await settled;
  }
}

/** Like Git, it takes a path behind a symbolic link for missing. */
function* entriesOf(
  root: string,
  paths: readonly string[],
  keepsDirectory: (path: string) => boolean,
): Generator<TarEntry> {
  const directories = new Map([[root, true]]);
  const isDirectory = (path: string): boolean => {
    const answer =
      directories.get(path) ??
      (isDirectory(dirname(path)) && lstatSync(path, { throwIfNoEntry: false })?.isDirectory() === true);
    directories.set(path, answer);
    return answer;
  };
  for (const path of paths) {
    const stats = isDirectory(dirname(path)) ? lstatSync(path, { throwIfNoEntry: false }) : undefined;
    const empty = { name: path.slice(root.length + 1), mode: 0o755, sizeBytes: 0, chunks: [] };
    if (stats?.isSymbolicLink() === true) yield { ...empty, type: 'SymbolicLink', linkpath: readlinkSync(path) };
    else if (stats?.isDirectory() === true && keepsDirectory(path)) yield { ...empty, type: 'Directory' };
    if (stats?.isFile() !== true) continue;
    const file = openSync(path, safeReadFlags);
    try {
      const { size, mode, mtime } = fstatSync(file);
      yield { ...empty, mode: mode & 0o777, mtime, sizeBytes: size, chunks: chunksOf(path, file, size) };
    } finally {
      closeSync(file);
    }
  }
}

function* chunksOf(path: string, file: number, sizeBytes: number): Generator<Buffer> {
  for (let offset = 0; offset < sizeBytes; offset += readBytes) {
    const chunk = Buffer.allocUnsafe(Math.min(readBytes, sizeBytes - offset));
    if (readSync(file, chunk, { position: offset }) < chunk.length)
      throw new UnusableCheckout(path, 'changed while it was read');
    yield chunk;
  }
}
