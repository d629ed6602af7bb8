// Implements the StateStore port on the `state/` and `operations/` directories of a lab.
import { readdir, rmdir, unlink } from 'node:fs/promises';
import { dirname, join } from 'node:path';
import { fail, failure, ok, type Result } from '../../core/errors/result.ts';
import type { LabState } from '../../core/state/model.ts';
import { holdsFence } from '../../core/state/operations.ts';
import { labDirectories } from '../../core/state/paths.ts';
import type { LockCheck } from '../../core/state/permits.ts';
import { uuidPattern } from '../../core/base/schema.ts';
import type { Identifiers, Processes } from '../../ports/host.ts';
import type { Layout, StateStore } from '../../ports/state.ts';
import { fileFailure } from '../files/fs.ts';
import {
  backUpOlderSchema,
  commitState,
  type CommitFaults,
  type CommitOptions,
  isSchemaBackup,
  isReserveFile,
  schemaBackupOf,
  publishState,
  removeVersion,
  readFileFingerprint,
  retryOnDiskFull,
  isNewest,
} from './commit.ts';
import { addIgnoreFile, removeIgnoreFile } from './git-ignore.ts';
import {
  isOrderFile,
  findSavedManifest,
  encodeOperation,
  pruneOperations,
  appendToOrderFile,
  readSavedManifest,
  readLastClosed,
  readOperations,
  writeOperationFile,
} from './operations.ts';
import { headLength, listState, parseTemporaryFileName, readLastGood, readNewest, versionFileName } from './read.ts';

interface StateStoreOptions {
  readonly layout: Pick<Layout, 'absolute'>;
  /** The Paddock version, stored in every state that is written. */
  readonly version: string;
  readonly identifiers: Identifiers;
  readonly processes: Processes;
  /** How many state versions (at least 2) and closed operations to retain. */
  readonly keep?: { readonly versions: number; readonly operations: number };
  readonly faults?: CommitFaults;
}

export function createStateStore(options: StateStoreOptions): StateStore {
  const directory = options.layout.absolute(labDirectories.state);
  const archiveDirectory = options.layout.absolute(labDirectories.operations);
  const keep = options.keep ?? { versions: 50, operations: 200 };
  const store = { ...options, folder: directory, keep: keep.versions };
  const { sha256 } = options.identifiers;
  // A null token stands for an operation that runs without the lock, so its check always passes.
  const lockCheckFor = (token: string | null): LockCheck => ({
    stillOwned: async () => (token === null ? ok(undefined) : requireOwner(await readNewest(directory, sha256), token)),
  });
  let ignoreFileAdded: Promise<void> | undefined;
  return {
    read: (known) =>
      known !== undefined && isNewest(directory, known) ? Promise.resolve(ok(known)) : readNewest(directory, sha256),
    readLastGood: () => readLastGood(directory, sha256),
    async commit(base, next, { whenFull = 'fail' } = {}) {
      const committed = await retryOnDiskFull(
        { state: directory, whenFull, keepFrom: base?.version ?? 0, folder: directory },
        () => commitState({ base, next }, store),
      );
      if (committed.ok) await (ignoreFileAdded ??= addIgnoreFile(dirname(directory)));
      return committed;
    },
    schemaBackupOf: (state) => schemaBackupOf(directory, state),
    rebuild: (next) => rebuildState(next, store),
    discard: (last) => discardState(directory, archiveDirectory, last.version),
    async archive(operation, { whenFull = 'fail', owner }) {
      const text = encodeOperation(operation);
      // Never delete the newest version to free space.
      const reclaim = {
        state: directory,
        whenFull,
        keepFrom: newestVersion(directory),
        folder: dirname(archiveDirectory),
      };
      const written = await retryOnDiskFull(reclaim, async () => {
        // A VM can outlive its lab directory. Stopping it takes no lock, but the operation is still archived.
        const file = { operation, name: 'operation.json', text, lockCheck: lockCheckFor(owner) } as const;
        const archived = await writeOperationFile(archiveDirectory, owner === null ? { ...file, home: 'made' } : file);
        return archived.ok
          ? appendToOrderFile(archiveDirectory, { id: operation.id, heldLock: owner !== null })
          : archived;
      });
      if (written.ok) await pruneOperations(archiveDirectory, keep.operations);
      return written;
    },
    lastClosed: () => readLastClosed(archiveDirectory),
    operations: () => readOperations(archiveDirectory),
    readSavedManifest: (operation) => readSavedManifest(archiveDirectory, operation.id),
    savedManifestPath: (operation) => findSavedManifest(archiveDirectory, operation.id),
    saveManifest: (operation, { manifestText: text, owner }) =>
      writeOperationFile(archiveDirectory, { operation, name: 'manifest.yml', text, lockCheck: lockCheckFor(owner) }),
  };
}

