// The operation archive. `operations/UUID/` holds an operation's saved manifest and, once it is closed, its result.
import { readdir, rmdir, stat, unlink } from 'node:fs/promises';
import { dirname, join } from 'node:path';
import stringify from 'fast-json-stable-stringify';
import { compareText } from '../../core/base/text.ts';
import { ok, type Result } from '../../core/errors/result.ts';
import type { ArchivedOperation, Operation } from '../../core/state/model.ts';
import { type LockCheck, runIfLockHeld } from '../../core/state/permits.ts';
import { decodeOperation } from '../../core/state/serialize.ts';
import type { ArchivedOperations } from '../../ports/state.ts';
import { ensureDirectory, writeFileAtomic } from '../files/atomic-write.ts';
import { temporarySuffix, fileKind, listDirectory, readPrivateFile, refuseSymlinks } from '../files/fs.ts';

/** The files in an operation's directory. `operation.json` exists only for a closed operation. */
export const operationFileNames = ['operation.json', 'manifest.yml'] as const;
/** Enough for an operation on 200 nodes in which every step failed. */
const maxOperationBytes = 16 * 1024 * 1024;

/** Lists one UUID per line in archiving order, because timestamps are unreliable if the clock changes. */
const orderFileName = 'order';
/** Follows the UUID of an operation that ran without the lock and so never appeared in the state. */
const unrecordedSuffix = ' unrecorded';
const maxOrderBytes = 1024 * 1024;

/** Reads the closed operations, newest first. Those missing from the order file come last, sorted by start time. */
export async function readOperations(archive: string): Promise<Result<ArchivedOperations>> {
  const names = await listDirectory(archive);
  if (!names.ok) return names;
  const operations: ArchivedOperation[] = [];
  const damaged: { readonly file: string; readonly problem: string }[] = [];
  for (const id of names.value.filter((name) => /^[0-9a-f-]{36}$/u.test(name))) {
    const file = join(archive, id, 'operation.json');
    const text = await readPrivateFile(file, { maxBytes: maxOperationBytes });
    // The operation is still open.
    if (text.ok && text.value === null) continue;
    const decoded = text.ok ? decodeOperation(text.value ?? '') : { problem: 'cannot be read' };
    if ('problem' in decoded) damaged.push({ file, problem: decoded.problem });
    else operations.push({ operation: decoded, inputs: await findSavedManifest(archive, id) });
  }
  const compareOrder = await loadOrderComparator(archive);
  const newestFirst = (a: ArchivedOperation, b: ArchivedOperation): number =>
    compareOrder(b.operation.id, a.operation.id) || compareText(b.operation.startedAt, a.operation.startedAt);
  return ok({ operations: operations.sort(newestFirst), damaged });
}

/** Reads the last archived operation that was recorded in the state. Returns null if it is absent or unreadable. */
export async function readLastClosed(archive: string): Promise<Operation | null> {
  const id = (await readOrderLines(archive)).findLast((line) => !line.endsWith(unrecordedSuffix));
  if (id === undefined) return null;
  const text = await readPrivateFile(join(archive, id, 'operation.json'), { maxBytes: maxOperationBytes });
  if (!text.ok || text.value === null) return null;
  const decoded = decodeOperation(text.value);
  return 'problem' in decoded ? null : decoded;
}

/** Returns the absolute path of an operation's saved manifest, or null if it has none. */
export async function findSavedManifest(archive: string, id: string): Promise<string | null> {
  const file = join(archive, id, 'manifest.yml');
  return (await fileKind(file).catch(() => 'absent')) === 'file' ? file : null;
}

/** Reads an operation's saved manifest. Returns null if it is absent or unreadable. */
export async function readSavedManifest(archive: string, id: string): Promise<string | null> {
  const text = await readPrivateFile(join(archive, id, 'manifest.yml'), { maxBytes: maxOperationBytes });
  return text.ok ? text.value : null;
}

interface OperationFile {
  readonly operation: Operation;
  readonly name: (typeof operationFileNames)[number];
  readonly text: string;
  readonly lockCheck: LockCheck;
  /** Set to recreate a missing lab directory. By default the write fails instead. */
  readonly home?: 'made';
}

