// Gives each inventory host its address, node name and effective variables, following Ansible's precedence rules.
import type { NodeName, Position } from '../base/primitives.ts';
import { compareText } from '../base/text.ts';
import type { ConflictSide } from '../errors/manifest.ts';
import { failure, type Failure } from '../errors/result.ts';
import { canonicalJson } from '../spec/spec.ts';
import { ipv4Octets } from '../spec/units.ts';
import type { Notify } from './diagnostics.ts';
import { describeForeignHost } from './foreign-hosts.ts';
import type { Assignment, AssignmentOf, ConnectionAssignment, Group, HostEntry, Manifest } from './inventory.ts';
import { isLocalConnection, localNames } from './this-computer.ts';
import { isNodeName, nodeNameRule } from './value-readers.ts';
import { showText } from './yaml-tree.ts';
import { isVariableName, type VariableName, variables, writeValue } from './variables.ts';

export interface Host {
  /** The host's name in the inventory, not an SSH key. */
  readonly hostKey: string;
  /** An IPv4 address. A skipped host without one has its key here. */
  readonly address: string;
  readonly at: Position;
  readonly vars: HostVariables;
  readonly named: NamedHost;
}

/** Gives each host its variables, address and name, in order of first mention. */
export function resolveHosts(
  { groups, hosts }: Manifest,
  report: (failure: Failure) => void,
  notify: Notify,
): { readonly managed: readonly Host[]; readonly skipped: readonly Host[] } {
  const inherit = createVariableResolver({ groups, ancestries: resolveAncestry(groups, report), report, notify });
  const byAddress = new Map<string, Host>();
  const skipped: Host[] = [];
  for (const entries of entriesByHost(hosts)) {
    const { key: hostKey, at } = entries[0];
    const vars = inherit(entries);
    const address = addressOf(hostKey, vars);
    const host = { hostKey, address: address ?? hostKey, at, vars };
    const skip = vars.get('vm_skip')?.value;
    const holder = byAddress.get(host.address)?.hostKey;
    const hasOwnAddress = vars.get('vm_address') !== undefined;
    if (skip ?? (!hasOwnAddress && isLocalMachine(hostKey, address, vars))) {
      skipped.push({ ...host, named: nameHost(host, vars, () => undefined) });
      const message = `skipped ${showText(hostKey)}: Ansible runs its tasks on this machine`;
      if (skip === undefined) notify({ level: 'note', reason: 'local_host_skipped', at, message });
    } else if (address === null) {
      // An invalid vm_address has its own error.
      if (hasOwnAddress) continue;
      report(failure('host_not_address', { at, host: showText(hostKey), hint: addressHint(hostKey, vars) }));
    } else if (holder !== undefined) {
      report(failure('duplicate_address', { at, host: showText(hostKey), address, holder }));
    } else byAddress.set(address, { ...host, named: nameHost(host, vars, report) });
  }
  // Steps select and route a host by its key or its address, so the two must not name different nodes.
  for (const { hostKey, address } of byAddress.values()) {
    const other = byAddress.get(hostKey);
    if (other !== undefined && hostKey !== address)
      report(
        failure('duplicate_address', {
          at: other.at,
          host: showText(other.hostKey),
          address: hostKey,
          holder: hostKey,
        }),
      );
  }
  return { managed: [...byAddress.values()], skipped };
}

/** The addresses and names of the real server that a host with `vm_address` stands for. */
export function realAddresses({ hostKey, vars }: Host): readonly string[] {
  if (vars.get('vm_address') === undefined) return [];
  return [hostKey, ansibleHost(vars)?.value ?? hostKey];
}

