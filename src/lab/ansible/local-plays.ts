// Warns about playbook steps in which `hosts: all` includes the machine that runs Ansible.
import { inventoriesInArguments } from '../../core/ansible/playbook-arguments.ts';
import type { Notice } from '../../core/manifest/diagnostics.ts';
import type { ResolvedLab } from '../../core/manifest/model.ts';
import { localNames } from '../../core/manifest/this-computer.ts';
import type { ManifestFiles } from '../../ports/host.ts';

/** `directory` is the base of the paths in `args`. Dynamic inventories are not run. */
export async function checkLocalPlays(
  manifests: ManifestFiles,
  { steps = [], skipped }: ResolvedLab,
  directory: string | null,
): Promise<readonly Notice[]> {
  const notices: Notice[] = [];
  for (const { name, action, args, nodes, at } of steps) {
    if (action.kind !== 'playbook' || action.runOn !== 'host' || action.skipsLocalhost || nodes.length === 0) continue;
    const listed = skipped.map(({ hostKey }) => ({ source: 'the manifest', hostKey }));
    for (const source of inventoriesInArguments(typeof args === 'object' ? args : []))
      for (const hostKey of await listHosts(manifests, source, directory)) listed.push({ source, hostKey });
    const local = listed.find(({ hostKey }) => localNames.includes(hostKey));
    if (local === undefined) continue;
    const message = `step ${name}: ${local.source} lists ${local.hostKey}, so a play with hosts: all also runs on this computer. Set localhost: false on the step, or remove that host`;
    notices.push({ level: 'warning', reason: 'all_includes_localhost', at, message });
  }
  return notices;
}

/** An inventory is a file, a directory or a list of hosts. Ansible reports one that cannot be read. */
async function listHosts(manifests: ManifestFiles, source: string, directory: string | null): Promise<string[]> {
  const [{ readInventories }, { inspectPath, listNames }] = await Promise.all([
    import('../../convert/inventory/sources.ts'),
    import('../adapters.ts'),
  ]);
  const listed = source.includes(',') ? source.split(',').map((host) => host.trim()) : [];
  const path = await manifests.expandPath(source, directory);
  const { inventory } = readInventories({ inspect: inspectPath, list: listNames }, path === null ? [] : [path]);
  return [...listed, ...inventory.hosts.keys()];
}
