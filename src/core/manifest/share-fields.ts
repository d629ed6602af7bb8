// The value type of `vm_shares`, and the shares of a spec as a manifest declares them.
import { isBelow } from '../base/paths.ts';
import { compareText } from '../base/text.ts';
import { knownCheckouts } from '../checkouts/model.ts';
import { sharesLimit, shareTransports } from '../spec/devices.ts';
import type { NodeSpec, ShareSpec } from '../spec/spec.ts';
import { path as anyPath } from './step-options.ts';
import { boolean, choice, flag, hostPath, mountPoint, nonEmptySchema } from './value-readers.ts';
import { type Fields, invalid, type Invalid, unlessEmpty, unreadMapping, withoutUnset } from './value-type.ts';

const innerPath = anyPath.withSchema(nonEmptySchema);

const inputPath = innerPath.refine((path, input) => {
  const rule = 'expected a path inside the shared directory and relative to it, such as scripts/setup.sh';
  return /^[/~]|(?:^|\/)\.\.(?:\/|$)/u.test(path) ? input.reject('bad_path', { rule }) : path;
});

/** Each entry is a mount in the guest. */
export const guestDirsLimit = 64;

const guestDirList = innerPath.list({
  example: '[node_modules, .venv]',
  check(written, earlier, input) {
    const path = namesOf(written).join('/');
    const rule = findGuestDirProblem(written) ?? findListProblem(path, earlier);
    return rule === null ? path : input.reject('bad_path', { rule });
  },
});

function namesOf(path: string): readonly string[] {
  return path.split('/').filter((name) => name !== '' && name !== '.');
}

/** Returns the rule that an entry breaks, or null if it is valid. */
export function findGuestDirProblem(written: string): string | null {
  const names = namesOf(written);
  if (/^(?:\/|~(?:\/|$))/u.test(written) || names.includes('..'))
    return 'expected a directory inside the share and relative to it, such as node_modules';
  if (names.length === 0) return 'this would hide the whole share. Name a directory inside it, such as node_modules';
  if (names.some((name) => name.toLowerCase() === '.git'))
    return 'the host and the guest must see the same .git, so the guest cannot keep it or a part of it';
  if (/[*?]/u.test(written)) return 'patterns are not supported. List each directory';
  return null;
}

function findListProblem(path: string, earlier: readonly string[]): string | null {
  if (earlier.includes(path)) return `${path} is listed twice`;
  for (const other of earlier) {
    const [outer, inner] = other.length < path.length ? [other, path] : [path, other];
    if (isBelow(inner, outer)) return `${inner} is inside ${outer}, which is also listed. Remove ${inner}`;
  }
  return earlier.length < guestDirsLimit ? null : `a share can have at most ${guestDirsLimit} guest_dirs`;
}

const transportSynonyms = { 'virtio-fs': 'virtiofs', 'virtio-9p': '9p', '9pfs': '9p', virtfs: '9p' } as const;
const transport = choice(shareTransports, transportSynonyms).withSchema(choice(shareTransports).schema);

const shareFields = {
  host: hostPath.required('host directory: absolute, relative to the manifest, or ~/...'),
  guest: mountPoint('/src').required('mount point in the guest'),
  readonly: boolean.optional('default true'),
  transport: transport.optional('for all shares of the node; default virtiofs, or else 9p'),
  cache: flag.optional('lets the guest cache a virtiofs share for one second; default false'),
  private: flag.optional('gives the node its own copy of a Git checkout, and mounts nothing; default false'),
  workdir: flag.optional('ssh and exec start in the matching guest directory; default false'),
  same_path: flag.optional('also shows the share at its host path; default false'),
  watch: flag.optional('raises file events in the guest for edits on the host; default false'),
  guest_dirs: guestDirList.optional('directories in the share that the guest keeps on its root disk'),
  inputs: inputPath
    .list({ example: '[scripts, app.conf]' })
    .optional('paths in the directory that steps read, for the cache'),
};

/** The other fields are checked only if these are valid. */
const basicFields = ['host', 'guest', 'readonly', 'transport', 'cache', 'inputs', 'workdir'] as const;

const shareExample = '{host: /home/me/src, guest: /src}';

/** `inputs` are relative to the shared directory. None of these keys is part of a share's spec. */
type DeclaredShare = ShareSpec & {
  readonly inputs?: readonly string[];
  readonly workdir?: true;
  readonly private?: true;
};

function readShare(fields: Fields<typeof shareFields>): DeclaredShare | Invalid {
  for (const key of basicFields) fields.get(key);
  const values = fields.hasErrors ? invalid : fields.readAll();
  if (values === invalid) return invalid;
  if (values.private && values.readonly === true) {
    const rule = 'the node can always write to its private copy. Remove readonly';
    fields.inputOf('readonly').reject('bad_setting', { rule });
  }
  return withoutUnset({
    host: values.host,
    guest: values.guest,
    readonly: values.readonly ?? true,
    transport: values.transport,
    cache: values.cache,
    // `withSharePaths` settles the path once the host's directory is known.
    samePath: values.same_path && values.host,
    watch: values.watch,
    guestDirs: unlessEmpty(values.guest_dirs)?.toSorted(compareText),
    workdir: values.workdir,
    private: values.private,
    inputs: values.inputs,
  });
}

const shareMapping = unreadMapping({
  fields: shareFields,
  example: shareExample,
  listFirst: [...basicFields, 'same_path', 'watch', 'guest_dirs'],
});

const shareList = shareMapping.refine(readShare).list({
  example: `[${shareExample}]`,
  limit: { max: sharesLimit, reason: 'too_many_shares', noun: 'shares' },
  check(added, earlier, input) {
    const other = earlier.find(({ guest }) => guest === added.guest);
    return other ? input.reject('duplicate_share', { shown: added.guest, other: other.host }) : added;
  },
});

/** The shared directories of one node, sorted by guest path. */
export const shares = shareList.refine((all, input): readonly DeclaredShare[] | Invalid => {
  const [virtiofs, nineP] = shareTransports.map((each) => all.find((share) => share.transport === each)?.guest);
  if (virtiofs !== undefined && nineP !== undefined) return input.reject('mixed_share_transports', { virtiofs, nineP });
  return all.toSorted((left, right) => (left.guest < right.guest ? -1 : 1));
});

type WrittenShare = Omit<ShareSpec, 'samePath' | 'guestDirs' | 'gitDirectoryOf'> & {
  readonly private?: true;
  readonly same_path?: true;
  readonly guest_dirs?: readonly string[];
};

/** Omits the Git directories, which loading the manifest derives again. */
export function writeShares(spec: Pick<NodeSpec, 'shares' | 'checkouts'>): readonly WrittenShare[] {
  const checkouts = knownCheckouts(spec).map(({ fromShare: _, ...each }) => ({
    ...each,
    readonly: false,
    private: true as const,
  }));
  const all: readonly ShareSpec[] = [...spec.shares, ...checkouts];
  const written: WrittenShare[] = [];
  for (const { samePath, guestDirs, gitDirectoryOf, ...share } of all) {
    if (gitDirectoryOf !== undefined) continue;
    // A worktree whose `guest` is its host path has no `samePath`.
    const isAtHostPath = samePath !== undefined || all.some((other) => other.gitDirectoryOf === share.guest);
    written.push({ ...share, ...(isAtHostPath && { same_path: true }), ...(guestDirs && { guest_dirs: guestDirs }) });
  }
  return written;
}