/** Warns when the inventory describes another kind of host, address or user than the node has. */
export function checkConnection(host: Host, user: string, notify: Notify): void {
  const { hostKey, address, vars, named } = host;
  const foreign = describeForeignHost((name) => vars.connection(name)?.value);
  if (foreign !== null) {
    const message = `${named.name}: ${foreign}, but the node is a Linux VM with SSH. To leave the host out, set vm_skip: true`;
    notify({ level: 'warning', reason: 'foreign_host', at: host.at, message });
    return;
  }
  const isStandIn = vars.get('vm_address') !== undefined;
  const target = ansibleHost(vars);
  const login = vars.connection('ansible_ssh_user') ?? vars.connection('ansible_user');
  const [toAddress, toUser] = [target?.value ?? (isStandIn ? hostKey : address), login?.value ?? user];
  const at = isStandIn || toAddress === address ? login?.at : target?.at;
  const lacksRoot = toUser === 'root' && vars.get('vm_root_login')?.value !== true;
  const acceptsUser = toUser === 'root' ? !lacksRoot : toUser === user;
  if (at === undefined || (toAddress === address && acceptsUser)) return;
  // vm_address states that the connection variables are those of a real server.
  if (isStandIn && !lacksRoot) return;
  const rootHint = lacksRoot ? '. To let playbooks log in as root, set vm_root_login: true' : '';
  const message = `${named.name}: outside a step, Ansible connects to ${showText(toUser)}@${showText(toAddress)}, but the node is ${user}@${address}; paddock inventory prints the connection settings for the lab${rootHint}`;
  notify({ level: 'warning', reason: 'connection_differs', at, message });
}

function entriesByHost(entries: readonly HostEntry[]): Iterable<readonly [HostEntry, ...HostEntry[]]> {
  const hosts = new Map<string, [HostEntry, ...HostEntry[]]>();
  for (const entry of entries) {
    const known = hosts.get(entry.key);
    if (known === undefined) hosts.set(entry.key, [entry]);
    else known.push(entry);
  }
  return hosts.values();
}

function ansibleHost(vars: HostVariables): ConnectionAssignment | undefined {
  return vars.connection('ansible_ssh_host') ?? vars.connection('ansible_host');
}

function addressOf(hostKey: string, vars: HostVariables): string | null {
  const own = vars.get('vm_address');
  if (own !== undefined) return own.value ?? null;
  if (ipv4Octets(hostKey) !== null) return hostKey;
  const target = ansibleHost(vars);
  if (target?.value === undefined || ipv4Octets(target.value) === null) return null;
  vars.checkConflict(target.name, hostKey);
  return target.value;
}

/** A host with a lab address is a node even with a local connection: Pigsty runs Ansible on its first node. */
export function isLocalMachine(hostKey: string, address: string | null, vars: HostVariables): boolean {
  if (address !== null && !address.startsWith('127.')) return false;
  return localNames.includes(hostKey) || isLocalConnection(vars.connection('ansible_connection')?.value);
}

function addressHint(hostKey: string, vars: HostVariables): string {
  const target = ansibleHost(vars);
  const unpadded = (target?.value ?? hostKey).replaceAll(/(?<=^|\.)0+(?=\d)/g, '');
  if (ipv4Octets(unpadded) !== null) return `some programs read leading zeros as octal, so write ${unpadded}`;
  if (target !== undefined) {
    return `its ${target.name} is not one either. Add an address such as vm_address: 10.10.10.10, or set vm_skip: true`;
  }
  return /^[\d.]+$|:/.test(hostKey)
    ? 'use an address such as 10.10.10.10'
    : 'add an address such as vm_address: 10.10.10.10, or set vm_skip: true';
}

interface NamedHost {
  /** A valid node name when `isValid` is true. Otherwise only a label for messages. */
  readonly name: NodeName;
  readonly isValid: boolean;
  readonly at: Position;
}

/** Uses `nodename`, else the first label of a named key, else `<pg_cluster>-<pg_seq>`, else `node-<last octet>`. */
function nameHost(
  host: Pick<Host, 'hostKey' | 'address' | 'at'>,
  vars: HostVariables,
  report: (failure: Failure) => void,
): NamedHost {
  const fallback = `node-${host.address.slice(host.address.lastIndexOf('.') + 1)}` as NodeName;
  const explicit = vars.get('nodename');
  if (explicit !== undefined) {
    vars.checkConflict('nodename', host.address);
    return { name: explicit.value ?? fallback, isValid: explicit.value !== undefined, at: explicit.at };
  }
  if (ipv4Octets(host.hostKey) === null) {
    const { hostKey, at } = host;
    const label = hostKey.replace(/\..*/s, '').toLowerCase().replaceAll('_', '-');
    if (isNodeName(label)) return { name: label, isValid: true, at };
    const rule = `${nodeNameRule(label)}; set nodename`;
    report(
      failure('bad_node_name', { at, subject: host.address, variable: 'inventory_hostname', shown: hostKey, rule }),
    );
    return { name: hostKey as NodeName, isValid: false, at };
  }
  const [cluster, seq] = [vars.get('pg_cluster'), vars.get('pg_seq')];
  if (cluster === undefined || seq === undefined) return { name: fallback, isValid: true, at: host.at };
  vars.checkConflict('pg_cluster', host.address);
  vars.checkConflict('pg_seq', host.address);
  if (cluster.value === null || seq.value === null) return { name: fallback, isValid: true, at: host.at };
  const derived = `${cluster.value ?? ''}-${seq.value ?? ''}`;
  if (isNodeName(derived) && !derived.endsWith('-')) return { name: derived, isValid: true, at: seq.at };
  // The project of a real server may compute these variables.
  if (vars.get('vm_address') !== undefined) return { name: fallback, isValid: true, at: host.at };
  const rule = `this is the default node name, but ${nodeNameRule(derived)}; set nodename`;
  report(
    failure('bad_node_name', {
      at: seq.at,
      subject: host.address,
      variable: 'pg_cluster-pg_seq',
      shown: derived,
      rule,
    }),
  );
  return { name: fallback, isValid: false, at: seq.at };
}

