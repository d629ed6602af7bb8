// Decides whether a project that is not in its place has been deleted.
import { lstatSync, readdirSync } from 'node:fs';
import { dirname } from 'node:path';
import { directories } from '../compose-state.ts';
import type { Env } from '../environment.ts';
import { findCheckout } from './project.ts';
import type { KnownLab } from './records.ts';

export type Doubt = 'unreadable' | 'replaced' | 'renamed' | 'parent_missing' | 'inside_checkout';

/** The evidence that the project may still exist. Null does not rule out a move to another directory. */
export function findDoubt(env: Env, { project, identity, parent, isCheckout }: KnownLab): Doubt | null {
  if (project === null) return 'unreadable';
  const directory = dirname(project);
  try {
    if (lstatSync(project, { throwIfNoEntry: false }) !== undefined) return 'replaced';
    if (lstatSync(directory, { throwIfNoEntry: false }) === undefined) return 'parent_missing';
    const isEmpty = readdirSync(directory).length === 0;
    // A volume leaves its mount point behind, which is another directory than the volume's root.
    if (parent === undefined ? isEmpty : parent !== directories.identity(directory)) return 'parent_missing';
  } catch {
    return 'unreadable';
  }
  if (identity !== null && directories.renamedTo(project, identity) !== null) return 'renamed';
  return isCheckout !== true && findCheckout({ env, cwd: directory }) !== null ? 'inside_checkout' : null;
}
