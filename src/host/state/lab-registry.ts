// The user's labs and their project directories.
import { existsSync, lstatSync } from 'node:fs';
import { link, readdir, rename, unlink } from 'node:fs/promises';
import { join } from 'node:path';
import * as z from 'zod';
import { parseJson } from '../../core/base/schema.ts';
import { all, fail, failure, ok, type Result } from '../../core/errors/result.ts';
import { defaultLabName, isLabName, labDirectories } from '../../core/state/paths.ts';
import type { Directories, LabRecord, LabRegistry, RegisteredLab } from '../../ports/labs.ts';
import { ensureDirectory, renameWithoutReplacing, replacePrivateFile } from '../files/atomic-write.ts';
import {
  ancestorsOf,
  errorCode,
  fileFailure,
  fileIdentity,
  listDirectory,
  readPrivateFile,
  realPath,
  removeIfKind,
} from '../files/fs.ts';
import { findDefaultManifest } from '../files/inputs.ts';
import { readGitLink } from '../git/checkout.ts';
import { findWorkingTree } from '../git/pointers.ts';
import { repositoryMarks } from '../git/repository.ts';
import { doubtRemoval, worktreeMarks } from '../git/worktree-removal.ts';
import { labDirectoryOf, type LayoutOptions, registryDirectory } from './layout.ts';
import { readRemoteRecord, removeRemoteRecord, writeRemoteRecord } from './remote-lab.ts';

type Env = LayoutOptions['env'];

const maxRecordBytes = 64 * 1024;

const recordSchema = z.object({
  project: z.string().startsWith('/'),
  /** Recognizes the project directory after a rename. */
  identity: z.string().nullable(),
  priority: z.int(),
  isSecondary: z.literal(true).optional(),
  /** Recognizes other clones, also after the project was deleted. */
  repository: z.array(z.string()).optional(),
  worktree: z.record(z.enum(['recordPath', 'repository', 'record', 'gitFile']), z.string()).optional(),
});

export const labRegistry: LabRegistry = {
  read: readRegistry,
  write: (env, lab) => storeRecord(env, lab, rename),
  add: (env, lab) => storeRecord(env, lab, renameWithoutReplacing),
  remove: removeRecord,
  doubtRemoval: (env, { name, worktree }) => doubtRemoval(worktree, linkPath(env, name)),
  directoryOf: labDirectoryOf,
  contents: labContents,
  diskUsageBytes,
  readRemote: readRemoteRecord,
  writeRemote: writeRemoteRecord,
  removeRemote: removeRemoteRecord,
};

export const directories: Directories = {
  realPath,
  ancestorsOf,
  identity: fileIdentity,
  worktreeMarks,
  repositoryMarks,
  gitLink: readGitLink,
  findManifest: findDefaultManifest,
};

/** Reads every lab. A damaged record fails the whole read, because skipping it would send its project to another lab. */
async function readRegistry(env: Env): Promise<Result<readonly RegisteredLab[]>> {
  const entries = await listDirectory(registryDirectory(env));
  if (!entries.ok) return entries;
  const names = entries.value.map((entry) => entry.replace(/\.json$/u, '')).filter(isLabName);
  // The directory of this lab is outside the registry.
  if ((await labContents(labDirectoryOf(env, defaultLabName))) !== 'nothing') names.unshift(defaultLabName);
  return all(await Promise.all([...new Set(names)].map((name) => readRecord(env, name))));
}

async function readRecord(env: Env, name: string): Promise<Result<RegisteredLab>> {
  const path = recordPath(env, name);
  const text = await readPrivateFile(path, { maxBytes: maxRecordBytes });
  if (!text.ok) return text;
  const lab = { name, home: labDirectoryOf(env, name) };
  if (text.value === null) return ok({ ...lab, project: null, identity: null, priority: 0 });
  const record = recordSchema.safeParse(parseJson(text.value)).data;
  if (record === undefined) return fail(failure('lab_record_damaged', { name, path }));
  return ok({ ...lab, ...record, project: realPath(record.project) });
}

async function storeRecord(
  env: Env,
  { name, project, priority, isSecondary, identity = fileIdentity(project), ...known }: LabRecord,
  publish: typeof renameWithoutReplacing,
): Promise<Result<boolean>> {
  const created = await ensureDirectory(realPath(registryDirectory(env)));
  if (!created.ok) return created;
  const path = recordPath(env, name);
  const isInRepository = findWorkingTree(project) !== null;
  const isInPlace = identity === fileIdentity(project) && existsSync(project);
  const repository = isInRepository && isInPlace ? repositoryMarks(project) : known.repository;
  const worktree = isInPlace ? await worktreeMarks(project) : known.worktree;
  try {
    const record = { project, identity, priority, isSecondary, repository, worktree };
    await replacePrivateFile(path, `${JSON.stringify(record)}\n`, publish);
    if (isInPlace) await unlink(linkPath(env, name)).catch(() => undefined);
    // A link cannot cross file systems. Without it, the lab is deleted only by name.
    if (isInPlace && worktree) await link(join(project, '.git'), linkPath(env, name)).catch(() => undefined);
    return ok(true);
  } catch (error) {
    return errorCode(error) === 'EEXIST' ? ok(false) : fail(fileFailure(error, { path, doing: 'write it' }));
  }
}

async function removeRecord(env: Env, name: string): Promise<Result<void>> {
  await unlink(linkPath(env, name)).catch(() => undefined);
  return removeIfKind(recordPath(env, name), 'file');
}

function recordPath(env: Env, name: string): string {
  return join(registryDirectory(env), `${name}.json`);
}

function linkPath(env: Env, name: string): string {
  return join(registryDirectory(env), `${name}.worktree`);
}

/** Classifies a lab directory without reading its state. `data` means that it has nodes or retained disks. */
async function labContents(home: string): Promise<'data' | 'state' | 'nothing'> {
  const hasEntries = async (directory: string): Promise<boolean> => {
    const entries = await listDirectory(join(home, directory));
    return !entries.ok || entries.value.length > 0;
  };
  if ((await hasEntries(labDirectories.nodes)) || (await hasEntries(labDirectories.disks))) return 'data';
  const remote = await readRemoteRecord(home);
  if (!remote.ok || remote.value?.inUse === true) return 'data';
  return remote.value !== null || (await hasEntries(labDirectories.state)) ? 'state' : 'nothing';
}

/** Sums the allocated space of a lab's files. Hard-linked base images are shared with the cache and do not count. */
async function diskUsageBytes(directory: string): Promise<number> {
  let bytes = 0;
  for (const name of await readdir(directory).catch(() => [])) {
    const path = join(directory, name);
    const stats = lstatSync(path, { throwIfNoEntry: false });
    if (stats?.isDirectory() === true) bytes += await diskUsageBytes(path);
    else if (stats?.nlink === 1) bytes += stats.blocks * 512;
  }
  return bytes;
}
