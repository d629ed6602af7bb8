// Commits the state as numbered, immutable files. link(2) acts as a compare-and-swap: only one writer can create
// version N + 1. Also prunes old versions and frees space so that a commit can succeed on a full disk.
import { randomBytes } from 'node:crypto';
import {
  closeSync,
  fstatSync,
  linkSync,
  lstatSync,
  openSync,
  readSync,
  statfsSync,
  statSync,
  unlinkSync,
  writeFileSync,
} from 'node:fs';
import { dirname, join } from 'node:path';
import { attempt } from '../../core/base/primitives.ts';
import { fail, failure, ok, type Result } from '../../core/errors/result.ts';
import { stateFormat } from '../../core/migrations/state.ts';
import type { LabState } from '../../core/state/model.ts';
import { checksumPrefix, stateJson } from '../../core/state/serialize.ts';
import type { Identifiers, Processes } from '../../ports/host.ts';
import type { SchemaBackup, DiskFullPolicy } from '../../ports/state.ts';
import { ensureDirectory, replacePrivateFile, type WriteFaults, createPrivateFile } from '../files/atomic-write.ts';
import { catchFileErrors, errorCode, readPrivateFile, safeReadFlags, syncPath, tryFileOperation } from '../files/fs.ts';
import { temporaryFileName, cachedFileInfo, listState, maxStateBytes, cacheFileInfo, versionFileName } from './read.ts';

export interface CommitOptions {
  readonly folder: string;
  /** The Paddock version, stored as `writtenBy`. */
  readonly version: string;
  /** The minimum number of state versions to retain. */
  readonly keep: number;
  readonly identifiers: Identifiers;
  readonly processes: Processes;
  readonly faults?: CommitFaults;
}

/** The steps of a commit, in order. Tests inject errors and crashes before each one. */
export type CommitPoint = 'write' | 'sync' | 'link' | 'check' | 'sync_folder' | 'prune' | 'done';

export interface CommitFaults extends WriteFaults {
  readonly before?: (point: CommitPoint) => void | Promise<void>;
}

interface CommitRequest {
  readonly directory: string;
  /** The version that this commit builds on (0 for none) and its file's first bytes, which include the checksum. */
  readonly base: { readonly version: number; readonly head: string };
  readonly bytes: Uint8Array;
  readonly keep: number;
  readonly processes: Processes;
  readonly faults: CommitFaults;
}

/** Commits `next` as the successor of `base`. Fails with `state_stale` if another writer committed first. */
export async function commitState(
  { base, next }: { readonly base: LabState | null; readonly next: LabState },
  store: CommitOptions,
): Promise<Result<LabState>> {
  // Only the first commit may create the lab directory. A later commit must not bring back a purged lab.
  const ready = base === null ? await createStateDirectory(store.folder) : await backUpOlderSchema(store.folder, base);
  if (!ready.ok) return ready;
  const head = base === null ? '' : (cachedFileInfo(base)?.head ?? encodeState(base, store.identifiers).head);
  return publishState(next, { version: base?.version ?? 0, head }, store);
}

/** Commits on top of a base identified only by number and fingerprint, so the base may be a damaged file. */
export async function publishState(
  next: LabState,
  base: CommitRequest['base'],
  store: CommitOptions,
): Promise<Result<LabState>> {
  const { folder: directory, keep, identifiers, processes, faults = {} } = store;
  const state: LabState = {
    ...next,
    schema: stateFormat.current,
    version: base.version + 1,
    writtenBy: store.version,
  };
  const { head, bytes } = encodeState(state, identifiers);
  const temporary = join(directory, temporaryFileName(state.version, processes.self(), identifiers.token()));
  const committed = await tryCommit(temporary, { directory, base, bytes, keep, processes, faults });
  if (!committed.ok) {
    removeQuietly(temporary);
    return committed;
  }
  cacheFileInfo(state, { text: head, schema: stateFormat.current });
  return ok(state);
}

async function createStateDirectory(directory: string): Promise<Result<void>> {
  const created = await ensureDirectory(directory);
  const error = created.ok ? undefined : created.failures.find((each) => each.reason === 'file_error');
  if (error === undefined) return created;
  const home = dirname(directory);
  return fail(failure('home_unusable', { home, part: home, problem: { kind: 'not_writable', code: error.code } }));
}

/**
 * One line of canonical JSON, with the SHA-256 of that JSON as its first key. `head` ends with that checksum. Converts
 * the text to bytes only once, because that conversion is the main cost of a commit after its two syncs.
 */
