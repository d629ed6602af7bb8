// Creates the mount points of `guest_dirs` again after the host has deleted them.
import { dirname, join } from 'node:path';
import type { KeptShare } from '../../core/shares/watch.ts';
import { createMountPoints, hasDirectory, identify, inspectMountPoint, statPath } from './contents.ts';

/** A script on the host gets this long to finish with a mount point that it has deleted or renamed. */
const missingForMs = 700;
/** Further removals in the share prolong that time by at most this much. */
const maxRemovalMs = 30_000;

interface Delay {
  /** The last removal of a directory in the share. */
  readonly removedAtMs: number;
  /** The share is being deleted, so nothing is created in it. */
  readonly isDoomed: boolean;
}

interface Restored {
  /** The entries of `guest_dirs`, without those below a renamed parent. */
  readonly entries: readonly string[];
  /** When the first of the missing mount points will be created, or infinity. */
  readonly dueInMs: number;
}

export class MountPoints {
  /** By host path, since when a mount point has been missing. */
  readonly #missingSinceMs = new Map<string, number>();
  /** By host path, the identity that each parent of a mount point has last had. */
  readonly #parents = new Map<string, string>();
  #surveyedAtMs = Date.now();

  /** With a `delay`, a missing mount point is created only after the host's removal has ended. */
  restore({ host, guestDirs }: KeptShare, delay?: Delay): Restored {
    const entries: string[] = [];
    let dueInMs = Infinity;
    for (const path of guestDirs) {
      if (this.#hasRenamedParent(host, path)) continue;
      entries.push(path);
      const waitMs = delay ? this.#timeUntilDue(host, path, delay.removedAtMs) : 0;
      if (waitMs > 0) dueInMs = Math.min(dueInMs, waitMs);
      else if (delay?.isDoomed !== true) createMountPoints(host, [path]);
    }
    return { entries, dueInMs };
  }

  noteSurvey(): void {
    this.#surveyedAtMs = Date.now();
  }

  /** A parent that the user has renamed stays missing. Renaming it back would otherwise put it inside the new directory. */
  #hasRenamedParent(root: string, path: string): boolean {
    let isRenamed = false;
    for (const parent of parentsOf(path)) {
      const directory = join(root, parent);
      const stats = statPath(directory);
      if (stats !== null) this.#parents.set(directory, identify(stats));
      else isRenamed ||= hasDirectory(dirname(directory), this.#parents.get(directory));
    }
    return isRenamed;
  }

  #timeUntilDue(root: string, path: string, removedAtMs: number): number {
    const key = join(root, path);
    const { missing } = inspectMountPoint(root, path);
    if (missing === null) {
      this.#missingSinceMs.delete(key);
      return 0;
    }
    // The removal has changed the parent, at some time after the last survey.
    const changedMs = Math.min(Number(statPath(dirname(missing))?.ctimeMs ?? Infinity), Date.now());
    const sinceMs = this.#missingSinceMs.get(key) ?? Math.max(changedMs, this.#surveyedAtMs);
    const removalEndMs = Math.min(Math.max(sinceMs, removedAtMs), sinceMs + maxRemovalMs);
    const waitMs = removalEndMs + missingForMs - Date.now();
    if (waitMs > 0) this.#missingSinceMs.set(key, sinceMs);
    else this.#missingSinceMs.delete(key);
    return waitMs;
  }
}

/** From the nearest, without the share itself. */
export function parentsOf(path: string): readonly string[] {
  const parent = dirname(path);
  return parent === '.' ? [] : [parent, ...parentsOf(parent)];
}
