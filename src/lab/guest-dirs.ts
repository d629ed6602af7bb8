// Compares `guest_dirs` with the files of a share on the host.
import { fail, failure, type Failure, ok, type Result } from '../core/errors/result.ts';
import type { ResolvedLab } from '../core/manifest/model.ts';
import { databaseDirectory, projectsUsing, toolDirectories } from '../core/manifest/project-tools.ts';
import type { SharingNode } from '../core/shares/semantics.ts';
import { findTrackedFiles, listDirectory, readProjectFiles } from './compose.ts';

/** Git in the node would take a hidden tracked file for deleted. Only the commands that apply a manifest check this. */
export function requireUntrackedGuestDirs(desired: ResolvedLab | null, scope: readonly string[] | null): Result<void> {
  const failures: Failure[] = [];
  for (const { spec } of desired?.nodes ?? []) {
    for (const { host, guest, guestDirs = [] } of scope?.includes(spec.name) === false ? [] : spec.shares) {
      for (const [entry, [file = entry]] of findTrackedFiles(host, guestDirs))
        failures.push(failure('share_guest_dir_tracked', { node: spec.name, guest, entry, file }));
    }
  }
  return failures.length === 0 ? ok(undefined) : fail(...failures);
}

/** Leaves the node only the shares that a lack of shared mmap can affect. */
export function withMmapShares<Node extends Pick<SharingNode, 'spec'>>(node: Node): Node {
  return { ...node, spec: { ...node.spec, shares: node.spec.shares.filter(usesMmap) } };
}

/** Whether the top directory of a share shows a tool, a library or a database that maps files outside `guest_dirs`. */
function usesMmap({ host, guestDirs = [] }: SharingNode['spec']['shares'][number]): boolean {
  const files = readProjectFiles(host, ['go.mod', ...toolDirectories.flatMap((tool) => tool.files)]);
  const exposed = toolDirectories.filter(({ directory, mentions }) => mentions && !guestDirs.includes(directory));
  const users = guestDirs.includes(databaseDirectory) ? /lmdb|git2|rugged/iu : /lmdb|git2|rugged|sqlite|\.db$/iu;
  const texts = [...listDirectory(host).map(({ name }) => name), ...files.map(({ text }) => text)];
  return exposed.some((tool) => projectsUsing(tool, files).size > 0) || texts.some((text) => users.test(text));
}