function encodeState(
  state: LabState,
  { sha256 }: Pick<Identifiers, 'sha256'>,
): { readonly head: string; readonly bytes: Uint8Array } {
  const json = Buffer.from(`${stateJson(state)}\n`);
  const head = checksumPrefix(sha256(json.subarray(0, -1)));
  return { head, bytes: Buffer.concat([Buffer.from(head), json.subarray(1)]) };
}

/**
 * The temporary file exists from before the base is checked until the link is verified, and pruning retains every
 * version from a live writer's base onward. However long this process is suspended, it therefore cannot link a
 * version number that was used and pruned, and its base is still there to verify.
 */
function tryCommit(temporary: string, request: CommitRequest): Promise<Result<void>> {
  return catchFileErrors({ path: request.directory, doing: 'write the state' }, async () => {
    const written = await writeTemporary(temporary, request);
    if (!written.ok) return written;
    const linked = await linkVersion(temporary, request);
    return linked.ok ? await finishCommit(temporary, request) : linked;
  });
}

/** Writes the temporary file and checks the base during its fsync. A missing directory means the lab was purged. */
async function writeTemporary(temporary: string, request: CommitRequest): Promise<Result<void>> {
  let baseCheck: Result<void> = ok(undefined);
  const duringSync = (): void => {
    baseCheck = checkBaseIsNewest(request);
  };
  try {
    await createPrivateFile(temporary, request.bytes, { faults: request.faults, duringSync });
    return baseCheck;
  } catch (error) {
    if (errorCode(error) === 'ENOENT') return staleFailure(request);
    throw error;
  }
}

/** Version numbers are contiguous, so checking two names avoids listing the directory. */
function checkBaseIsNewest(request: CommitRequest): Result<void> {
  const { directory, base } = request;
  if (base.version === 0) {
    const listing = listState(directory);
    if (!listing.ok) return listing;
    return listing.value.versions.length === 0 ? ok(undefined) : staleFailure(request);
  }
  const [baseFile, nextFile] = [base.version, base.version + 1].map((version) =>
    lstatSync(join(directory, versionFileName(version)), { throwIfNoEntry: false }),
  );
  return baseFile === undefined || nextFile !== undefined ? staleFailure(request) : ok(undefined);
}

async function linkVersion(temporary: string, request: CommitRequest): Promise<Result<void>> {
  const target = join(request.directory, versionFileName(request.base.version + 1));
  try {
    await request.faults.before?.('link');
    linkSync(temporary, target);
  } catch (error) {
    // ENOENT means that a writer far ahead of this one has pruned the temporary file.
    if (['EEXIST', 'ENOENT'].includes(errorCode(error))) return staleFailure(request);
    throw error;
  }
  await request.faults.before?.('check');
  if (isBaseUnchanged(request)) return ok(undefined);
  removeQuietly(target);
  return staleFailure(request);
}

/**
 * Compares content because version numbers restart after a purge. A process that was suspended during the purge must
 * not commit the old lab's state on top of the new lab's.
 */
function isBaseUnchanged({ directory, base }: Pick<CommitRequest, 'directory' | 'base'>): boolean {
  if (base.version === 0) return true;
  return readFileFingerprint(join(directory, versionFileName(base.version)), base.head.length) === base.head;
}

/** Compares only the version number and the checksum, so the cost does not grow with the lab. */
export function isNewest(directory: string, state: LabState): boolean {
  const head = cachedFileInfo(state)?.head;
  const listing = listState(directory);
  if (head === undefined || !listing.ok || listing.value.versions.at(-1) !== state.version) return false;
  try {
    return isBaseUnchanged({ directory, base: { version: state.version, head } });
  } catch {
    // The full read reports the error.
    return false;
  }
}

/** Syncs the directory and does housekeeping in the meantime. Housekeeping errors do not fail the commit. */
async function finishCommit(temporary: string, request: CommitRequest): Promise<Result<void>> {
  removeQuietly(temporary);
  const durable = makeDurable(request);
  await request.faults.before?.('prune');
  const newest = request.base.version + 1;
  // On a fast disk pruning costs as much as the sync, so let up to 10% more versions accumulate.
  const isDue = newest % (Math.floor(request.keep / 10) + 1) === 0;
  if (isDue) pruneVersions(request, newest);
  if (isDue || newest === 1) replenishReserve(request.directory, request.bytes.length);
  const result = await durable;
  await request.faults.before?.('done');
  return result;
}