/** Atomically writes or replaces one file in an operation's directory. */
export async function writeOperationFile(archive: string, file: OperationFile): Promise<Result<void>> {
  const directory = join(archive, file.operation.id);
  const within = file.home === 'made' ? undefined : dirname(archive);
  const created = await runIfLockHeld(file.lockCheck, () => ensureDirectory(directory, { within }));
  return created.ok
    ? writeFileAtomic(join(directory, file.name), file.text, { existing: 'replace', lockCheck: file.lockCheck })
    : created;
}

/** Encodes an operation as one line of canonical JSON. */
export function encodeOperation(operation: Operation): string {
  return `${stringify(operation)}\n`;
}

/**
 * Deletes all but the last `keep` closed operations. Those missing from the order file go first, by modification time.
 * Open operations and unknown files are left alone. Errors are ignored because the next operation prunes again.
 */
export async function pruneOperations(archive: string, keep: number): Promise<void> {
  const names = await readdir(archive).catch(() => []);
  const entries = await Promise.all(names.map((name) => readCloseTime(archive, name)));
  const compareOrder = await loadOrderComparator(archive);
  const closed = entries.filter((entry) => entry !== null);
  closed.sort((a, b) => compareOrder(b.name, a.name) || b.closedAtMs - a.closedAtMs);
  for (const { name } of closed.slice(keep)) {
    const directory = join(archive, name);
    if ((await refuseSymlinks(dirname(archive), [directory])).ok) await removeOperation(directory);
  }
}

async function readCloseTime(
  archive: string,
  name: string,
): Promise<{ readonly name: string; readonly closedAtMs: number } | null> {
  try {
    return { name, closedAtMs: (await stat(join(archive, name, 'operation.json'))).mtimeMs };
  } catch {
    return null;
  }
}

/** Deletes `operation.json` last. Otherwise a crash would leave an operation that appears open and is never pruned. */
async function removeOperation(directory: string): Promise<void> {
  const files = operationFileNames.toReversed().flatMap((name) => [`${name}${temporarySuffix}`, name]);
  for (const name of files) await unlink(join(directory, name)).catch(() => undefined);
  await rmdir(directory).catch(() => undefined);
}

/**
 * Appends an operation to the order file unless it is listed, and drops entries whose directory is gone.
 * After a crash before this point the operation is still open, so closing it repeats the call.
 */
export async function appendToOrderFile(
  archive: string,
  { id, heldLock }: { readonly id: string; readonly heldLock: boolean },
): Promise<Result<void>> {
  const existing = new Set(await readdir(archive).catch(() => []));
  const lines = (await readOrderLines(archive)).filter((line) => existing.has(parseId(line)));
  const next = lines.some((line) => parseId(line) === id)
    ? lines
    : [...lines, `${id}${heldLock ? '' : unrecordedSuffix}`];
  return writeFileAtomic(join(archive, orderFileName), next.map((line) => `${line}\n`).join(''), {
    existing: 'replace',
  });
}

/** Matches the order file and its temporary file. */
export function isOrderFile(name: string): boolean {
  return name === orderFileName || name === `${orderFileName}${temporarySuffix}`;
}

/** Returns a comparator that sorts operation IDs oldest first, with unlisted IDs before all others. */
async function loadOrderComparator(archive: string): Promise<(a: string, b: string) => number> {
  const positions = new Map((await readOrderLines(archive)).map((line, index) => [parseId(line), index]));
  return (a, b) => (positions.get(a) ?? -1) - (positions.get(b) ?? -1);
}

/** An absent or unreadable order file counts as empty. */
async function readOrderLines(archive: string): Promise<readonly string[]> {
  const text = await readPrivateFile(join(archive, orderFileName), { maxBytes: maxOrderBytes });
  return text.ok ? (text.value ?? '').split('\n').filter((line) => line !== '') : [];
}

function parseId(line: string): string {
  return line.replace(unrecordedSuffix, '');
}
