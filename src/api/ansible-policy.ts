// Prepares `vm_ansible` for the runs of Ansible.
import { ok, type Result } from '../core/errors/result.ts';
import type { LoadedManifest } from '../core/manifest/loaded.ts';
import type { AnsiblePolicy } from '../core/provision/model.ts';
import { writeAccess } from '../core/spec/nics.ts';
import type { ManifestFiles } from '../ports/host.ts';

/** Returns undefined without `vm_ansible`. */
export async function readAnsiblePolicy(
  manifests: ManifestFiles,
  { desired: { ansible, nodes }, inventory }: LoadedManifest,
): Promise<Result<AnsiblePolicy | undefined>> {
  if (ansible === undefined) return ok(undefined);
  const internet = new Map(nodes.map(({ hostKey, spec }) => [hostKey, writeAccess(spec)]));
  if (ansible.overrides === undefined) return ok({ ...ansible, internet });
  const overrides = (await manifests.expandPath(ansible.overrides, inventory.directory)) ?? ansible.overrides;
  return ok({ ...ansible, internet, overrides });
}
