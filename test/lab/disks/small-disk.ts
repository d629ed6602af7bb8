import { execFileSync } from 'node:child_process';
import { mkdirSync, rmSync, statfsSync, statSync } from 'node:fs';
import { join } from 'node:path';

/** A small file system for disk-full tests. Mounting it needs root. */
export interface SmallDisk {
  readonly folder: string;
  /** Takes every free block. */
  readonly fill: () => void;
  /** Frees the space that `fill` used. */
  readonly free: () => void;
  /** Shrinks the file system to leave this much free space. */
  readonly leave: (bytes: number) => void;
  /** Remounts with options such as `ro` or `size=8M`. */
  readonly remount: (option: string) => void;
  readonly unmount: () => void;
}

export function mountSmallDisk(folder: string, size: string): SmallDisk {
  const ballast = join(folder, 'ballast');
  mkdirSync(folder, { recursive: true, mode: 0o700 });
  execFileSync('mount', ['-t', 'tmpfs', '-o', `size=${size},mode=0700`, 'tmpfs', folder]);
  const remount = (option: string): void => {
    execFileSync('mount', ['-o', `remount,${option}`, folder]);
  };
  return {
    folder,
    fill: () => {
      const { bavail, bsize } = statfsSync(folder);
      const taken = statSync(ballast, { throwIfNoEntry: false })?.size ?? 0;
      if (bavail > 0) execFileSync('fallocate', ['-l', String(taken + bavail * bsize), ballast]);
    },
    free: () => {
      rmSync(ballast);
    },
    leave: (free) => {
      const { blocks, bfree, bsize } = statfsSync(folder);
      remount(`size=${(blocks - bfree) * bsize + free}`);
    },
    remount,
    unmount: () => {
      execFileSync('umount', ['-l', folder]);
    },
  };
}

/** Bind-mounts a file from the small file system over an existing file. */
export function bindOver(disk: SmallDisk, file: string): () => void {
  const stand = join(disk.folder, 'stand');
  execFileSync('touch', [stand]);
  execFileSync('mount', ['--bind', stand, file]);
  return () => {
    // A VM that has the file open keeps it until it exits.
    execFileSync('umount', ['-l', file]);
  };
}
