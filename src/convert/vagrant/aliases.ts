// Translates the names that hosts-file plugins add.
import { shellQuote } from '../../core/base/text.ts';
import { isAlias } from '../../core/manifest/value-readers.ts';
import { ipv4Octets } from '../../core/spec/units.ts';
import type { NodeNames } from './identity.ts';
import type { MachineContext } from './project.ts';
import { isMapping } from '../values.ts';
import { listOf, textOf } from './recording.ts';
import type { Location } from '../files.ts';
import type { Step } from './steps.ts';

interface Node {
  readonly context: MachineContext;
  readonly names: NodeNames;
  /** The inventory address. */
  readonly address: string;
}

interface Entry {
  readonly name: string;
  readonly address: string;
  readonly setting: string;
  readonly at: Location;
  /** False if the plugin edits only the host's file. */
  readonly reachesGuest: boolean;
}

export interface Aliases {
  /** `vm_alias` and `vm_hosts`. */
  readonly variables: Readonly<Record<string, unknown>>;
  readonly steps: readonly Step[];
}

const aliasPlugins = ['hostmanager', 'hostsupdater', 'multihostsupdater', 'goodhosts'];

/** A name for a node's address is an alias. As in a hosts file, the first entry for a name counts. */
export function translateAliases(nodes: readonly Node[]): ReadonlyMap<MachineContext, Aliases> {
  const addresses = new Map<string, string>();
  for (const { names, address } of nodes) {
    addresses.set(names.node, address);
    if (names.domain !== null) addresses.set(`${names.node}.${names.domain}`, address);
  }
  const aliases = new Map(nodes.map(({ address }) => [address, [] as string[]]));
  const others = new Map(nodes.map((node) => [node, [] as Entry[]]));
  for (const node of nodes.toSorted(
    (a, b) => Number(b.context.machine.autostart) - Number(a.context.machine.autostart),
  )) {
    const { report } = node.context;
    for (const entry of readEntries(node)) {
      const { name, address, setting, at } = entry;
      const known = addresses.get(name);
      if (known === address) continue;
      if (known !== undefined) {
        report.behavior(
          'setting',
          `${setting} ${name}`,
          at,
          `a name has one address in a lab, and this one has ${known}`,
        );
      } else if (aliases.has(address) && isAlias(name)) {
        addresses.set(name, address);
        aliases.get(address)?.push(name);
      } else {
        others.get(node)?.push(entry);
      }
    }
  }
  return new Map(
    [...others].map(([{ context, address }, entries]) => {
      const own = aliases.get(address) ?? [];
      const hosts = groupByAddress(entries.filter(isValid));
      for (const { name, setting, at } of entries.filter((entry) => !entry.reachesGuest && !isValid(entry))) {
        const message = "vm_hosts takes only DNS names with an IPv4 address. Add the name to the host's /etc/hosts";
        context.report.behavior('setting', `${setting} ${name}`, at, message);
      }
      const variables = { ...(own.length > 0 && { vm_alias: own }), ...(hosts.length > 0 && { vm_hosts: hosts }) };
      return [context, { variables, steps: hostsFileSteps(context, entries) }];
    }),
  );
}

function readEntries({ context: { machine }, address: own }: Node): readonly Entry[] {
  const entries: Entry[] = [];
  const add = (address: string, names: unknown, source: Omit<Entry, 'name' | 'address'>): void => {
    const words = listOf(names).flat().map(textOf).join(' ').toLowerCase().match(/\S+/gu) ?? [];
    // The hosts provisioner has placeholders for the names and addresses that every node resolves anyway.
    for (const name of words.filter((word) => !word.startsWith('@')))
      entries.push({ name, address: address.startsWith('@') ? own : address, ...source });
  };
  for (const plugin of aliasPlugins) {
    const setting = `${plugin}.aliases`;
    const value = machine.settings.take(setting);
    const source = { setting, at: machine.settings.locate(setting), reachesGuest: plugin === 'hostmanager' };
    for (const [address, names] of isMapping(value) ? Object.entries(value) : [[own, value] as const])
      add(address, names, source);
  }
  for (const { options } of machine.provisioners.filter(({ type }) => type === 'hosts')) {
    const source = { setting: 'hosts', at: options.at, reachesGuest: true };
    const pairs = [...listOf(options.take('hosts')).map(listOf), ...options.argumentsOfCalls('add_host')];
    for (const [address, names] of pairs) add(textOf(address), names, source);
  }
  return entries;
}

function isValid({ name, address }: Entry): boolean {
  return isAlias(name) && ipv4Octets(address) !== null;
}

function groupByAddress(entries: readonly Entry[]): readonly { address: string; names: readonly string[] }[] {
  return [...new Set(entries.map(({ address }) => address))].map((address) => ({
    address,
    names: [...new Set(entries.filter((entry) => entry.address === address).map(({ name }) => name))],
  }));
}

/** `vm_hosts` does not reach the guests. */
function hostsFileSteps({ machine }: MachineContext, entries: readonly Entry[]): readonly Step[] {
  const inGuest = entries.filter(({ reachesGuest }) => reachesGuest);
  const [first] = inGuest;
  if (first === undefined) return [];
  const lines = groupByAddress(inGuest).map(({ address, names }) => [address, ...names].join(' '));
  const fields = { run: `${shellQuote(['printf', '%s\\n', ...lines])} >>/etc/hosts`, sudo: true };
  return [{ label: 'hosts file', fields, machines: [machine.name], scope: 'local', at: first.at }];
}
