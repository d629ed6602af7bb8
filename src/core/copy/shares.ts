// What the key of a template covers of the shared directories, and whether a build has written to them.
import { isAtOrBelow, isBelow } from '../base/paths.ts';
import type { Sha256 } from '../base/primitives.ts';
import { groupBy } from '../base/primitives.ts';
import { compareText } from '../base/text.ts';
import type { ProvisionStep } from '../provision/model.ts';
import { type Part, partsOf } from '../provision/parts.ts';

/** One shared directory at one mount point, as it is on the host now. */
export interface ShareFiles {
  readonly host: string;
  readonly guest: string;
  /** The host path, if a guest also has the share there. */
  readonly samePath?: string;
  /** A worktree's Git directory. Like `.git` in a checkout, it is watched for writes but is no part of the key. */
  readonly isGitDirectory?: true;
  /** Named by their paths in the guest. Null if the share declares none. */
  readonly inputs: readonly Part[] | null;
  /** The digests of inputs that hold a secret file. */
  readonly confidential: readonly Part[];
  /** A node with this share has user data, which may read it during the boot. */
  readonly hasUserData: boolean;
  /** Null if neither the build's writes nor its undeclared reads need watching. */
  readonly listing: ShareListing | null;
}

/** Has a stamp for each relative path. Any write to a file changes its stamp. */
export type ShareListing = { readonly problem: null; readonly stamps: Stamps } | { readonly problem: string };

type Stamps = ReadonlyMap<string, string>;

/** Narrows a listing. All paths are relative to the shared directory. */
export interface ListingFilter {
  /** Restricts the top directory to these names. */
  readonly only?: readonly string[];
  /** The guest's own directories. They are left out, and so are the stamps of their parents, which Paddock may create. */
  readonly hidden?: readonly string[];
}

/** Where Git commands leave their results. An object that nothing here refers to has no effect. */
export const gitDirectoryFilter: ListingFilter = {
  only: ['config', 'hooks', 'info', 'modules', 'packed-refs', 'refs', 'reftable', 'shallow', 'worktrees'],
};

/** Starts the stamp of a directory. */
export const directoryStamp = 'directory';

/** A template stores at most this many names of a share. */
const maxNames = 1000;

const versionControl = /(?:^|\/)\.(?:git|hg)\//u;

/**
 * Covers the inputs and the names of all other files. A step that creates a file only if it is missing, or deletes it if
 * it exists, writes nothing in one build and would write in the next.
 */
export function shareParts(shares: readonly ShareFiles[], sha256: Sha256): readonly Part[] {
  return shares
    .filter(isKeyed)
    .flatMap((share) => [
      ...(share.inputs ?? partsOf([[`the inputs of ${share.guest}`, null]], sha256)),
      ...(share.listing === null ? [] : [namesPart(share, sha256)]),
    ]);
}

function isKeyed({ isGitDirectory }: ShareFiles): boolean {
  return isGitDirectory !== true;
}

function namesPart(share: ShareFiles, sha256: Sha256): Part {
  const names = undeclaredFiles(share).map(([name]) => name);
  const groups = groupBy(names, (name) => (names.length > maxNames ? name.replace(/\/.*/su, '') : name));
  return {
    name: `${share.guest}/`,
    digest: sha256(JSON.stringify([share.listing?.problem, names])),
    ...(groups.size <= maxNames && { entries: partsOf(groups, sha256) }),
  };
}

/** Sorted by name. */
function undeclaredFiles(share: ShareFiles): readonly (readonly [name: string, stamp: string])[] {
  return [...stampsOf(share)]
    .filter(([name]) => !versionControl.test(name) && !isDeclared(share, `${share.guest}/${name}`))
    .sort(([a], [b]) => compareText(a, b));
}

function stampsOf({ listing }: ShareFiles): Stamps {
  return listing?.problem === null ? listing.stamps : new Map();
}

function isDeclared({ inputs }: ShareFiles, path: string): boolean {
  return inputs?.some(({ name }) => isAtOrBelow(path, name)) === true;
}

/** User data may read a share as a step does. Without `inputs`, it may read every file. */
export function bootParts(shares: readonly ShareFiles[], sha256: Sha256): readonly Part[] {
  return shares
    .filter((share) => share.hasUserData && isKeyed(share))
    .flatMap((share) => {
      const { guest, inputs, confidential, listing } = share;
      // This part of the key has no room for the slow digest of a secret.
      if (inputs === null || confidential.length > 0) {
        const files = [listing?.problem, undeclaredFiles({ ...share, inputs: null })];
        return partsOf([[`a file in ${guest} that user data may read`, files]], sha256);
      }
      const names = listing === null ? [] : [{ ...namesPart(share, sha256), name: `the list of files in ${guest}` }];
      return [...inputs, ...names];
    });
}

/** Covers the other files whose guest paths a step spells out, such as a token that an earlier build has left. */
export function mentionedParts(shares: readonly ShareFiles[], step: ProvisionStep, sha256: Sha256): readonly Part[] {
  const { action, args = [], env } = step;
  const command = 'command' in action ? action.command : '';
  const script =
    action.kind === 'script' ? Array.from(action.bytes, (byte) => String.fromCodePoint(byte)).join('') : '';
  const texts = [command, script, args, Object.values(env)].flat().filter((text) => typeof text === 'string');
  const paths = new Set(texts.flatMap((text) => text.match(/\/[\w./+@-]+/gu) ?? []));
  const found: (readonly [string, string])[] = [];
  for (const share of shares) {
    for (const path of paths) {
      const root = [share.guest, share.samePath].find((each) => each !== undefined && isBelow(path, each));
      if (root === undefined) continue;
      const name = path.slice(root.length + 1);
      const stamp = isDeclared(share, `${share.guest}/${name}`) ? undefined : stampsOf(share).get(name);
      if (stamp !== undefined && !stamp.startsWith(directoryStamp)) found.push([path, stamp]);
    }
  }
  return partsOf(found, sha256);
}

/** Describes a write between two readings of the same shares, or why one cannot be ruled out. Null if there was none. */
export function findShareWrite(before: readonly ShareFiles[], after: readonly ShareFiles[]): string | null {
  for (const [index, share] of after.entries()) {
    const { host } = share;
    const first = before[index] ?? share;
    const problem = first.listing?.problem ?? share.listing?.problem ?? null;
    if (problem !== null) return `writes to the share ${host} cannot be ruled out, because ${problem}`;
    const [old, current] = [stampsOf(first), stampsOf(share)];
    const name = [...current.keys(), ...old.keys()].find((each) => old.get(each) !== current.get(each));
    if (name === undefined) continue;
    const change = current.has(name) ? 'written' : 'deleted';
    return `${JSON.stringify(name)} in the share ${host} was ${change} during the build, and a cache hit would not repeat that`;
  }
  return null;
}
