// The files of a remote lab on this machine: the record of its server, and copies of the keys that reach its guests.
import { existsSync } from 'node:fs';
import { rmdir } from 'node:fs/promises';
import { basename, join } from 'node:path';
import { parseJson } from '../../core/base/schema.ts';
import { all, fail, failure, ok, type Result } from '../../core/errors/result.ts';
import { type RemoteRecord, remoteRecordName, remoteRecordSchema } from '../../core/remote/record.ts';
import { isFactFile, labDirectories, labPaths } from '../../core/state/paths.ts';
import { ensureDirectory, replacePrivateFile } from '../files/atomic-write.ts';
import {
  listDirectory,
  readPrivateFile,
  realPath,
  removeIfKind,
  removeKnownDirectory,
  removeTree,
  tryFileOperation,
} from '../files/fs.ts';
import { addIgnoreFile, removeIgnoreFile } from './git-ignore.ts';

const maxFileBytes = 1024 * 1024;

/** The start of the name of a login key that a cloned node still shares with its source. */
export const inheritedKeyPrefix = 'inherited-';

/** Returns null for a local lab. A damaged record fails, because its lab must not be mistaken for a local lab. */
export async function readRemoteRecord(home: string): Promise<Result<RemoteRecord | null>> {
  const path = join(home, remoteRecordName);
  // The layout reports an unusable lab directory.
  if (!existsSync(path)) return ok(null);
  const text = await readPrivateFile(path, { maxBytes: maxFileBytes });
  if (!text.ok) return text;
  if (text.value === null) return ok(null);
  const record = remoteRecordSchema.safeParse(parseJson(text.value));
  return record.success ? ok(record.data) : fail(failure('remote_record_damaged', { path }));
}

export async function writeRemoteRecord(home: string, record: RemoteRecord): Promise<Result<void>> {
  const created = await ensureDirectory(realPath(home));
  if (!created.ok) return created;
  await addIgnoreFile(home);
  return writeIfChanged(join(home, remoteRecordName), `${JSON.stringify(record)}\n`);
}

/** Deletes the record, the keys and, if nothing else is in it, the directory. */
export async function removeRemoteRecord(home: string): Promise<Result<void>> {
  const keys = await removeKeys(home);
  const removed = keys.ok ? await removeIfKind(join(home, remoteRecordName), 'file') : keys;
  if (!removed.ok) return removed;
  await removeIgnoreFile(home);
  await rmdir(home).catch(() => undefined);
  return removed;
}

/** `keys` maps names in the key directory to their text. */
export async function writeKeys(home: string, keys: ReadonlyMap<string, string>): Promise<Result<unknown>> {
  const directory = join(home, labDirectories.keys);
  const created = await ensureDirectory(directory, { within: home });
  if (!created.ok) return created;
  return all(await Promise.all([...keys].map(([name, text]) => writeIfChanged(join(directory, name), text))));
}

/** Also deletes the generated SSH configuration, the cached facts, the passwords and the ports of sessions. */
export async function removeKeys(home: string): Promise<Result<unknown>> {
  const cleared = all([
    await removeTree(join(home, labDirectories.rehearsal)),
    await removeTree(join(home, labDirectories.hostPorts)),
  ]);
  if (!cleared.ok) return cleared;
  const directory = join(home, labDirectories.keys);
  const names = await listDirectory(directory);
  if (!names.ok) return names;
  const fixed = [labPaths.loginKey, labPaths.knownHosts, labPaths.sshConfig].map((path) => basename(path));
  const own = names.value.filter((name) => fixed.includes(name) || name.startsWith(inheritedKeyPrefix));
  const removed = all(await Promise.all(own.map((name) => removeIfKind(join(directory, name), 'file'))));
  await rmdir(directory).catch(() => undefined);
  return removed.ok ? removeKnownDirectory(join(home, labDirectories.facts), isFactFile) : removed;
}

async function writeIfChanged(path: string, text: string): Promise<Result<void>> {
  const current = await readPrivateFile(path, { maxBytes: maxFileBytes });
  if (current.ok && current.value === text) return ok(undefined);
  return tryFileOperation({ path, doing: 'write it' }, () => replacePrivateFile(path, text));
}
