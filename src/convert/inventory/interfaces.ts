// Chooses `vm_interface` from the interface names in a project's files.
import type { ResolvedNode } from '../../core/manifest/model.ts';
import type { Location } from '../files.ts';
import type { Reporter } from '../findings.ts';
import { interfacesIn } from './interface-names.ts';
import type { RealHost } from './servers.ts';
import type { ProjectSurvey } from './survey.ts';

const assignment = /\b(\w+)["']?\s*[=:]\s*("[^"]*"|'[^']*'|[^\s,[\]{}]+)/gu;

/** The first use of each name. */
type Uses = ReadonlyMap<string, Location>;

export function interfacesOf(spec: ResolvedNode['spec']): readonly string[] {
  return [spec.interface, ...(spec.nics ?? []).map(({ name }) => name)].filter((name) => name !== undefined);
}

/** Null if the node needs no name, or if the user must choose. `spec` is that of an existing node. */
export function chooseInterface(
  project: ProjectSurvey,
  server: RealHost,
  spec: ResolvedNode['spec'] | undefined,
  report: Reporter,
): string | null {
  const held = spec === undefined ? [] : interfacesOf(spec);
  const lacking = [...findUses(project, server)].filter(([name]) => !held.includes(name));
  const names = lacking.map(([name]) => name).sort();
  for (const [name, at] of lacking) {
    if (spec?.interface !== undefined)
      report.note('network', name, at, `is missing where vm_interface is ${spec.interface}. vm_nics can add it`);
    else if (names.length > 1)
      report.behavior(
        'network',
        name,
        at,
        `the plays of a node name several interfaces: ${names.join(', ')}. Set vm_interface to the interface that has the server's address, and add the others to vm_nics`,
      );
    else return name;
  }
  return null;
}

function findUses({ inventory, hosts, interfaceLinesOf }: ProjectSurvey, server: RealHost): Uses {
  const uses = new Map<string, Location>();
  const add = (text: string, at: Location): void => {
    for (const name of interfacesIn(text)) if (!uses.has(name)) uses.set(name, at);
  };
  for (const { text, at, origin } of interfaceLinesOf(server)) {
    // A value does not count if it is overridden for this server, or belongs to another host.
    const effective = text.replaceAll(assignment, (whole, name: string, written: string) => {
      if (origin === 'play' || (origin === 'variables' && /^[\s-]/u.test(text))) return whole;
      const value = server.variable(name);
      if (value === null) return written.includes('{') ? whole : '';
      if (value !== undefined) return interfacesIn(value).some((each) => written.includes(each)) ? value : '';
      return origin === 'inventory' && hosts.some(({ variable }) => variable(name) !== undefined) ? '' : whole;
    });
    add(effective, at);
  }
  // The output of ansible-inventory has no lines.
  const groupVariables = [...inventory.groups.values()].map(({ vars }) => vars);
  for (const variables of [inventory.hosts.get(server.key) ?? {}, ...groupVariables])
    for (const [name, value] of Object.entries(variables))
      if (typeof value === 'string' && interfacesIn(value)[0] === value) add(server.variable(name) ?? '', server.at);
  const isHostOrGroup = (name: string): boolean =>
    inventory.hasGroup(name) || hosts.some(({ key }) => interfacesIn(key).includes(name));
  return new Map([...uses].filter(([name]) => !isHostOrGroup(name)));
}
