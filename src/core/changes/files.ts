// Compares the files of two records, and recognizes those that a package accounts for.
import { posix } from 'node:path';
import { displaySize } from '../base/text.ts';
import { ownerNames } from './accounts.ts';
import { findPackagedFiles, type PackagedFile, packagePath } from './packages.ts';
import { type FileEntry, type SystemRecord, isUnpacked, parseEntry } from './record.ts';
import { type Difference, differingEntries, kindOf, transition } from './report.ts';

interface File extends FileEntry {
  readonly owner: string;
  readonly packaged: PackagedFile | undefined;
}

export interface FileDifference extends Difference {
  /** It is a regular file whose contents may differ. */
  readonly hasNewContents?: boolean;
  /** Its type, link target, mode or owner differs, or is unusual for a new file. */
  readonly hasNewAttributes?: boolean;
  readonly isRegularFile?: boolean;
  /** A package lists it, whether or not it was edited. */
  readonly isPackaged?: boolean;
}

interface AttributeChange {
  readonly attribute: keyof typeof attributeLabels;
  /** Undefined for a new file. */
  readonly from: string | undefined;
  readonly to: string | undefined;
}

const attributeLabels = { type: '', target: 'link to ', mode: 'mode ', owner: 'owner ' };
const typeNames: Record<string, string> = { '-': 'file', d: 'directory', l: 'link', s: 'socket', p: 'pipe' };
const ordinaryAccess = /^(?:-rw-r--r--|[-d]rwxr-xr-x|lrwxrwxrwx) root:root$/u;

/** `packages` are the names of those that differ. */
export function* compareFiles(
  before: SystemRecord,
  after: SystemRecord,
  packages: ReadonlySet<string>,
): Generator<FileDifference> {
  const paths = Array.from(differingEntries(before.files, after.files), ([path]) => path);
  // Parsing the listings is the main cost of comparing an idle node, whose changes are all in these directories.
  const wanted = new Set(
    paths.filter((path) => packages.size > 0 || !/^\/(?:var|home|root)\b/u.test(path)).map(packagePath),
  );
  const [oldPackaged, packaged] = [before, after].map((record) =>
    wanted.size === 0 ? undefined : findPackagedFiles(record, (path) => wanted.has(path)),
  );
  const [readOld, readCurrent] = [fileReader(before, oldPackaged), fileReader(after, packaged)];
  for (const path of paths) {
    const [old, current] = [readOld(path), readCurrent(path)];
    const file = current ?? old;
    if (file === undefined) continue;
    const hasNewContents = file.mode.startsWith('-') && !(old && current && hasSameContents(old, current));
    const attributes = current === undefined ? [] : compareAttributes(old, current);
    const hasNewAttributes = attributes.length > 0;
    if (old && current && !hasNewContents && !hasNewAttributes) continue;
    const details = attributes.map(({ attribute, from, to }) => attributeLabels[attribute] + transition(from, to));
    const name = file.mode.startsWith('d') && path !== '/' ? `${path}/` : path;
    const origin = file.packaged?.package ?? '';
    const isFromPackage = packages.has(origin);
    const isEdited = current !== undefined && !isAsPackaged(current);
    if (isFromPackage && isEdited && current.digest !== '' && current.packaged?.digest !== undefined)
      details.push(`differs from package ${origin}`);
    const isAsListed = current ? !isEdited && hasUsualAccess(current, old) : packaged?.has(packagePath(path)) !== true;
    const isImplied =
      (isFromPackage && isAsListed && (!old || isAsPackaged(old))) ||
      (!(old && current) && isByProduct(path, file, before, after));
    yield {
      kind: kindOf(old, current),
      name,
      details,
      hasNewContents,
      hasNewAttributes,
      isRegularFile: [old, current].some((each) => each?.mode.startsWith('-')),
      isPackaged: file.packaged !== undefined,
      hasNotablePermissions: attributes.some((change) => isNotable(change, file)),
      isImplied,
      condition: before.instance !== after.instance && !hasNewAttributes ? 'recreated' : undefined,
    };
  }
  yield* findDeletedOnArrival(before, after, packages);
}

/** Says how the contents differ if the records have no text to compare. */
export function describeUnreadContents(old: FileEntry, current: FileEntry): string {
  const [from, to] = [displaySize(old.bytes), displaySize(current.bytes)];
  if (from !== to) return `size ${from} → ${to}`;
  const isCertain = old.bytes !== current.bytes || (old.digest !== '' && current.digest !== '');
  return isCertain ? 'contents differ' : 'contents may differ';
}

function fileReader(
  record: SystemRecord,
  packaged: ReadonlyMap<string, PackagedFile> | undefined,
): (path: string) => File | undefined {
  const ownerOf = ownerNames(record);
  return (path) => {
    const row = record.files.get(path);
    const entry = row === undefined ? undefined : parseEntry(row);
    return entry && { ...entry, owner: ownerOf(entry.ids), packaged: packaged?.get(packagePath(path)) };
  };
}

