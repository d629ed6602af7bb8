// Reads the `guest_dirs` of a share, and writes shares as a manifest declares them.
import { isBelow } from '../base/paths.ts';
import { compareText } from '../base/text.ts';
import { knownCheckouts } from '../checkouts/model.ts';
import { failure } from '../errors/result.ts';
import type { NodeSpec, ShareSpec } from '../spec/spec.ts';
import { readPath } from './step-readers.ts';
import { locateValue, type ReadContext, readList } from './value-readers.ts';
import type { YamlNode } from './yaml-tree.ts';

/** Each entry is a mount in the guest. */
export const guestDirsLimit = 64;

/** Returns normalized paths in sorted order. */
export function readGuestDirs(node: YamlNode, context: ReadContext): readonly string[] | undefined {
  const accepted: string[] = [];
  const paths = readList(node, context, {
    example: '[node_modules, .venv]',
    item: (item, itemContext) => {
      const written = readPath(item, itemContext);
      if (written === undefined) return undefined;
      const names = written.split('/').filter((name) => name !== '' && name !== '.');
      const path = names.join('/');
      const rule = findGuestDirProblem(written) ?? findListProblem(path, accepted);
      if (rule === null) accepted.push(path);
      else itemContext.report(failure('bad_path', { ...locateValue(item, itemContext), rule }));
      return rule === null ? path : undefined;
    },
  });
  return paths?.toSorted(compareText);
}

/** Returns the rule that an entry breaks, or null if it is valid. */
export function findGuestDirProblem(written: string): string | null {
  const names = written.split('/').filter((name) => name !== '' && name !== '.');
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
  const shares: readonly ShareSpec[] = [...spec.shares, ...checkouts];
  const written: WrittenShare[] = [];
  for (const { samePath, guestDirs, gitDirectoryOf, ...share } of shares) {
    if (gitDirectoryOf !== undefined) continue;
    // A worktree whose `guest` is its host path has no `samePath`.
    const isAtHostPath = samePath !== undefined || shares.some((other) => other.gitDirectoryOf === share.guest);
    written.push({ ...share, ...(isAtHostPath && { same_path: true }), ...(guestDirs && { guest_dirs: guestDirs }) });
  }
  return written;
}
