// Finds the Git checkout of the caller, which marks a project that may have no manifest or lab yet.
import { existsSync } from 'node:fs';
import { join } from 'node:path';
import { directories, labRegistry, userHome } from '../compose.ts';
import type { LabLocation, SelectedLab } from '../environment.ts';
import { isAtOrBelow, ownershipOf } from './select-lab.ts';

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

/** True if the caller has fallen back to the existing default lab from another project or an unrelated Git checkout. */
export async function isInOtherProject(lab: SelectedLab, location: Pick<LabLocation, 'env' | 'cwd'>): Promise<boolean> {
  const { project, manifest } = lab;
  const { cwd } = location;
  if (lab.selectedBy !== 'directory' || project === null || cwd === null || isAtOrBelow(cwd, project)) return false;
  if ((await labRegistry.contents(lab.home)) === 'nothing') return false;
  const { kind } = await ownershipOf(lab, location, { cwd, manifest });
  if (kind !== 'outside') return kind === 'foreign';
  const checkout = findCheckout(location);
  return checkout !== null && !isAtOrBelow(project, checkout);
}