async function makeDurable({ directory, faults }: CommitRequest): Promise<Result<void>> {
  try {
    await faults.before?.('sync_folder');
    await syncPath(directory);
    return ok(undefined);
  } catch (error) {
    return fail(failure('state_not_durable', { folder: directory, problem: errorCode(error) }));
  }
}

function staleFailure(request: CommitRequest): Result<void> {
  return fail(failure('state_stale', { version: request.base.version + 1 }));
}

function removeQuietly(path: string): void {
  try {
    unlinkSync(path);
  } catch {
    // The file is already gone, or a later commit will prune it.
  }
}

/** The errors for a symlink, a socket, a directory and a media failure. */
const unreadableCodes: ReadonlySet<string> = new Set(['ELOOP', 'ENXIO', 'EISDIR', 'EIO']);

/**
 * Identifies a state file by its first bytes, or by its inode if it is unreadable. Returns null if it is absent.
 * Throws other system errors.
 */
export function readFileFingerprint(path: string, length: number): string | null {
  try {
    return readHead(path, length) ?? readFileIdentity(path);
  } catch (error) {
    if (errorCode(error) === 'ENOENT') return null;
    if (unreadableCodes.has(errorCode(error))) return readFileIdentity(path);
    throw error;
  }
}

function readHead(path: string, length: number): string | null {
  const descriptor = openSync(path, safeReadFlags);
  try {
    if (!fstatSync(descriptor).isFile()) return null;
    const bytes = Buffer.alloc(length);
    return bytes.toString('latin1', 0, readSync(descriptor, bytes, 0, length, 0));
  } finally {
    closeSync(descriptor);
  }
}

function readFileIdentity(path: string): string {
  const { dev, ino, mode } = lstatSync(path);
  return [mode, dev, ino].join(':');
}

/** Durably backs up a base with an older schema before the first commit in the current schema. */
export async function backUpOlderSchema(directory: string, base: LabState): Promise<Result<void>> {
  const backup = schemaBackupOf(directory, base);
  if (backup === null) return ok(undefined);
  const text = await readPrivateFile(join(directory, versionFileName(base.version)), { maxBytes: maxStateBytes });
  if (!text.ok) return text;
  if (text.value === null) return fail(failure('state_stale', { version: base.version + 1 }));
  const original = text.value;
  // Concurrent backups are safe because they write the same bytes.
  return tryFileOperation({ path: backup.file, doing: 'back up the state before upgrading it' }, () =>
    replacePrivateFile(backup.file, original),
  );
}

/** Returns the stored schema and the backup path of an upgraded state, or null if its file has the current schema. */
export function schemaBackupOf(directory: string, state: LabState): SchemaBackup | null {
  const info = cachedFileInfo(state);
  if (info === null || info.schema >= stateFormat.current) return null;
  const [name = ''] = versionFileName(state.version).split('.');
  return { schema: info.schema, file: join(directory, `${name}.schema-${info.schema}.json`) };
}

/** Matches a schema backup, or the temporary file of an interrupted backup. */
export function isSchemaBackup(name: string): boolean {
  return /^(?:\d{10}\.schema-\d+\.json|\.draft-[0-9a-f]{8}(?:-[0-9a-f]{4}){3}-[0-9a-f]{12})$/u.test(name);
}

/** Limits how long a writer can delay pruning. One on another host or in another PID namespace never appears dead. */
const maxPinnedVersions = 1000;

/**
 * Deletes all but the last `keep` versions, oldest first so that the rest stay contiguous, and the temporary files of
 * dead writers. A live writer pins its base and all later versions.
 */
function pruneVersions({ directory, keep, processes }: CommitRequest, newest: number): void {
  const listing = listState(directory);
  if (!listing.ok) return;
  const outdated = listing.value.temporaryFiles.filter((file) => file.version < newest);
  const abandoned = outdated.filter(
    (file) => file.version <= newest - maxPinnedVersions || processes.checkLiveness(file.writer) === 'gone',
  );
  const pinned = outdated.filter((file) => !abandoned.includes(file)).map((file) => file.version - 1);
  const firstKept = Math.min(newest - keep + 1, ...pinned);
  try {
    for (const version of listing.value.versions) {
      if (version < firstKept) removeVersion(directory, version);
    }
    for (const file of abandoned) unlinkSync(join(directory, file.name));
  } catch {
    // Another commit is pruning too, or a file cannot be deleted. A later commit tries again.
  }
}

