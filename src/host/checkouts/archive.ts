// Streams the copy of a checkout as a tar archive, which a guest can unpack without Git.
import { createReadStream, createWriteStream } from 'node:fs';
import { mkdir, rm } from 'node:fs/promises';
import { join, relative } from 'node:path';
import { pipeline } from 'node:stream/promises';
import { setTimeout as sleep } from 'node:timers/promises';
import { isDeepStrictEqual } from 'node:util';
import { type TarEntry, tarBlocks } from '../archive/tar-stream.ts';
import { inEqualChunks } from '../provision/tree-archive.ts';
import { listTree } from '../system/scratch-directory.ts';
import { checkOutRecorded, packHistory, startGitDirectory, writeCopiedList } from './git-directory.ts';
import { findSkippedHooks, hookPlanner, writeHooks } from './hooks.ts';
import { type GitHost, type Repository, UnusableCheckout } from './repository.ts';
import { ChangedFile, type FileStamp, readEntries, type SentFiles, stampFiles } from './working-files.ts';

const [maxAttempts, pauseMs] = [4, 500];

interface Source {
  readonly host: GitHost;
  readonly findRepositories: () => Promise<readonly Repository[]>;
  readonly onSkippedHooks: (hooks: readonly string[]) => void;
}

/** A repository, and its directories in the scratch directory. */
interface Part {
  readonly repository: Repository;
  /** Holds only the Git directory of the copy. */
  readonly tree: string;
  /** Holds the files that the node gets instead of the host's. Git never reads them. */
  readonly substitutes: string;
  readonly sent: SentFiles;
}

/**
 * The working files go to `scratch` first, so that the checkout must be still only briefly, however slow the guest is.
 * They travel while Git packs the history. Throws UnusableCheckout and file system errors.
 */
export async function* archiveCheckout(source: Source, scratch: string): AsyncGenerator<Buffer> {
  const parts = await saveOneState(source, scratch);
  const failed = new AbortController();
  const host = { ...source.host, signal: AbortSignal.any([failed.signal, source.host.signal]) };
  const build = async (): Promise<void> => {
    for (const part of parts) {
      await packHistory(host, part);
      await writeCopiedList(host, part);
    }
  };
  const building = build();
  const settled = building.catch(() => undefined);
  try {
    yield* createReadStream(join(scratch, 'files.tar'), { highWaterMark: 2 ** 20 });
    await building;
    const root = join(scratch, 'tree');
    yield* tarBlocks(readEntries(root, stampFiles(root, listTree(root)), { keepsDirectory: () => true }));
  } finally {
    failed.abort();
    await settled;
  }
}

async function saveOneState(source: Source, scratch: string): Promise<readonly Part[]> {
  for (let attempt = 1; ; attempt += 1) {
    try {
      return await saveState(source, scratch);
    } catch (error) {
      if (!(error instanceof ChangedFile)) throw error;
      const remedy = 'Stop the program that writes there, or add the file to .gitignore';
      if (attempt === maxAttempts)
        throw new UnusableCheckout(error.path, `changed during the last of ${maxAttempts} attempts. ${remedy}`);
    }
    await rm(scratch, { recursive: true });
    await mkdir(scratch, { mode: 0o700 });
    await sleep(pauseMs);
  }
}

/** Saves everything that can change. Objects cannot. Throws ChangedFile if the result may mix two states. */
async function saveState(source: Source, scratch: string): Promise<readonly Part[]> {
  const { host } = source;
  const repositories = await source.findRepositories();
  const root = repositories[0]?.tree ?? '';
  const paths = repositories.flatMap(({ files }) => files);
  const stamps = stampFiles(root, paths);
  const planHooks = hookPlanner(repositories, host.env);
  const parts: Part[] = [];
  const entries: Iterable<TarEntry>[] = [];
  try {
    for (const [index, repository] of repositories.entries()) {
      const prefix = relative(root, repository.tree);
      const [tree, substitutes] = [join(scratch, 'tree', prefix), join(scratch, String(index))];
      const part = { repository, tree, substitutes, sent: new Map() };
      const hooks = planHooks(repository);
      await mkdir(substitutes);
      await startGitDirectory(host, repository, tree, hooks.settings);
      await writeHooks(hooks, part);
      await checkOutRecorded(host, part, stamps);
      parts.push(part);
      entries.push(entriesOf(part, stamps, prefix));
    }
    const archive = inEqualChunks(tarBlocks(concat(entries), { isLast: false }));
    await pipeline(archive, createWriteStream(join(scratch, 'files.tar')), { signal: host.signal });
  } catch (error) {
    // A change explains a failure, such as a missing file.
    const change = host.signal.aborted ? null : await findChange(source, repositories, stamps);
    throw change === null || error instanceof ChangedFile ? error : new ChangedFile(change.path);
  }
  const change = await findChange(source, repositories, stamps);
  if (change?.isHarmless === false) throw new ChangedFile(change.path);
  source.onSkippedHooks(findSkippedHooks(repositories, host.env));
  return parts;
}

function* entriesOf(
  { repository, substitutes, sent }: Part,
  stamps: ReadonlyMap<string, FileStamp>,
  prefix: string,
): Generator<TarEntry> {
  const { tree, files, hidden, submodules, objectFormat } = repository;
  const options = { prefix, hashed: { objectFormat, sent }, keepsDirectory: (path: string) => submodules.has(path) };
  const own = files.filter((path) => !hidden.has(path)).map((path) => [path, stamps.get(path)] as const);
  yield* readEntries(tree, own, options);
  yield* readEntries(substitutes, stampFiles(substitutes, listTree(substitutes)), options);
}

/** If only one file has changed, the copy is the state at the moment when that file was read. That admits an untracked log. */
async function findChange(
  source: Source,
  before: readonly Repository[],
  stamps: ReadonlyMap<string, FileStamp>,
): Promise<{ readonly path: string; readonly isHarmless: boolean } | null> {
  const root = before[0]?.tree ?? '';
  // The next attempt reports a lasting problem, such as an unfinished rebase.
  const after = await source.findRepositories().catch(() => []);
  const paths = [...stamps.keys(), ...after.flatMap(({ files }) => files.filter((path) => !stamps.has(path)))];
  const now = stampFiles(root, paths);
  const changed = paths.filter((path) => stamps.get(path)?.version !== now.get(path)?.version);
  const [path] = changed;
  if (!isDeepStrictEqual(before, after)) return { path: path ?? root, isHarmless: false };
  if (path === undefined) return null;
  return { path, isHarmless: changed.length === 1 && before.some(({ untracked }) => untracked.has(path)) };
}

function* concat<T>(lists: readonly Iterable<T>[]): Generator<T> {
  for (const list of lists) yield* list;
}