/** The effective variables of one host. */
export interface HostVariables {
  get<V extends VariableName>(name: V): AssignmentOf<V> | undefined;
  /** The winning assignment for each key of a variable that is inherited key by key. */
  entriesOf(name: 'vm_env'): readonly AssignmentOf<'vm_env'>[];
  connection(name: string): ConnectionAssignment | undefined;
  /** The depth of the winning assignment: 0 for `all`, infinite for the host, -1 when the variable is not set. */
  depthOf(name: VariableName): number;
  /** Reports assignments of equal rank that disagree: an error for `vm_` variables in the manifest, else a warning. */
  checkConflict(name: Assignment['name'], subject: string): void;
}

interface InheritanceContext {
  readonly groups: ReadonlyMap<string, Group>;
  readonly ancestries: ReadonlyMap<string, Ancestry>;
  readonly report: (failure: Failure) => void;
  readonly notify: Notify;
}

/** The variables of a group or of the host. */
interface Layer extends Pick<Group, 'name' | 'priority' | 'vars'> {
  readonly depth: number;
}

interface Winner {
  readonly layer: Layer;
  readonly assignment: Assignment;
  /** An overridden assignment of equal rank with another value. */
  readonly conflict: Assignment | null;
}

/** By the keys of `splitAssignment`. */
type Winners = Map<string, Winner>;

/**
 * Applies Ansible's precedence, from lowest to highest: group variables in the inventory, `group_vars/`, host variables
 * in the inventory, `host_vars/`. Groups are ordered by depth, priority and name.
 */
function createVariableResolver(context: InheritanceContext): (entries: readonly HostEntry[]) => HostVariables {
  const byGroups = new Map<string, Winners>();
  return (entries) => {
    const names = entries.map((entry) => entry.group);
    const key = JSON.stringify(names);
    const inherited = byGroups.get(key) ?? applyLayers(new Map(), groupLayers(names, context));
    byGroups.set(key, inherited);
    const host = { name: '', depth: Number.POSITIVE_INFINITY, priority: 1, vars: entries.flatMap(({ vars }) => vars) };
    const winners = applyLayers(new Map(inherited), [host]);
    return {
      // Each assignment is stored under its own name, which determines its type.
      get: <V extends VariableName>(name: V) => winners.get(name)?.assignment as AssignmentOf<V> | undefined,
      entriesOf: (name) =>
        [...winners.values()].flatMap(({ assignment }) => (assignment.name === name ? [assignment] : [])),
      connection: (name) => winners.get(name)?.assignment as ConnectionAssignment | undefined,
      depthOf: (name) => winners.get(name)?.layer.depth ?? -1,
      checkConflict: (name, subject) => {
        for (const winner of winners.values())
          if (winner.assignment.name === name) reportConflict(winner, subject, context);
      },
    };
  };
}

function groupLayers(names: readonly string[], { groups, ancestries }: InheritanceContext): readonly Layer[] {
  // A cycle can cut a group off from `all`.
  const lineage = new Set(['all', ...names.flatMap((name) => [...(ancestries.get(name)?.lineage ?? [])])]);
  return [...lineage]
    .flatMap((name) => groups.get(name) ?? [])
    .map((group) => ({ ...group, depth: ancestries.get(group.name)?.depth ?? 0 }))
    .toSorted((a, b) => a.depth - b.depth || a.priority - b.priority || compareText(a.name, b.name));
}