function requireOwner(newest: Result<LabState | null>, token: string): Result<void> {
  if (!newest.ok) return newest;
  if (newest.value !== null && holdsFence(newest.value, token)) return ok(undefined);
  return fail(failure('fenced', { epoch: newest.value?.fence.epoch ?? 0 }));
}

function newestVersion(directory: string): number {
  const listing = listState(directory);
  return listing.ok ? (listing.value.versions.at(-1) ?? 0) : 0;
}

/**
 * Commits `next` on top of a damaged newest version. On a full disk it deletes only versions older than the one that
 * `next` was derived from.
 */
function rebuildState(next: LabState, store: CommitOptions): Promise<Result<LabState>> {
  const { folder: directory } = store;
  return retryOnDiskFull(
    { state: directory, whenFull: 'delete_old_versions', keepFrom: next.version, folder: directory },
    () => commitOverDamaged(next, store),
  );
}

async function commitOverDamaged(next: LabState, store: CommitOptions): Promise<Result<LabState>> {
  const listing = listState(store.folder);
  if (!listing.ok) return listing;
  const version = listing.value.versions.at(-1) ?? 0;
  // Take the fingerprint before confirming the damage, so that a change in between makes the commit stale.
  const head = tryReadFingerprint(join(store.folder, versionFileName(version)));
  if (!head.ok) return head;
  const read = await readNewest(store.folder, store.identifiers.sha256);
  if (read.ok) return fail(failure('state_stale', { version: version + 1 }));
  if (!read.failures.some((each) => each.reason === 'state_damaged')) return read;
  const lastGood = await readLastGood(store.folder, store.identifiers.sha256);
  const backedUp = lastGood.ok && lastGood.value ? await backUpOlderSchema(store.folder, lastGood.value) : lastGood;
  return backedUp.ok ? publishState(next, { version, head: head.value }, store) : backedUp;
}

function tryReadFingerprint(file: string): Result<string> {
  try {
    return ok(readFileFingerprint(file, headLength) ?? '');
  } catch (error) {
    return fail(fileFailure(error, { path: file, doing: 'read it' }));
  }
}

/**
 * Finishes a purge, provided that `newest` is still the newest version. State files are deleted last and oldest first,
 * so a crash leaves the final, empty state and the purge can be repeated. A concurrent writer finds its base missing
 * and starts over. Directories that contain unknown files are kept.
 */
async function discardState(directory: string, archiveDirectory: string, newest: number): Promise<Result<void>> {
  const listing = listState(directory);
  if (!listing.ok) return listing;
  const { versions } = listing.value;
  if (versions.at(-1) !== newest) return fail(failure('state_stale', { version: newest + 1 }));
  await removeMatching(directory, isAuxiliaryStateFile);
  await pruneOperations(archiveDirectory, 0);
  await removeEmptyOperations(archiveDirectory);
  await removeMatching(archiveDirectory, isOrderFile);
  // Do this before deleting the state, because a repeated purge does nothing once the state is gone.
  await rmdir(archiveDirectory).catch(() => undefined);
  try {
    for (const version of versions) removeVersion(directory, version);
  } catch (error) {
    return fail(fileFailure(error, { path: directory, doing: 'remove the state' }));
  }
  await removeIgnoreFile(dirname(directory));
  for (const empty of [directory, dirname(directory)]) await rmdir(empty).catch(() => undefined);
  return ok(undefined);
}

/**
 * Matches the auxiliary files in the state directory: schema backups, reserve files and temporary files. A purge may
 * delete even a live writer's temporary file, since that commit is stale anyway.
 */
export function isAuxiliaryStateFile(name: string): boolean {
  return isSchemaBackup(name) || isReserveFile(name) || parseTemporaryFileName(name) !== null;
}

/** Ignores files that cannot be deleted. */
async function removeMatching(directory: string, matches: (name: string) => boolean): Promise<void> {
  const names = (await readdir(directory).catch(() => [])).filter(matches);
  await Promise.all(names.map((name) => unlink(join(directory, name)).catch(() => undefined)));
}

/** A crash during pruning can leave an empty operation directory. */
async function removeEmptyOperations(archiveDirectory: string): Promise<void> {
  const names = await readdir(archiveDirectory).catch(() => []);
  await Promise.all(
    names
      .filter((name) => uuidPattern.test(name))
      .map((name) => rmdir(join(archiveDirectory, name)).catch(() => undefined)),
  );
}
