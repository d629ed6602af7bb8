// Lists and reads the numbered state files. They are immutable, so readers take no lock and create nothing.
import { lstatSync, readdirSync } from 'node:fs';
import { join } from 'node:path';
import type { Sha256 } from '../../core/base/primitives.ts';
import { fail, failure, type Failure, ok, type Result } from '../../core/errors/result.ts';
import type { LabState } from '../../core/state/model.ts';
import type { ProcessIdentity } from '../../core/state/process-identity.ts';
import { type DecodedState, decodeStateFile } from '../../core/state/serialize.ts';
import { errorCode, fileFailure, fileKindOfStats, readPrivateFile } from '../files/fs.ts';
import { decodeProcessIdentity, encodeProcessIdentity, processIdentityPattern } from '../system/process-identity.ts';

/** Far larger than any state that Paddock writes. */
export const maxStateBytes = 64 * 1024 * 1024;
/** The number of leading bytes that identify a state file. They include its checksum. */
export const headLength = 80;
/** A retry is needed only if the newest version is pruned between listing and reading it. */
const maxReadAttempts = 20;
/** Real commits never get this far, and ten-digit file names run out soon after it. */
const maxPlausibleVersion = 9_000_000_000;

/** Reads the newest state, or null if there is none. Fails if that version is damaged or has a newer schema. */
export async function readNewest(directory: string, sha256: Sha256): Promise<Result<LabState | null>> {
  for (let attempt = 0; attempt < maxReadAttempts; attempt += 1) {
    const listing = listState(directory);
    if (!listing.ok) return listing;
    const newest = listing.value.versions.at(-1);
    if (newest === undefined) return ok(null);
    const decoded = await readVersion(directory, newest, sha256);
    if (!decoded.ok) return decoded;
    if (decoded.value === null) continue;
    return requireValid(decoded.value, directory, listing.value.versions, sha256);
  }
  return fail(
    failure('file_error', { path: directory, doing: 'read the state because it keeps changing', code: 'EAGAIN' }),
  );
}

/** Reads the newest valid state, skipping damaged versions. For read-only commands. */
export async function readLastGood(directory: string, sha256: Sha256): Promise<Result<LabState | null>> {
  const listing = listState(directory);
  return listing.ok ? ok((await findLastGood(directory, listing.value.versions, sha256))?.state ?? null) : listing;
}

async function requireValid(
  decoded: DecodedState,
  directory: string,
  versions: readonly number[],
  sha256: Sha256,
): Promise<Result<LabState>> {
  if (decoded.kind === 'good') return ok(decoded.state);
  const newest = versions.at(-1) ?? 0;
  const file = join(directory, versionFileName(newest));
  if (decoded.kind === 'newer') return fail(failure('state_newer_schema', { file, writtenBy: decoded.writtenBy }));
  const lastGood = await findLastGood(directory, versions, sha256);
  const details = { file, problem: decoded.problem, lastGood: lastGood?.file ?? null };
  return fail(failure('state_damaged', newest > maxPlausibleVersion ? { ...details, isMaxVersion: true } : details));
}

async function findLastGood(
  directory: string,
  versions: readonly number[],
  sha256: Sha256,
): Promise<{ readonly file: string; readonly state: LabState } | null> {
  for (const version of versions.toReversed()) {
    const decoded = await readVersion(directory, version, sha256);
    if (decoded.ok && decoded.value?.kind === 'good') {
      return { file: join(directory, versionFileName(version)), state: decoded.value.state };
    }
  }
  return null;
}

/** Returns null if the file no longer exists. */
async function readVersion(directory: string, version: number, sha256: Sha256): Promise<Result<DecodedState | null>> {
  const text = await readPrivateFile(join(directory, versionFileName(version)), { maxBytes: maxStateBytes });
  if (!text.ok) {
    const problem = text.failures.map(describeDamage).find((each) => each !== null);
    return problem === undefined ? text : ok({ kind: 'damaged', problem });
  }
  if (text.value === null) return ok(null);
  const decoded = decodeStateFile(text.value, { version, sha256, validHead });
  if (decoded.kind === 'good') cacheFileInfo(decoded.state, { text: text.value, schema: decoded.schema });
  return ok(decoded);
}

/** Returns null for errors that do not imply damage, such as a denied permission. */
function describeDamage(error: Failure): string | null {
  if (error.reason === 'foreign_file') return `is a ${error.kind}`;
  if (error.reason !== 'file_error') return null;
  if (error.code === 'EIO') return 'cannot be read from the disk (EIO)';
  return error.code === 'EFBIG' ? 'is too large to be a state file' : null;
}

interface StateListing {
  /** In ascending order. */
  readonly versions: readonly number[];
  /** The temporary files of running or interrupted commits. */
  readonly temporaryFiles: readonly TemporaryStateFile[];
}

/** Lists the state directory. An absent directory counts as empty, and a symlink is refused. */
export function listState(directory: string): Result<StateListing> {
  try {
    const stats = lstatSync(directory);
    if (!stats.isDirectory()) return fail(failure('foreign_file', { path: directory, kind: fileKindOfStats(stats) }));
    // Version names are zero-padded, so they sort numerically.
    const names = readdirSync(directory).sort();
    return ok({
      versions: names.filter(isVersionFile).map((name) => Number(name.slice(0, 10))),
      temporaryFiles: names
        .filter((name) => name.startsWith('.'))
        .flatMap((name) => parseTemporaryFileName(name) ?? []),
    });
  } catch (error) {
    if (errorCode(error) === 'ENOENT') return ok({ versions: [], temporaryFiles: [] });
    return fail(fileFailure(error, { path: directory, doing: 'list it' }));
  }
}

export function versionFileName(version: number): string {
  return `${String(version).padStart(10, '0')}.json`;
}

export function isVersionFile(name: string): boolean {
  return /^\d{10}\.json$/.test(name);
}

/** The temporary file that a commit writes and then links as `version`. */
export interface TemporaryStateFile {
  readonly name: string;
  readonly version: number;
  readonly writer: ProcessIdentity;
}

const temporaryNamePattern = new RegExp(`^\\.draft-(\\d{10})-${processIdentityPattern}-[0-9a-f]+$`, 'u');

/** The name identifies the writer, so that pruning can tell an abandoned file from a commit in progress. */
export function temporaryFileName(version: number, writer: ProcessIdentity, token: string): string {
  return ['.draft', String(version).padStart(10, '0'), encodeProcessIdentity(writer), token].join('-');
}

export function parseTemporaryFileName(name: string): TemporaryStateFile | null {
  const [, version, ...writer] = temporaryNamePattern.exec(name) ?? [];
  return version === undefined ? null : { name, version: Number(version), writer: decodeProcessIdentity(writer) };
}

interface StateFileInfo {
  /** The start of the file, which is ASCII up to the end of the checksum. */
  readonly head: string;
  /** The schema on disk, which is older than the state's own if the state was upgraded on reading. */
  readonly schema: number;
}

const fileInfoByState = new WeakMap<LabState, StateFileInfo>();
/** The head of the last file that was read or committed. Reading that file again needs no validation. */
let validHead = '';

/** Saves the next commit from encoding its base again, which would be impossible for an older schema. */
export function cacheFileInfo(state: LabState, file: { readonly text: string; readonly schema: number }): void {
  validHead = file.text.slice(0, headLength);
  fileInfoByState.set(state, { head: validHead, schema: file.schema });
}

/** Returns null for a state that this process has neither read nor committed. */
export function cachedFileInfo(state: LabState): StateFileInfo | null {
  return fileInfoByState.get(state) ?? null;
}
