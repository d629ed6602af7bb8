// Receives a download in a temporary directory, and renames each complete file to its destination.
import { constants, createReadStream, createWriteStream, type Stats } from 'node:fs';
import * as fs from 'node:fs/promises';
import { basename, dirname, isAbsolute } from 'node:path';
import { pipeline } from 'node:stream/promises';
import type { Programs } from '../../ports/host.ts';
import { errorCode } from '../files/fs.ts';
import { newScratchPath, removeLeftovers, type ScratchLocation } from '../system/scratch-directory.ts';

interface Download {
  readonly programs: Programs;
  readonly processes: ScratchLocation['processes'];
  /** Keeps the times and modes of the received files. */
  readonly preserve: boolean;
  /** Writes to `path` instead of the destination. Returns the test for a complete file, or null to keep nothing. */
  readonly receive: (path: string) => Promise<IsComplete | null>;
}

export type IsComplete = (path: string, sizeBytes: number) => boolean;

interface Merge extends Download {
  readonly isComplete: IsComplete;
  readonly problems: string[];
}

const maxLinks = 40;
const filesPerProgram = 200;
/** After any other error, such as a full disk, writing in place could destroy the file. */
const refusals = new Set(['EACCES', 'EPERM', 'EROFS', 'EBUSY', 'EINVAL', 'ENOENT', 'ENOTSUP', 'EXDEV']);

// Paths below are Latin-1 strings, which keep the bytes of a name in any encoding.
const bytes = (path: string): Buffer => Buffer.from(path, 'latin1');
const toText = (path: string): string => bytes(path).toString();
const fromText = (text: string): string => Buffer.from(text).toString('latin1');
const statIfPresent = (path: string): Promise<Stats | null> => fs.stat(bytes(path)).catch(() => null);

/** Returns a message for each file that could not be written. */
export async function stageDownload(destination: string, download: Download): Promise<readonly string[]> {
  const problems: string[] = [];
  await collectProblem(problems, fromText(destination), async () => {
    const existing = await statIfPresent(fromText(destination));
    const isDirectory = existing?.isDirectory() === true;
    const target = await followLinks(fromText(destination));
    const directory = isDirectory ? target : dirname(target);
    const receiveInto = async (stage: string): Promise<void> => {
      const path = `${stage}/${isDirectory ? 'files' : basename(target)}`;
      if (isDirectory) await fs.mkdir(bytes(path));
      const isComplete = await download.receive(toText(path));
      if (isComplete === null) return;
      const merge = { ...download, isComplete, problems };
      await mergeEntries(merge, isDirectory ? path : stage, directory, true);
    };
    // A path such as /dev/stdout can stand for a file that another process holds open.
    const isStream = existing?.isFile() === isDirectory || /^\/(?:dev\/(?:std|fd\/)|proc\/)/u.test(destination);
    if (isStream || !(await withStage(download, directory, receiveInto))) await download.receive(destination);
  });
  return problems;
}

/** Returns false if the directory does not accept new entries. */
async function withStage(
  { processes }: Download,
  directory: string,
  work: (stage: string) => Promise<void>,
): Promise<boolean> {
  const parent = await fs.realpath(bytes(directory));
  const location = { parent, prefix: '.paddock-copy-', processes };
  const stage = newScratchPath(location);
  await attempt(() => removeLeftovers(location));
  if (!(await attempt(() => fs.mkdir(stage, 0o700)))) return false;
  try {
    await work(fromText(stage));
    return true;
  } finally {
    await openDirectories(fromText(stage));
    await fs.rm(stage, { recursive: true, force: true });
  }
}

/** A received directory can be read-only. */
async function openDirectories(path: string): Promise<void> {
  await attempt(() => fs.chmod(bytes(path), 0o700));
  for (const entry of await fs.readdir(bytes(path), { withFileTypes: true, encoding: 'latin1' }))
    if (entry.isDirectory()) await openDirectories(`${path}/${entry.name}`);
}

interface Received {
  readonly path: string;
  readonly stats: Stats;
  readonly target: string;
}

/** `isAlike`: `source` has inherited the file system, the group and the default ACL of `directory`. */
async function mergeEntries(merge: Merge, source: string, directory: string, isAlike: boolean): Promise<void> {
  const files: Received[] = [];
  for (const name of await fs.readdir(bytes(source), 'latin1')) {
    const [path, target] = [`${source}/${name}`, `${directory}/${name}`];
    const entry = { path, stats: await fs.stat(bytes(path)), target };
    await collectProblem(merge.problems, target, async () => {
      if (entry.stats.isDirectory()) return mergeDirectory(merge, entry, isAlike);
      if (!merge.isComplete(toText(path), entry.stats.size)) return;
      const real = await followLinks(target);
      if (real === target) files.push(entry);
      else await restage(merge, [{ ...entry, target: real }], dirname(real));
    });
  }
  if (files.length > 0) await (isAlike ? installFiles(merge, files, source) : restage(merge, files, directory));
}

