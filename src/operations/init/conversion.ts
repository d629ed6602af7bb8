// `init --from`: decides whether the path is an inventory or a Vagrantfile.
import { type Result, usageError } from '../../core/errors/result.ts';
import type { OperationContext } from '../../lab/context.ts';
import { findVagrantfile, pathExists } from '../../lab/convert.ts';
import { resolvePath } from '../../lab/working-directory.ts';
import { type InventorySource, manifestOfInventory } from './inventory.ts';
import type { InitRequest, NewManifest } from './new-manifest.ts';
import { givenOptions } from './spec.ts';
import { manifestOfVagrantfile, type VagrantSource } from './vagrantfile.ts';

/** `manifest` is an absolute path. */
export async function convertedManifest(
  request: InitRequest,
  context: OperationContext,
  { from, manifest }: Readonly<Record<'from' | 'manifest', string>>,
): Promise<Result<NewManifest<InventorySource | VagrantSource>>> {
  const path = resolvePath(context, from === '-' ? '<stdin>' : from);
  if (!path.ok) return path;
  if (from === '-') return manifestOfInventory(request, context, { from: path.value, manifest });
  const vagrantfile = findVagrantfile(path.value);
  if (!pathExists(path.value))
    return usageError(
      `--from ${from}: expected a readable inventory, ansible.cfg or Vagrantfile, or a directory with one`,
    );
  const isForInventory = givenOptions(request, ['limit', 'playbook', 'rehearsal']).length > 0;
  if (isForInventory && vagrantfile === path.value)
    return usageError('--limit, --playbook, --rehearsal and --no-rehearsal apply only to an inventory');
  if (vagrantfile === null || isForInventory)
    return manifestOfInventory(request, context, { from: path.value, manifest });
  return manifestOfVagrantfile(request, context, { vagrantfile, manifest });
}
