// Gives the nodes of a rehearsal the addresses and interface names of their servers.
import type { ResolvedNode } from '../../core/manifest/model.ts';
import { serverAddressesOf } from '../../core/spec/addresses.ts';
import type { Reporter } from '../findings.ts';
import type { Options } from '../values.ts';
import { checkInterfaces, chooseInterface, searchInterfaces } from './interfaces.ts';
import { type AddressedLab, chooseServerAddresses } from './server-addresses.ts';
import type { ProjectSurvey } from './survey.ts';

/** The keys are node names. */
interface NodeNetworks {
  /** The variables that the manifest lacks. */
  readonly variables: ReadonlyMap<string, Options>;
  /** The existing and new server addresses, without prefixes. No list is empty. */
  readonly serverAddresses: ReadonlyMap<string, readonly string[]>;
}

export function configureNetworks(project: ProjectSurvey, lab: AddressedLab, report: Reporter): NodeNetworks {
  const specs = lab.existing.map(({ spec }) => spec);
  const [variables, serverAddresses] = [new Map<string, Options>(), new Map<string, readonly string[]>()];
  for (const spec of specs)
    if (spec.serverAddresses !== undefined) serverAddresses.set(spec.name, serverAddressesOf(spec));
  const settled = specs.flatMap(interfacesOf);
  const interfacesFor = searchInterfaces(project);
  const chosen = chooseServerAddresses(project, lab, report);
  for (const { server, node } of lab.nodes) {
    const lacking = chosen.get(node);
    if (lacking === undefined) continue;
    const spec = specs.find(({ name }) => name === node);
    const { needed, seen } = interfacesFor(server);
    const held = spec === undefined ? [] : interfacesOf(spec);
    const missing = needed.filter((each) => !held.includes(each.name));
    const name = chooseInterface(missing, spec?.interface ?? null, report);
    settled.push(...seen);
    if (name !== null) variables.set(node, { vm_interface: name });
    if (lacking.length === 0) continue;
    if (serverAddresses.has(node))
      report.note(
        'manifest',
        server.key,
        server.at,
        'already has vm_server_addresses. Replace its value, and omit any address that the server no longer has',
      );
    serverAddresses.set(node, [...(serverAddresses.get(node) ?? []), ...lacking]);
    variables.set(node, {
      vm_server_addresses: [...(spec?.serverAddresses ?? []), ...lacking],
      ...variables.get(node),
      ...((spec === undefined ? specs : [spec]).some(hasManagementRoute) && { vm_default_route: 'inventory' }),
    });
  }
  checkInterfaces(project.searched.lines, settled, report);
  return { variables, serverAddresses };
}

function interfacesOf(spec: ResolvedNode['spec']): readonly string[] {
  return [spec.interface, ...(spec.nics ?? []).map(({ name }) => name)].filter((name) => name !== undefined);
}

/** That route conflicts with server addresses. */
function hasManagementRoute(spec: ResolvedNode['spec']): boolean {
  return spec.defaultRoute === 'management';
}