async function mergeDirectory(merge: Merge, { path, stats, target }: Received, isAlike: boolean): Promise<void> {
  const isReadOnly = (stats.mode & 0o700) !== 0o700;
  if (isReadOnly) await fs.chmod(bytes(path), stats.mode | 0o700);
  const isNew = (await statIfPresent(target))?.isDirectory() !== true;
  if (isNew) await fs.mkdir(bytes(target), (stats.mode & 0o1777) | 0o700);
  await mergeEntries(merge, path, target, isAlike && isNew);
  if (merge.preserve) await attempt(() => fs.utimes(bytes(target), stats.atime, stats.mtime));
  if (isReadOnly) await attempt(() => fs.chmod(bytes(target), stats.mode));
}

/** Installs files through a stage in their own directory. */
async function restage(merge: Merge, files: readonly Received[], directory: string): Promise<void> {
  const isStaged = await withStage(merge, directory, async (stage) => {
    const moved: Received[] = [];
    for (const file of files) {
      const path = `${stage}/${basename(file.target)}`;
      await write(file.path, path, { mode: file.stats.mode });
      await fs.unlink(bytes(file.path));
      moved.push({ ...file, path });
    }
    await installFiles(merge, moved, stage);
  });
  if (isStaged) return;
  for (const file of files) await collectProblem(merge.problems, file.target, () => installFile(merge, file));
}

async function installFiles(merge: Merge, files: readonly Received[], stage: string): Promise<void> {
  const existing: string[] = [];
  for (const { target } of files) if ((await statIfPresent(target))?.isFile() === true) existing.push(target);
  await copyAttributes(merge, existing, stage);
  for (const file of files) await collectProblem(merge.problems, file.target, () => installFile(merge, file));
}

/** An existing file keeps its owner and its hard links, even if it must be written in place for that. */
async function installFile({ preserve }: Merge, { path, stats, target }: Received): Promise<void> {
  const old = await statIfPresent(target);
  if (old !== null) await fs.access(bytes(target), constants.W_OK);
  const applyPreserve = async (file: string): Promise<void> => {
    if (!preserve) return;
    await attempt(() => fs.chmod(bytes(file), stats.mode));
    await attempt(() => fs.utimes(bytes(file), stats.atime, stats.mtime));
  };
  const replace = async (): Promise<void> => {
    if (old !== null) {
      await fs.chown(bytes(path), old.uid, old.gid);
      await fs.chmod(bytes(path), old.mode);
    }
    await applyPreserve(path);
    await fs.rename(bytes(path), bytes(target));
  };
  if ((old === null || (old.isFile() && old.nlink === 1)) && (await attempt(replace))) return;
  await overwrite(path, target, old);
  await applyPreserve(target);
}

/** The target grows first, so a full disk leaves its old data. */
async function overwrite(path: string, target: string, old: Stats | null): Promise<void> {
  if (old?.isFile() === true) {
    try {
      await write(path, target, { start: old.size, flags: 'r+' });
    } catch (error) {
      await fs.truncate(bytes(target), old.size);
      throw error;
    }
  }
  await write(path, target, {});
}

function write(path: string, target: string, options: { start?: number; flags?: string; mode?: number }) {
  return pipeline(
    createReadStream(bytes(path), { start: options.start ?? 0 }),
    createWriteStream(bytes(target), options),
  );
}

/** Node.js cannot copy ACLs and SELinux labels. GNU cp can, and other versions refuse the options. */
async function copyAttributes({ programs }: Download, files: readonly string[], directory: string): Promise<void> {
  const options = ['-aL', '--attributes-only', '--no-preserve=timestamps,links', '-t', toText(directory)];
  for (let start = 0; start < files.length; start += filesPerProgram) {
    const paths = files.slice(start, start + filesPerProgram).map(toText);
    await programs.run({ executable: 'cp', arguments: [...options, ...paths], timeoutMs: 60_000 });
  }
}

/** Unlike `realpath`, this also follows a link to a missing file. */
async function followLinks(start: string): Promise<string> {
  let path = start;
  for (let count = 0; count < maxLinks; count += 1) {
    const link = await fs.readlink(bytes(path), 'latin1').catch(() => null);
    if (link === null) return path;
    path = isAbsolute(link) ? link : `${dirname(path)}/${link}`;
  }
  return fs.realpath(bytes(path), 'latin1');
}

/** Returns false if the system does not allow the change. Throws other system errors. */
async function attempt(change: () => Promise<unknown>): Promise<boolean> {
  try {
    await change();
    return true;
  } catch (error) {
    if (refusals.has(errorCode(error))) return false;
    throw error;
  }
}

/** As with scp, one failed file does not stop the others. */
async function collectProblem(problems: string[], path: string, work: () => Promise<void>): Promise<void> {
  try {
    await work();
  } catch (error) {
    if (!(error instanceof Error && 'syscall' in error)) throw error;
    problems.push(`${toText(path)}: ${error.message.replace(/^\w+: ([^,]*).*/su, '$1')}`);
  }
}
