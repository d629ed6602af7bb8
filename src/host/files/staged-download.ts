// Receives a download in a temporary directory, and renames each complete file to its destination.
import { constants, createReadStream, createWriteStream, type Stats } from 'node:fs';
import * as fs from 'node:fs/promises';
import { basename, dirname, isAbsolute } from 'node:path';
import { pipeline } from 'node:stream/promises';
import type { Programs } from '../../ports/host.ts';
import { errorCode } from './fs.ts';
import { newScratchPath, removeLeftovers, type ScratchLocation } from './scratch-directory.ts';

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
const refusals = new Set(['EACCES', 'EPERM', 'EROFS', 'EBUSY', 'EINVAL', 'ENOENT', 'ENOTSUP']);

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
    const receiveInto = async (stage: string): Promise<void> => {
      const path = `${stage}/${isDirectory ? 'files' : basename(target)}`;
      if (isDirectory) await fs.mkdir(bytes(path));
      const isComplete = await download.receive(toText(path));
      if (isComplete === null) return;
      const merge = { ...download, isComplete, problems };
      await (isDirectory ? mergeEntries(merge, path, target) : mergeEntries(merge, stage, dirname(target)));
    };
    // A path such as /dev/stdout can stand for a file that another process holds open.
    const isStream = existing?.isFile() === isDirectory || /^\/(?:dev\/(?:std|fd\/)|proc\/)/u.test(destination);
    if (isStream || !(await withStage(download, isDirectory ? target : dirname(target), receiveInto)))
      await download.receive(destination);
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

async function mergeEntries(merge: Merge, source: string, directory: string): Promise<void> {
  const [from, to] = await Promise.all([fs.stat(bytes(source)), fs.stat(bytes(directory))]);
  const isAlike = from.dev === to.dev && (from.gid === to.gid || ((from.mode | to.mode) & 0o2000) === 0);
  const files = new Map<string, Stats>();
  const existing: string[] = [];
  for (const name of await fs.readdir(bytes(source), 'latin1')) {
    const [path, target] = [`${source}/${name}`, `${directory}/${name}`];
    const stats = await fs.stat(bytes(path));
    if (stats.isDirectory()) {
      await collectProblem(merge.problems, target, () => mergeDirectory(merge, { path, stats }, target));
    } else if (merge.isComplete(toText(path), stats.size)) {
      files.set(name, stats);
      if ((await statIfPresent(target))?.isFile() === true) existing.push(target);
    }
  }
  await copyAttributes(merge, existing, source);
  for (const [name, stats] of files) {
    const [file, target] = [{ path: `${source}/${name}`, stats }, `${directory}/${name}`];
    await collectProblem(merge.problems, target, () => installFile(merge, file, target, isAlike));
  }
}

interface Received {
  readonly path: string;
  readonly stats: Stats;
}

async function mergeDirectory(merge: Merge, { path, stats }: Received, target: string): Promise<void> {
  const isReadOnly = (stats.mode & 0o700) !== 0o700;
  if (isReadOnly) await fs.chmod(bytes(path), stats.mode | 0o700);
  await fs.mkdir(bytes(target), { recursive: true, mode: (stats.mode & 0o1777) | 0o700 });
  await mergeEntries(merge, path, target);
  if (merge.preserve) await attempt(() => fs.utimes(bytes(target), stats.atime, stats.mtime));
  if (isReadOnly) await attempt(() => fs.chmod(bytes(target), stats.mode));
}

/** `isAlike`: the file was created as it would have been beside its target. */
async function installFile(merge: Merge, { path, stats }: Received, name: string, isAlike: boolean): Promise<void> {
  const old = await statIfPresent(name);
  const target = await followLinks(name);
  if (old !== null) await fs.access(bytes(name), constants.W_OK);
  const preserve = async (file: string): Promise<void> => {
    if (!merge.preserve) return;
    await attempt(() => fs.chmod(bytes(file), stats.mode));
    await attempt(() => fs.utimes(bytes(file), stats.atime, stats.mtime));
  };
  const replaceWith = (file: string): Promise<boolean> =>
    attempt(async () => {
      if (old !== null) {
        await fs.chown(bytes(file), old.uid, old.gid);
        await fs.chmod(bytes(file), old.mode);
      }
      await preserve(file);
      await fs.rename(bytes(file), bytes(target));
    });
  const replaceWithCopy = async (): Promise<boolean> => {
    let isReplaced = false;
    await withStage(merge, dirname(target), async (stage) => {
      const file = `${stage}/${basename(target)}`;
      await write(path, file, { mode: stats.mode });
      await copyAttributes(merge, old === null ? [] : [target], stage);
      isReplaced = await replaceWith(file);
    });
    return isReplaced;
  };
  if (old === null || (old.isFile() && old.nlink === 1)) {
    const isReplaced = await (isAlike && target === name ? replaceWith(path) : replaceWithCopy()).catch((error) => {
      // A bind mount has the device number of its source.
      if (errorCode(error) !== 'EXDEV') throw error;
      return replaceWithCopy();
    });
    if (isReplaced) return;
  }
  await overwrite(path, name, old);
  await preserve(name);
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
  return pipeline(createReadStream(bytes(path), { start: options.start ?? 0 }), createWriteStream(bytes(target), options));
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