/** The public link of an alternative comes and goes with it, and the copies from /etc/skel with a home directory. */
function isByProduct(path: string, file: File, before: SystemRecord, after: SystemRecord): boolean {
  const comesOrGoes = (other: string): boolean => before.files.has(other) !== after.files.has(other);
  if (file.target.startsWith('/etc/alternatives/')) return comesOrGoes(file.target);
  const row = after.files.get(`/etc/skel/${posix.basename(path)}`);
  if (row === undefined || file.digest === '' || path.startsWith('/etc/')) return false;
  const { digest, mode } = parseEntry(row);
  return digest === file.digest && mode === file.mode && comesOrGoes(posix.dirname(path));
}

/** A playbook often deletes the default configuration of a package that it has just installed. */
function* findDeletedOnArrival(
  before: SystemRecord,
  after: SystemRecord,
  packages: ReadonlySet<string>,
): Generator<FileDifference> {
  const listings = new Map([...after.listings].filter(([name]) => packages.has(name) && !before.listings.has(name)));
  // A listed path can lead through a link.
  const isInDirectory = (path: string): boolean =>
    after.files.get(path.replace(/\/[^/]*$/u, ''))?.startsWith('|d') === true;
  // Images tell the package manager to omit parts of /usr/share.
  for (const [path, file] of findPackagedFiles(
    { ...after, listings },
    (each) => !/^\/(?:usr\/share|var|run)\//u.test(each),
  )) {
    const name = path.startsWith('/etc/') ? path : [path, `/usr${path}`].find(isInDirectory);
    if (name !== undefined && file.digest !== undefined && !after.files.has(name) && !before.files.has(name))
      yield { kind: 'removed', name, details: [`from package ${file.package}`], isPackaged: true };
  }
}

function hasSameContents(old: File, current: File): boolean {
  if (old.digest !== '' && current.digest !== '') return old.digest === current.digest;
  if (old.bytes !== current.bytes) return false;
  if (old.changed === current.changed && old.modified === current.modified) return true;
  // A first record has no digests of installed files, but their packages do.
  const [read, unread] = old.digest === '' ? [current, old] : [old, current];
  return isUnpacked(unread) && read.digest === unread.packaged?.digest;
}

function isAsPackaged(file: File): boolean {
  const { mode, digest, packaged } = file;
  if (mode.startsWith('d')) return true;
  return digest === '' || packaged?.digest === undefined ? isUnpacked(file) : digest === packaged.digest;
}

/** dpkg does not record owners and modes, so an unusual one may be the work of the run. */
function hasUsualAccess(file: File, old: File | undefined): boolean {
  const access = `${file.mode} ${file.owner}`;
  if (old !== undefined) return access === `${old.mode} ${old.owner}`;
  return file.packaged?.access === undefined ? ordinaryAccess.test(access) : access === file.packaged.access;
}

function compareAttributes(before: File | undefined, file: File): readonly AttributeChange[] {
  const [oldType, type] = [before, file].map((each) => each && (typeNames[each.mode.charAt(0)] ?? 'device'));
  const old = oldType === type ? before : undefined;
  const changes: AttributeChange[] = [];
  if (old !== before || (!old && !/^[-dl]/u.test(file.mode)))
    changes.push({ attribute: 'type', from: oldType, to: type });
  if (file.mode.startsWith('l') && old?.target !== file.target)
    changes.push({ attribute: 'target', from: old?.target, to: file.target });
  if (old === undefined ? !/^(?:-rw-r--r--|drwxr-xr-x|l)/u.test(file.mode) : old.mode !== file.mode)
    changes.push({ attribute: 'mode', from: old && octal(old.mode), to: octal(file.mode) });
  if (old?.ids !== file.ids && (old?.owner ?? 'root:root') !== file.owner)
    changes.push({ attribute: 'owner', from: old?.owner, to: file.owner });
  return changes;
}

function isNotable({ attribute, from }: AttributeChange, { mode }: File): boolean {
  if (attribute === 'owner') return from !== undefined;
  const [isSetuid, isWritableForAll] = [/[sS]/u.test(mode.charAt(3)), mode.charAt(8) === 'w'];
  return attribute === 'mode' && (from !== undefined || isSetuid || isWritableForAll);
}

function octal(mode: string): string {
  const special = [3, 6, 9].map((index) => Number(/[st]/iu.test(mode.charAt(index)))).join('');
  const permissions = mode
    .slice(1, 10)
    .replaceAll(/[rwxst]/gu, '1')
    .replaceAll(/\D/gu, '0');
  return Number.parseInt(special + permissions, 2)
    .toString(8)
    .padStart(4, '0');
}
