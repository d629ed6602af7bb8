// Prepares `vm_ansible` for the runs of Ansible.
import { isRehearsal } from '../../core/ansible/rehearsal.ts';
import { ok, type Result } from '../../core/errors/result.ts';
import type { LoadedManifest } from '../../core/manifest/loaded.ts';
import type { AnsiblePolicy } from '../../core/provision/model.ts';
import type { Part } from '../../core/provision/parts.ts';
import { writeAccess } from '../../core/spec/nics.ts';
import { canonicalJson } from '../../core/spec/spec.ts';
import type { ManifestFiles, OverridesDirectory } from '../../ports/host.ts';
import type { ReadOnlyPorts } from '../environment.ts';

const subject = 'vm_ansible.overrides';

/** Returns undefined without `vm_ansible` and hidden nodes. */
export async function readAnsiblePolicy(
  manifests: ManifestFiles,
  { desired: { ansible, nodes }, inventory }: LoadedManifest,
  sent?: OverridesDirectory['sent'],
): Promise<Result<AnsiblePolicy | undefined>> {
  const hidden = nodes.filter(({ isHidden }) => isHidden).map(({ hostKey }) => hostKey);
  if (ansible === undefined && hidden.length === 0) return ok(undefined);
  const internet = new Map(nodes.map(({ hostKey, spec }) => [hostKey, writeAccess(spec)]));
  const policy = { ...ansible, internet, hidden };
  if (ansible?.overrides === undefined) return ok(policy);
  const overrides = (await manifests.expandPath(ansible.overrides, inventory.directory)) ?? ansible.overrides;
  const usable = await manifests.checkOverrides({ subject, path: overrides, project: inventory.directory, sent });
  return usable.ok ? ok({ ...policy, overrides, overridesAsWritten: ansible.overrides }) : usable;
}

/** Digests the policy for the cache key of a playbook step. The overrides may hold passwords. */
export async function digestPolicy(
  { manifests, identifiers, layout }: Pick<ReadOnlyPorts, 'manifests' | 'identifiers' | 'layout'>,
  policy: AnsiblePolicy | undefined,
): Promise<Result<readonly Part[]>> {
  if (policy === undefined) return ok([]);
  const { localTasks = null, skip = [], overrides, realVaults, internet, hidden } = policy;
  const rules = { localTasks, skip, ...(realVaults && { realVaults }) };
  const parts = [{ name: 'vm_ansible', digest: identifiers.sha256(canonicalJson(rules)) }];
  if (hidden.length > 0) parts.push({ name: 'vm_hidden', digest: identifiers.sha256(canonicalJson(hidden)) });
  // A longer list otherwise keeps its templates, but here it lets a skipped download run.
  if (isRehearsal(policy))
    parts.push({ name: 'vm_internet', digest: identifiers.sha256(canonicalJson([...internet])) });
  if (overrides === undefined) return ok(parts);
  const excluded = [layout.home, layout.cache];
  const tree = await manifests.inspectTree({ subject, path: overrides, source: 'input', excluded });
  return tree.ok ? ok([...parts, { name: `a file in ${subject}`, digest: tree.value.digest }]) : tree;
}
