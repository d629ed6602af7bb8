// Vagrant sends the target of a symbolic link, and a copy step sends the link.
import { posix } from 'node:path';
import type { FindingKind } from '../../core/report/reports.ts';
import ignore from 'ignore';
import type { HostPath, MachineContext } from './project.ts';
import type { Location } from '../files.ts';

interface Copy {
  readonly kind: FindingKind;
  readonly source: HostPath;
  /** The patterns of the copy step. */
  readonly exclude: readonly string[];
  readonly at: Location;
}

/** Reports each link of a copied directory that would not lead to the same file in the guest. */
export function reportLeavingLinks({ project, report }: MachineContext, { kind, source, exclude, at }: Copy): void {
  if (source.file?.kind !== 'directory') return;
  const matcher = ignore({ ignoreCase: false, allowRelativePaths: true }).add([...exclude]);
  for (const { name, target } of project.listLinks(source.absolute, (each) => matcher.ignores(each))) {
    if (!posix.isAbsolute(target) && !/^\.\.(?:\/|$)/u.test(posix.join(posix.dirname(name), target))) continue;
    const message =
      'is a link that leaves the copied directory. Vagrant sends its target, and the step sends the link. Copy the target in another step';
    report.behavior(kind, posix.join(source.written, name), at, message);
  }
}
