// Plans the changes to a lab's block in /etc/hosts. Planning changes nothing.
import { ok, type Result } from '../../core/errors/result.ts';
import { qualifiedName } from '../../core/guest/ssh.ts';
import type { ManifestLocation } from '../../core/manifest/loaded.ts';
import { editHostsBlock, type HostsEntry, hostsFile } from '../../core/network/hosts-block.ts';
import { warning } from '../../core/warnings/catalog.ts';
import { labHosts } from '../../engine/guests/guests.ts';
import { failWithoutLab } from '../../engine/runtime/mutation.ts';
import { readHostsFile, rewriteScript } from '../../lab/adapters.ts';
import { readRehearsal } from '../../lab/ansible/rehearsal.ts';
import { directories } from '../../lab/compose.ts';
import type { LabPorts } from '../../lab/environment.ts';
import type { HostChange } from '../../lab/host-change.ts';
import { readExtraHosts, readServerNames } from '../../lab/manifest.ts';

export async function planHostsInstall(ports: LabPorts, location: ManifestLocation): Promise<Result<HostChange>> {
  const state = await ports.store.read();
  if (!state.ok) return state;
  const lab = state.value?.lab ?? null;
  if (lab === null) return failWithoutLab(ports, 'hosts install');
  const extra = await readExtraHosts(ports, location);
  if (!extra.ok) return extra;
  const servers = await readServerNames(ports, location);
  if (!servers.ok) return servers;
  const rehearsal = await readRehearsal(ports, location.cwd);
  if (!rehearsal.ok) return rehearsal;
  const nodes = labHosts(state.value);
  const hosts =
    rehearsal.value === null
      ? [...nodes, ...extra.value]
      : nodes.map(({ name, address }) => ({ name: qualifiedName(name, ports.layout.name), address, aliases: [] }));
  const change = await planHostsBlock(
    ports,
    hosts.map(({ name, address, aliases }) => ({ address, names: [name, ...aliases] })),
    servers.value,
  );
  if (!change.ok || lab.runtime.network === 'bridge' || lab.hostLink === true) return change;
  return ok({ ...change.value, warnings: [...change.value.warnings, warning('addresses_not_bridged', {})] });
}

export function planHostsUninstall(ports: LabPorts): Promise<Result<HostChange>> {
  return planHostsBlock(ports, [], []);
}

async function planHostsBlock(
  { layout }: LabPorts,
  entries: readonly HostsEntry[],
  serverNames: readonly string[],
): Promise<Result<HostChange>> {
  const current = await readHostsFile(hostsFile);
  if (!current.ok) return current;
  const edit = editHostsBlock(current.value, directories.realPath(layout.home), entries);
  if (!edit.ok) return edit;
  const { text, added, removed, conflicts } = edit.value;
  const warnings = conflicts.map(({ name, address }) => warning('host_name_taken', { name, address, file: hostsFile }));
  const names = entries
    .flatMap((entry) => entry.names)
    .filter((name) => serverNames.includes(name) && !conflicts.some((conflict) => conflict.name === name));
  if (names.length > 0) warnings.push(warning('server_names_redirected', { names }));
  return ok({
    heading: `changes to ${hostsFile}:`,
    plan: [...removed.map((line) => `- ${line}`), ...added.map((line) => `+ ${line}`)],
    script: text === current.value ? null : rewriteScript(hostsFile, { from: current.value, to: text }),
    warnings,
  });
}
