// The files that Ansible's `password` lookups have created in a lab directory. They belong with the lab's disks, which
// hold the same passwords. A template refers to a set of them that stays in the cache of this machine, so the server of a
// remote lab neither reads nor supplies a file that Ansible uses.
import { hash } from 'node:crypto';
import { lstat, readdir, rm, utimes } from 'node:fs/promises';
import { dirname, join } from 'node:path';
import { passwordFilesSchema } from '../../core/archive/description.ts';
import type { Uuid } from '../../core/base/primitives.ts';
import { parseJson } from '../../core/base/schema.ts';
import { fail, ok, type Result } from '../../core/errors/result.ts';
import { cachePaths } from '../../core/image/records.ts';
import { labPaths } from '../../core/state/paths.ts';
import type { PasswordStore } from '../../ports/provision.ts';
import type { Layout } from '../../ports/state.ts';
import { ensureDirectory, replacePrivateFile } from '../files/atomic-write.ts';
import { errorCode, fileFailure, readPrivateFile, realPath, removeTree, tryFileOperation } from '../files/fs.ts';
import { type LayoutOptions, registryDirectory } from '../state/layout.ts';

type Env = LayoutOptions['env'];
type Directories = Pick<Layout, 'home' | 'cache'>;

/** The text of each file, by its path in the password directory. */
type Passwords = ReadonlyMap<string, string>;

const maxFileBytes = 16 * 2 ** 20;
/** A template whose set has been deleted is a miss. */
const maxSavedSets = 256;

export function createPasswordStore(layout: Directories): PasswordStore {
  return {
    async exportPasswords() {
      const own = await readPasswords(layout.home);
      return own.ok ? ok([...own.value]) : own;
    },
    // ansible/paddock_passwords.py moves a file out of `imported` when a lookup asks for it. A server may have sent the list.
    importPasswords(files) {
      const apart = (name: string): string => name.replace(/^(?:imported\/)?/u, 'imported/');
      const checked = passwordFilesSchema.parse(files);
      return replacePasswords(layout.home, new Map(checked.map(([name, text]) => [apart(name), text])));
    },
    savePasswords: () => saveSet(layout),
    checkPasswords: async (id) => (await findLacking(layout, id)) !== null,
    async restorePasswords(id) {
      const lacking = await findLacking(layout, id);
      if (lacking === null) return ok(false);
      await utimes(setFile(layout, id), new Date(), new Date()).catch(() => undefined);
      const written = await writePasswords(layout.home, lacking);
      return written.ok ? ok(true) : written;
    },
  };
}

/** The arguments are lab directories. The target must have no disks of its own, because it loses its passwords. */
export async function copyPasswords(source: string, target: string): Promise<Result<void>> {
  const passwords = await readPasswords(source);
  return passwords.ok ? replacePasswords(target, passwords.value) : passwords;
}

async function replacePasswords(home: string, passwords: Passwords): Promise<Result<void>> {
  const removed = await removeTree(join(home, labPaths.passwords));
  return removed.ok ? writePasswords(home, passwords) : removed;
}

/** Keeps the passwords of a remote lab that this machine is about to forget, for `reclaimPasswords`. */
export async function setAsidePasswords(home: string, env: Env, labId: Uuid): Promise<Result<void>> {
  const passwords = await readPasswords(home);
  if (!passwords.ok || passwords.value.size === 0) return passwords.ok ? ok(undefined) : passwords;
  const directory = detachedDirectory(env, labId);
  const created = await ensureDirectory(directory);
  return created.ok ? writePasswords(directory, passwords.value) : created;
}

export async function reclaimPasswords(home: string, env: Env, labId: Uuid): Promise<Result<void>> {
  const directory = detachedDirectory(env, labId);
  const passwords = await readPasswords(directory);
  const written = passwords.ok ? await writePasswords(home, passwords.value) : passwords;
  return written.ok ? removeTree(directory) : written;
}

/** No lab can have this name. */
function detachedDirectory(env: Env, labId: Uuid): string {
  return join(realPath(registryDirectory(env)), '.detached', labId);
}

async function readPasswords(home: string): Promise<Result<Passwords>> {
  const directory = join(home, labPaths.passwords);
  const passwords = new Map<string, string>();
  try {
    for (const name of (await readdir(directory, { recursive: true })).sort()) {
      const path = join(directory, name);
      if (name.endsWith('.ansible_lockfile') || (await lstat(path)).isDirectory()) continue;
      const text = await readPrivateFile(path, { maxBytes: maxFileBytes });
      if (!text.ok) return text;
      // A lookup that is still writing has an empty file.
      if (text.value !== null && text.value !== '') passwords.set(name, text.value);
    }
  } catch (error) {
    const isAbsent = passwords.size === 0 && ['ENOENT', 'ENOTDIR'].includes(errorCode(error));
    if (!isAbsent) return fail(fileFailure(error, { path: directory, doing: 'read it' }));
  }
  return ok(passwords);
}

async function writePasswords(home: string, passwords: Passwords): Promise<Result<void>> {
  for (const [name, text] of passwords) {
    const path = join(home, labPaths.passwords, name);
    const written = await writeSecret(path, text, home);
    if (!written.ok) return written;
  }
  return ok(undefined);
}

async function writeSecret(path: string, text: string, within?: string): Promise<Result<void>> {
  const created = await ensureDirectory(dirname(path), { within });
  return created.ok ? tryFileOperation({ path, doing: 'write it' }, () => replacePrivateFile(path, text)) : created;
}

async function saveSet(layout: Directories): Promise<Result<string | null>> {
  const own = await readPasswords(layout.home);
  if (!own.ok) return own;
  if (own.value.size === 0) return ok(null);
  const text = JSON.stringify([...own.value]);
  const id = hash('sha256', text);
  const path = setFile(layout, id);
  const written = await writeSecret(path, text);
  if (!written.ok) return written;
  // Another command may be deleting the same files.
  await removeOldSets(dirname(path)).catch(() => undefined);
  return ok(id);
}

async function removeOldSets(directory: string): Promise<void> {
  const sets: { readonly path: string; readonly usedAtMs: number }[] = [];
  for (const name of await readdir(directory)) {
    const path = join(directory, name);
    sets.push({ path, usedAtMs: (await lstat(path)).mtimeMs });
  }
  for (const { path } of sets.sort((a, b) => b.usedAtMs - a.usedAtMs).slice(maxSavedSets)) await rm(path);
}

/** The passwords of the set that the lab lacks. Null if either cannot be read, or if they disagree about a file. */
async function findLacking(layout: Directories, id: string): Promise<Passwords | null> {
  if (!/^[\da-f]{64}$/u.test(id)) return null;
  const text = await readPrivateFile(setFile(layout, id), { maxBytes: maxFileBytes });
  if (!text.ok || text.value === null || hash('sha256', text.value) !== id) return null;
  const [saved, own] = [passwordFilesSchema.safeParse(parseJson(text.value)), await readPasswords(layout.home)];
  if (!saved.success || !own.ok) return null;
  const differing = saved.data.filter(([name, password]) => own.value.get(name) !== password);
  return differing.some(([name]) => own.value.has(name)) ? null : new Map(differing);
}

function setFile({ cache }: Directories, id: string): string {
  return join(cache, cachePaths.passwords(process.getuid?.() ?? 0), `${id}.json`);
}