/** Deletes a version. Returns false and leaves it if it is not a regular file. Throws system errors. */
export function removeVersion(directory: string, version: number): boolean {
  const path = join(directory, versionFileName(version));
  if (!lstatSync(path).isFile()) return false;
  unlinkSync(path);
  return true;
}

interface ReclaimOptions {
  /** The state directory, in which space is freed. */
  readonly state: string;
  readonly whenFull: DiskFullPolicy;
  /** This version and all later ones must be retained. */
  readonly keepFrom: number;
  /** The directory that the retried write goes to. Nothing is freed if it is on another file system. */
  readonly folder: string;
}

/**
 * Retries `write` while the disk is full, freeing reserve files first and then old state versions, as far as `whenFull`
 * allows. Only history is lost, never the base of a commit. Later commits replenish the reserve.
 */
export async function retryOnDiskFull<T>(options: ReclaimOptions, write: () => Promise<Result<T>>): Promise<Result<T>> {
  let written = await write();
  while (isDiskFull(written) && reclaimSpace(options)) written = await write();
  return written;
}

function isDiskFull(result: Result<unknown>): boolean {
  return !result.ok && result.failures.some((each) => each.reason === 'disk_full');
}

/** Deletes one file. Returns false if nothing more may be deleted. */
function reclaimSpace(options: ReclaimOptions): boolean {
  if (options.whenFull === 'fail' || !isSameFileSystem(options.state, options.folder)) return false;
  return (
    removeReserveFile(options.state) || (options.whenFull === 'delete_old_versions' && removeOldestVersion(options))
  );
}

function isSameFileSystem(first: string, second: string): boolean {
  return attempt(() => statSync(first).dev === statSync(second).dev) ?? false;
}

function removeOldestVersion({ state, keepFrom }: ReclaimOptions): boolean {
  const listing = listState(state);
  if (!listing.ok) return false;
  // A commit in progress pins its base and all later versions; see `tryCommit`.
  const firstKept = Math.min(keepFrom, ...listing.value.temporaryFiles.map((file) => file.version - 1));
  const older = listing.value.versions.filter((version) => version < firstKept);
  return attempt(() => older.some((version) => removeVersion(state, version))) ?? false;
}

/**
 * The reserve is a set of filler files. Deleting them lets stop, recover and destroy commit on a full disk even when
 * there are no old versions. There are several because each commit also needs a free inode.
 */
const reserveNames = Array.from({ length: 8 }, (_, index) => `.reserve-${index + 1}`);
const minReserveFileBytes = 8 * 1024;
/** The largest share of the free bytes and inodes that the reserve may take. */
const maxReserveFraction = 1 / 4;

export function isReserveFile(name: string): boolean {
  return reserveNames.includes(name);
}

/** Tops up the reserve to four times the size of the state, if space allows. Filler needs no sync. */
function replenishReserve(directory: string, stateBytes: number): void {
  const bytes = Math.max(minReserveFileBytes, Math.ceil(stateBytes / 2));
  try {
    // A file that is only slightly too small is not worth rewriting.
    const missing = reserveNames.filter((name) => fileSize(join(directory, name)) < bytes / 2);
    if (missing.length === 0 || !canAffordReserve(directory, { bytes: bytes * missing.length, files: missing.length }))
      return;
    for (const name of missing) {
      removeIfRegular(join(directory, name));
      // Random bytes occupy their full size on a compressing file system.
      writeFileSync(join(directory, name), randomBytes(bytes), { flag: 'wx', mode: 0o600 });
    }
  } catch {
    // The disk is full or the name is taken. A later commit tries again.
  }
}

function canAffordReserve(directory: string, needed: { readonly bytes: number; readonly files: number }): boolean {
  const { bavail, bsize, files, ffree } = statfsSync(directory);
  // File systems that allocate inodes on demand report a total of zero.
  const hasInodes = files === 0 || needed.files <= ffree * maxReserveFraction;
  return hasInodes && needed.bytes <= bavail * bsize * maxReserveFraction;
}

/** Deletes one reserve file. Returns false if none is left. */
export function removeReserveFile(directory: string): boolean {
  return reserveNames.some((name) => attempt(() => removeIfRegular(join(directory, name))) ?? false);
}

function removeIfRegular(path: string): boolean {
  if (lstatSync(path, { throwIfNoEntry: false })?.isFile() !== true) return false;
  unlinkSync(path);
  return true;
}

function fileSize(path: string): number {
  return lstatSync(path, { throwIfNoEntry: false })?.size ?? 0;
}
