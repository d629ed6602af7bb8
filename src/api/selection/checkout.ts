// Finds the Git checkout that a new project can share with its node.
import { existsSync } from 'node:fs';
import { join } from 'node:path';
import { directories, userHome } from '../compose.ts';
import type { LabLocation } from '../environment.ts';
import { isAtOrBelow } from './select-lab.ts';

/** Null outside a checkout, and in a checkout that holds the home directory with its keys. */
export function findCheckout({ env, cwd }: Pick<LabLocation, 'env' | 'cwd'>): string | null {
  if (cwd === null) return null;
  const root = directories.ancestorsOf(directories.realPath(cwd)).find((each) => existsSync(join(each, '.git')));
  return root === undefined || isAtOrBelow(userHome(env), root) ? null : root;
}

/** The nearest manifest from the working directory up to the root of its checkout. */
export async function findCheckoutManifest(location: Pick<LabLocation, 'env' | 'cwd'>): Promise<string | null> {
  const root = findCheckout(location);
  if (root === null || location.cwd === null) return null;
  const ancestors = directories.ancestorsOf(directories.realPath(location.cwd));
  for (const directory of ancestors.slice(0, ancestors.indexOf(root) + 1)) {
    const name = await directories.findManifest(directory);
    if (name !== null) return join(directory, name);
  }
  return null;
}