function applyLayers(winners: Winners, layers: readonly Layer[]): Winners {
  for (const isVarsFile of [false, true]) {
    for (const layer of layers) {
      const assignments = layer.vars.filter((each) => each.isVarsFile === isVarsFile);
      for (const [key, assignment] of assignments.flatMap(splitAssignment))
        winners.set(key, { layer, assignment, conflict: findConflict(assignment, layer, winners.get(key)) });
    }
  }
  return winners;
}

/** Each key of `vm_env` is inherited like a variable of its own. Its value is not shown, because it may be a password. */
function splitAssignment(assignment: Assignment): readonly (readonly [string, Assignment])[] {
  if (assignment.name !== 'vm_env') return [[assignment.name, assignment]];
  return Object.entries(assignment.value ?? {}).map(([key, value]) => [
    `vm_env.${key}`,
    { ...assignment, value: { [key]: value }, shown: `{ ${key}: … }` },
  ]);
}

function findConflict(assignment: Assignment, layer: Layer, previous: Winner | undefined): Assignment | null {
  if (previous?.layer.depth !== layer.depth || previous.layer.priority !== layer.priority) return null;
  if (previous.assignment.isVarsFile !== assignment.isVarsFile) return null;
  // Files in one directory override each other by design.
  if (assignment.isVarsFile && previous.layer === layer) return null;
  return sameValue(previous.assignment, assignment) ? previous.conflict : previous.assignment;
}

/** An invalid value has its own error and conflicts with nothing. */
/** Compares the written forms, because a value that was read can hold its position. */
function sameValue({ name, value: left }: Assignment, { value: right }: Assignment): boolean {
  const written = (value: unknown): string =>
    canonicalJson(isVariableName(name) ? writeValue(variables[name], value) : value);
  return left === undefined || right === undefined || written(left) === written(right);
}

function reportConflict(
  { assignment, conflict }: Winner,
  subject: string,
  { report, notify }: InheritanceContext,
): void {
  if (conflict === null) return;
  const { name, at, shown, where } = assignment;
  if (name.startsWith('vm_') && !assignment.isVarsFile) {
    const [first, second] = conflict.at.line <= at.line ? [conflict, assignment] : [assignment, conflict];
    report(
      failure('group_conflict', { at: second.at, subject, variable: name, sides: [sideOf(first), sideOf(second)] }),
    );
    return;
  }
  const message = `${subject}: ${name} is ${conflict.shown} (${conflict.where}) and ${shown} (${where}); using ${shown}, as Ansible does`;
  notify({ level: 'warning', reason: 'group_conflict', at, message });
}

function sideOf({ where, shown, at }: Assignment): ConflictSide {
  return { where, shown, line: at.line };
}

/** A group's position in the hierarchy. `lineage` is the group and all its ancestors. */
interface Ancestry {
  /** The length of the longest path from `all`, which has depth 0. */
  readonly depth: number;
  readonly lineage: ReadonlySet<string>;
}

const maxGroupDepth = 64;

/** Computes the ancestry of every group. Reports cycles and excessive nesting. */
function resolveAncestry(
  groups: ReadonlyMap<string, Group>,
  report: (failure: Failure) => void,
): ReadonlyMap<string, Ancestry> {
  const ancestries = new Map<string, Ancestry>();
  const stack: string[] = [];
  const visit = (group: Group): Ancestry => {
    const known = ancestries.get(group.name);
    if (known !== undefined) return known;
    if (stack.includes(group.name)) {
      report(
        failure('group_cycle', {
          at: group.at,
          groups: [...stack.slice(stack.indexOf(group.name)), group.name].toReversed(),
        }),
      );
      return { depth: 0, lineage: new Set([group.name]) };
    }
    // The limit prevents a stack overflow.
    if (stack.length >= maxGroupDepth) {
      report(failure('nesting_too_deep', { at: group.at, limit: maxGroupDepth }));
      return { depth: 0, lineage: new Set([group.name]) };
    }
    stack.push(group.name);
    const parents = [...group.parents].flatMap((name) => groups.get(name) ?? []).map(visit);
    stack.pop();
    const ancestry = {
      depth: group.name === 'all' ? 0 : 1 + Math.max(0, ...parents.map((parent) => parent.depth)),
      lineage: new Set([group.name, ...parents.flatMap((parent) => [...parent.lineage])]),
    };
    ancestries.set(group.name, ancestry);
    return ancestry;
  };
  for (const group of groups.values()) visit(group);
  return ancestries;
}
