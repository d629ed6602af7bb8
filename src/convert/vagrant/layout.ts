// Arranges translated machines as an inventory: common values in `all.vars`, and a group for each kind of machine.
import type { Inventory } from '../inventory/model.ts';
import { writeProvision } from './blocks.ts';
import type { Options } from '../values.ts';
import { nameSteps, type Step } from './steps.ts';

export interface Host {
  readonly machine: string;
  /** Ansible's `inventory_hostname`. */
  readonly key: string;
  readonly node: string;
  /** The variables that identify the host, and those of the user's playbooks. They stay on the host entry. */
  readonly own: Options;
  readonly variables: Options;
}

export interface Lab {
  readonly hosts: readonly Host[];
  readonly variables: Options;
  /** By machine name. */
  readonly inventory: Inventory;
  readonly steps: readonly Step[];
}

/** Maps keep the order of names that look like numbers. */
export function layOut({ hosts, variables, inventory, steps }: Lab): object {
  const hasPlaybooks = steps.some(({ fields }) => 'playbook' in fields);
  const kinds = addKindGroups(hosts, inventory, hasPlaybooks);
  const common = commonValues(hosts, 'most');
  const inherited = new Map(hosts.map((host) => [host, common]));
  for (const [name, members] of kinds) {
    const shared = without(commonValues(members, 'all'), common);
    Object.assign(inventory.group(name).vars, shared);
    for (const host of members) inherited.set(host, { ...common, ...shared });
  }
  const select = (machines: readonly string[]): readonly string[] => selectHosts(machines, hosts, inventory);
  const named = nameSteps(steps, (machines) => select(machines)[0] ?? '');
  const provision = writeProvision(named, (machines) => {
    const names = select(machines);
    return names.length === 1 ? names.join() : names;
  });
  const children = [...inventory.groups].filter(([name]) => name !== 'all');
  const keysOf = (machines: readonly string[]): Map<string, null> =>
    new Map(machines.map((name) => [hosts.find(({ machine }) => machine === name)?.key ?? name, null]));
  const groups = children.map(([name, group]) => {
    const body = {
      ...(group.hosts.length > 0 && { hosts: keysOf(group.hosts) }),
      ...(group.children.length > 0 && { children: new Map(group.children.map((child) => [child, null])) }),
      ...(Object.keys(group.vars).length > 0 && { vars: group.vars }),
    };
    return [name, body] as const;
  });
  return {
    all: {
      hosts: new Map(
        hosts.map((host) => [host.key, { ...host.own, ...without(host.variables, inherited.get(host) ?? {}) }]),
      ),
      ...(groups.length > 0 && { children: new Map(groups) }),
      vars: {
        ...variables,
        ...common,
        ...inventory.groups.get('all')?.vars,
        ...(provision.length > 0 && { vm_provision: provision }),
      },
    },
  };
}

/** Machines are of one kind if their names differ only in a number. A playbook must not mistake the group for its own. */
function addKindGroups(
  hosts: readonly Host[],
  inventory: Inventory,
  hasPlaybooks: boolean,
): ReadonlyMap<string, readonly Host[]> {
  const stemOf = ({ node }: Host): string => node.replace(/-?\d+$|-[a-z]$/u, '').replaceAll('-', '_');
  const kinds = new Map<string, readonly Host[]>();
  for (const stem of new Set(hosts.map(stemOf))) {
    const members = hosts.filter((host) => stemOf(host) === stem);
    const machines = members.map(({ machine }) => machine);
    if (members.length < 2 || members.length === hosts.length || !/^[a-z]/u.test(stem)) continue;
    const isFree = (name: string): boolean =>
      !/^(?:all|ungrouped)$/u.test(name) &&
      !inventory.groups.has(name) &&
      hosts.every(({ node, key }) => node !== name && key !== name);
    const name =
      findGroup(machines, hosts, inventory) ?? [...(hasPlaybooks ? [] : [stem]), `${stem}_nodes`].find(isFree);
    if (name === undefined) continue;
    if (!inventory.groups.has(name)) inventory.group(name).hosts.push(...machines);
    kinds.set(name, members);
  }
  return kinds;
}

/** A node takes precedence over a group of the same name, so such a group is of no use. */
function findGroup(machines: readonly string[], hosts: readonly Host[], inventory: Inventory): string | undefined {
  return [...inventory.groups.keys()].find((name) => {
    const members = inventory.members(name);
    const isEqual = members.length === machines.length && members.every((each) => machines.includes(each));
    return isEqual && name !== 'all' && hosts.every(({ node }) => node !== name);
  });
}

function selectHosts(machines: readonly string[], hosts: readonly Host[], inventory: Inventory): readonly string[] {
  if (machines.length === hosts.length) return ['all'];
  const group = machines.length > 1 ? findGroup(machines, hosts, inventory) : undefined;
  return group === undefined
    ? hosts.filter(({ machine }) => machines.includes(machine)).map(({ node }) => node)
    : [group];
}

/** Only a variable that every host has can be inherited. A skipped host with an unknown box has no image. */
function commonValues(hosts: readonly Host[], quorum: 'all' | 'most'): Options {
  const names = Object.keys(hosts[0]?.variables ?? {}).filter(
    (name) => name === 'vm_image' || hosts.every(({ variables }) => name in variables),
  );
  const entries = names.flatMap((name) => {
    const values = hosts.map(({ variables }) => variables[name]);
    const texts = values.map((value) => JSON.stringify(value));
    const counts = texts.map((text, index) =>
      values[index] === undefined ? 0 : texts.filter((other) => other === text).length,
    );
    const highest = Math.max(...counts);
    const isCommon = highest === hosts.length || (quorum === 'most' && (highest > 1 || name === 'vm_image'));
    return isCommon ? [[name, values[counts.indexOf(highest)]] as const] : [];
  });
  return Object.fromEntries(entries);
}

function without(variables: Options, inherited: Options): Options {
  const differs = ([name, value]: [string, unknown]): boolean =>
    JSON.stringify(value) !== JSON.stringify(inherited[name]);
  return Object.fromEntries(Object.entries(variables).filter(differs));
}
