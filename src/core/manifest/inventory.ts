// Parses an Ansible YAML inventory into groups, hosts and variable assignments. Inheritance is applied in hosts.ts.
import type { Position } from '../base/primitives.ts';
import { editDistance, nearestName } from '../base/text.ts';
import { fail, failure, type Failure, ok, type Result } from '../errors/result.ts';
import { ipv4Octets } from '../spec/units.ts';
import type { NoticeReason } from '../report/notice-explanations.ts';
import { collectErrors, collectNotices, type Notice } from './diagnostics.ts';
import { explainWithLookAlikes, type LookAlike } from './look-alikes.ts';
import { isNodeName } from './value-readers.ts';
import type { ReadContext } from './value-type.ts';
import {
  documentedVariables,
  isVariableName,
  type VariableName,
  variableNames,
  variables,
  type VariableValues,
} from './variables.ts';
import { readYaml } from './yaml.ts';
import {
  hasCustomTag,
  isNull,
  mergedEntries,
  type MergeOptions,
  classifyScalar,
  type YamlEntry,
  type YamlNode,
  containsTemplate,
  shortTag,
  showNode,
  showText,
} from './yaml-tree.ts';

/** An inventory before inheritance. It holds only the variables that Paddock uses: the others may be secrets. */
export interface Manifest {
  readonly file: string;
  /** By name. `all` and `ungrouped` always exist. */
  readonly groups: ReadonlyMap<string, Group>;
  /** In file order. A host has an entry for each group that lists it, and for each of its vars files. */
  readonly hosts: readonly HostEntry[];
  /** Errors so far. The manifest is still resolved, so that all errors are reported together. */
  readonly errors: readonly Failure[];
  readonly notices: readonly Notice[];
  readonly lookAlikes: readonly LookAlike[];
}

export interface Group {
  readonly name: string;
  /** The first mention. */
  readonly at: Position;
  /** `ansible_group_priority`, which orders groups of equal depth. */
  readonly priority: number;
  readonly parents: ReadonlySet<string>;
  /** A later assignment overrides an earlier one. */
  readonly vars: readonly Assignment[];
}

export interface HostEntry {
  /** Ansible's `inventory_hostname`: an address or a name. */
  readonly key: string;
  readonly group: string;
  readonly at: Position;
  readonly vars: readonly Assignment[];
}

export type Assignment = { readonly [V in VariableName]: AssignmentOf<V> }[VariableName] | ConnectionAssignment;

export interface AssignmentOf<V extends VariableName> extends AssignmentSource {
  readonly name: V;
  /** Undefined when the value was reported as invalid. */
  readonly value: VariableValues[V] | undefined;
}

const connectionVariables = [
  'ansible_host',
  'ansible_ssh_host',
  'ansible_user',
  'ansible_ssh_user',
  'ansible_connection',
  'ansible_network_os',
  'ansible_shell_type',
  'ansible_become_method',
] as const;

export interface ConnectionAssignment extends AssignmentSource {
  readonly name: (typeof connectionVariables)[number];
  /** Undefined for a template, an encrypted value or anything else that is not literal text. */
  readonly value: string | undefined;
}

interface AssignmentSource {
  /** The value as messages show it. */
  readonly shown: string;
  readonly at: Position;
  /** `group lab`, `host entry in group lab` or a file name. */
  readonly where: string;
  /** True in `group_vars/` and `host_vars/`. */
  readonly isVarsFile: boolean;
}

/**
 * Parses an inventory. `file` is its name in messages. Fails only when the text is not a YAML mapping or has too many
 * errors; other errors stay in the result until resolveManifest reports them.
 */
export function parseManifest(text: string, file: string): Result<Manifest> {
  const { notify, notices } = collectNotices();
  const start = { file, line: 1, column: 1 };
  if (text.trimStart().startsWith('$ANSIBLE_VAULT;'))
    return fail(failure('not_a_mapping', { at: start, isEncrypted: true }));
  const yaml = readYaml(text, file, notify);
  const isMapping = yaml.ok && yaml.value.root?.kind === 'map';
  if (!isMapping && looksLikeVagrantfile(text, file)) return fail(failure('manifest_is_vagrantfile', { at: start }));
  if (!isMapping && looksLikeIni(text)) return fail(failure('manifest_is_ini', { at: start }));
  if (!yaml.ok) return yaml;
  const { root, locate, lookAlikes } = yaml.value;
  if (root === null) return fail(failure('manifest_empty', { at: start }));
  if (root.kind !== 'map') {
    const example = 'all: { hosts: { 10.10.10.10: } }';
    const about = { at: locate(root.offset), what: 'the manifest', shown: 'a list or a single value', example };
    return fail(...explainWithLookAlikes([failure('not_a_mapping', about)], lookAlikes));
  }
  const { value, errors } = collectErrors([], (report) => readInventory(root, { locate, report, notify }));
  if (value === null) return fail(...explainWithLookAlikes(errors, lookAlikes));
  return ok({ file, ...value, errors, notices: notices(), lookAlikes });
}

function looksLikeVagrantfile(text: string, file: string): boolean {
  return /(?:^|\/)vagrantfile$/iu.test(file) || /^\uFEFF?Vagrant(?:\.configure|::Config\.run)\b/mu.test(text);
}

/** A section header, a host with `name=value` or a bare dotted host, before any line that looks like YAML. */
function looksLikeIni(text: string): boolean {
  for (const line of text.split('\n').map((each) => each.trim())) {
    if (/^[#;]/.test(line)) continue;
    if (/^\[[\w.-]+(?::vars|:children)?\]\s*(?:[#;]|$)|^\w\S*(?<!:)\s+\w+=|^[\w-]+(?:\.[\w-]+)+$/.test(line))
      return true;
    if (/:(?:\s|$)|^[-{]/.test(line)) return false;
  }
  return false;
}

interface Inventory {
  readonly file: FileContext;
  readonly groups: Map<string, GroupBuilder>;
  readonly hosts: HostEntry[];
}

/** A group may be defined in several places. */
interface GroupBuilder extends Group {
  priority: number;
  readonly parents: Set<string>;
  readonly vars: Assignment[];
}

type Entries = ReadonlyMap<string, YamlEntry>;

const sections = ['hosts', 'vars', 'children'];

/** Ranges are not expanded beyond this many host entries in one inventory. */
export const hostEntryLimit = 100_000;

/** Reads the groups and hosts of a YAML inventory. Every top-level group is a child of `all`. */
function readInventory(root: YamlNode, file: FileContext): Pick<Manifest, 'groups' | 'hosts'> {
  const inventory: Inventory = { file, groups: new Map(), hosts: [] };
  ensureGroup('all', root, inventory);
  ensureGroup('ungrouped', root, inventory).parents.add('all');
  const example = 'all: { hosts: { 10.10.10.10: } }';
  for (const [name, entry] of mappingOf(root, file, { what: 'the manifest', example, keys: 'strict' })) {
    if (name === 'all') readGroup(name, entry, inventory);
    else readTopLevelEntry(name, entry, inventory);
  }
  return { groups: inventory.groups, hosts: withUngrouped(inventory.hosts) };
}

function readTopLevelEntry(name: string, entry: YamlEntry, inventory: Inventory): void {
  const { key, value } = entry;
  const { file } = inventory;
  const hasAnchorName = /^(?:x-|_|\.)/.test(name);
  if ((hasAnchorName || value.hasAnchor) && !looksLikeGroup(value, file)) return;
  if (value.kind === 'map' || isNull(value) || isVariableName(name)) {
    readGroup(name, entry, inventory).parents.add('all');
    return;
  }
  const message = `${showText(name)} is not a group and is ignored; variables go below all.vars`;
  file.notify({ level: 'warning', reason: 'ignored_key', at: file.locate(key.offset), message });
}

function looksLikeGroup(node: YamlNode, { locate }: FileContext): boolean {
  if (node.kind !== 'map') return false;
  const entries = mergedEntries(node, { locate, report: () => undefined, keys: 'any' });
  return sections.some((section) => entries.has(section));
}

/** A host is in `ungrouped` exactly when it is in no other group but `all`. */
function withUngrouped(hosts: readonly HostEntry[]): readonly HostEntry[] {
  const isImplicit = ({ group }: HostEntry): boolean => group === 'all' || group === 'ungrouped';
  const grouped = new Set(hosts.filter((host) => !isImplicit(host)).map(({ key }) => key));
  return hosts.map((host) =>
    isImplicit(host) ? { ...host, group: grouped.has(host.key) ? 'all' : 'ungrouped' } : host,
  );
}

function ensureGroup(name: string, key: YamlNode, { groups, file }: Inventory): GroupBuilder {
  const group = groups.get(name) ?? { name, at: file.locate(key.offset), priority: 1, parents: new Set(), vars: [] };
  groups.set(name, group);
  return group;
}

function readGroup(name: string, { key, value }: YamlEntry, inventory: Inventory): GroupBuilder {
  const { file } = inventory;
  const group = ensureGroup(name, key, inventory);
  const example = `${name}: { hosts: { 10.10.10.10: } }`;
  for (const [section, entry] of mappingOf(value, file, { what: `group ${name}`, example, keys: 'strict' })) {
    if (section === 'vars') readGroupVars(entry.value, group, file);
    else if (section === 'hosts') readHosts(entry.value, name, inventory);
    else if (section === 'children') readChildren(entry.value, name, inventory);
    else reportUnknownSection(section, entry, name, file);
  }
  return group;
}

function readGroupVars(node: YamlNode, group: GroupBuilder, file: FileContext): void {
  const entries = mappingOf(node, file, { what: `${group.name}.vars`, example: 'vars: { vm_cpu: 2 }', keys: 'any' });
  const priority = entries.get('ansible_group_priority')?.value;
  if (priority?.kind === 'scalar' && /^[-+]?\d+$/.test(priority.text)) group.priority = Number(priority.text);
  const where = `group ${group.name}`;
  const isAll = group.name === 'all';
  group.vars.push(...readVars(entries, { ...file, subject: isAll ? 'all' : where, where, isAll, isVarsFile: false }));
}

function readChildren(node: YamlNode, parent: string, inventory: Inventory): void {
  const example = 'children: { lab: { hosts: { 10.10.10.10: } } }';
  for (const [name, entry] of membersOf(node, inventory.file, `${parent}.children`, example)) {
    readGroup(name, entry, inventory).parents.add(parent);
  }
}

function readHosts(node: YamlNode, group: string, { file, hosts }: Inventory): void {
  for (const [pattern, entry] of membersOf(node, file, `${group}.hosts`, 'hosts: { 10.10.10.10: }')) {
    const at = file.locate(entry.key.offset);
    // A host may be named like a variable, but its value is then a mapping or null.
    if (documentedVariables.has(pattern) && entry.value.kind !== 'map' && !isNull(entry.value)) {
      const place = 'a host entry or vars, but its indentation makes it a host. Indent it deeper than its host';
      file.report(failure('misplaced_variable', { at, subject: `group ${group}`, variable: pattern, place }));
      continue;
    }
    const example = `${pattern}: { vm_cpu: 2 }`;
    const fields = mappingOf(entry.value, file, { what: `host ${pattern}`, example, keys: 'any' });
    const subject = explicitNodeName(fields.get('nodename')?.value) ?? pattern;
    const where = `host entry in group ${group}`;
    const vars = readVars(fields, { ...file, subject, where, isAll: false, isVarsFile: false });
    const keys = expandHostPattern(pattern);
    if (keys === null || (keys.length > 1 && hosts.length > hostEntryLimit)) {
      file.report(
        failure('host_range', {
          at,
          host: showText(pattern),
          examples: ['10.10.10.[10:12]', 'web[01:09:2]', 'db-[a:c]'],
        }),
      );
    } else hosts.push(...keys.map((key) => ({ key, group, at, vars })));
  }
}

/** The valid `nodename` of a host, for messages about its other variables. */
function explicitNodeName(nodename: YamlNode | undefined): string | null {
  if (nodename?.kind !== 'scalar' || !isNodeName(nodename.text)) return null;
  return nodename.style === 'plain' && classifyScalar(nodename.text) !== 'text' ? null : nodename.text;
}

/** Ansible skips unknown sections. That is an error here only when it would lose hosts or Paddock's variables. */
function reportUnknownSection(key: string, entry: YamlEntry, group: string, file: FileContext): void {
  const at = file.locate(entry.key.offset);
  const hint = misplacedSectionHint(key, entry.value, group, file);
  const message = `group ${group}: ${showText(key)} is ignored; a group has only ${sections.join(', ')}`;
  if (hint === null) file.notify({ level: 'warning', reason: 'ignored_key', at, message });
  else file.report(failure('unknown_group_key', { at, group, key, hint }));
}

function misplacedSectionHint(key: string, value: YamlNode, group: string, file: FileContext): string | null {
  if (isVariableName(key) || key.startsWith('vm_')) return `variables go below ${group}.vars`;
  if (ipv4Octets(key) !== null) return `hosts go below ${group}.hosts`;
  const suggestion = nearestName(key, sections);
  if (suggestion !== null) return `did you mean ${suggestion}`;
  return looksLikeGroup(value, file)
    ? `a group has ${sections.join(', ')}; other groups go below ${group}.children`
    : null;
}

/** The members of `hosts` or `children`: a mapping, or a single name. */
function membersOf(node: YamlNode, file: FileContext, what: string, example: string): Entries {
  if (node.kind === 'scalar' && !isNull(node) && !hasCustomTag(node) && /^\S+$/.test(node.text)) {
    return new Map([[node.text, { key: node, value: { ...node, text: '', style: 'plain', tag: null } }]]);
  }
  return mappingOf(node, file, { what, example, keys: 'strict' });
}

interface Expected extends Pick<MergeOptions, 'keys'> {
  readonly what: string;
  readonly example: string;
}

/** The entries of a mapping. Null is an empty mapping; any other value is reported. */
function mappingOf(node: YamlNode, { locate, report }: FileContext, { what, example, keys }: Expected): Entries {
  if (node.kind === 'map' && !hasCustomTag(node)) return mergedEntries(node, { locate, report, keys });
  const shown = hasCustomTag(node) ? `${shortTag(node.tag)} ${showNode(node)}` : showNode(node);
  if (!isNull(node)) report(failure('not_a_mapping', { at: locate(node.offset), what, shown, example }));
  return new Map();
}

/** Positions in one file, and where its errors and warnings go. */
export type FileContext = Pick<ReadContext, 'locate' | 'report' | 'notify'>;

interface VarsOwner extends FileContext {
  /** The owner in messages: a node, `group lab` or `all`. */
  readonly subject: string;
  /** `group lab`, `host entry in group lab` or a file name. */
  readonly where: string;
  readonly isAll: boolean;
  readonly isVarsFile: boolean;
}

const vmNames = variableNames.filter((name) => name.startsWith('vm_'));

/** Reads the variables that Paddock uses. The values of all other variables are dropped: they may be secrets. */
export function readVars(entries: ReadonlyMap<string, YamlEntry>, owner: VarsOwner): readonly Assignment[] {
  const { subject, where, isVarsFile, locate, report, notify } = owner;
  const assignments: Assignment[] = [];
  for (const [name, entry] of entries) {
    const { key, value } = entry;
    const origin = { at: locate(value.offset), where, isVarsFile };
    const connection = connectionVariables.find((candidate) => candidate === name);
    if (hasCustomTag(key)) {
      if (isVariableName(name) || name.startsWith('vm_')) report(failure('key_not_text', { at: locate(key.offset) }));
    } else if (connection !== undefined) {
      const text = literalText(value);
      assignments.push({ ...origin, name: connection, value: text, shown: text ?? '' });
    } else if (!isVariableName(name)) {
      checkForeignVariable(name, entry, owner);
    } else if (name === 'vm_provision' && !owner.isAll) {
      const place = 'all.vars, as one list for the lab. Use hosts in a step to select nodes';
      report(failure('misplaced_variable', { at: locate(key.offset), subject, variable: name, place }));
    } else if (['vm_cache', 'vm_inventory', 'vm_ansible'].includes(name) && !owner.isAll) {
      const place = 'all.vars, because it applies to the whole lab';
      report(failure('misplaced_variable', { at: locate(key.offset), subject, variable: name, place }));
    } else if (name !== 'admin_ip' || owner.isAll) {
      const read = variables[name].read(value, { subject, variable: name, locate, report, notify });
      // The compiler cannot see that the name and the value come from the same row of the table.
      assignments.push({ ...origin, name, value: read, shown: showNode(value) } as Assignment);
    }
  }
  return assignments;
}

function literalText(node: YamlNode): string | undefined {
  return node.kind !== 'scalar' || isNull(node) || hasCustomTag(node) || containsTemplate(node.text)
    ? undefined
    : node.text;
}

/** Reports a variable that was probably meant for Paddock but is misspelled or wrongly indented. */
function checkForeignVariable(name: string, { key, value }: YamlEntry, owner: VarsOwner): void {
  const { subject } = owner;
  const at = owner.locate(key.offset);
  const warn = (reason: NoticeReason, problem: string): void => {
    owner.notify({ level: 'warning', reason, at, message: `${subject}: ${problem}` });
  };
  const nested = value.kind === 'map' ? value.entries.map((entry) => literalText(entry.key) ?? '') : [];
  if (name.startsWith('vm_')) {
    const nearest = nearestName(name, vmNames);
    // Vars files belong to the playbooks, whose roles have names such as vm_swappiness.
    if (!owner.isVarsFile) owner.report(failure('unknown_variable', { at, subject, variable: name, nearest }));
    else warn('unknown_variable', `Paddock ignores ${name}${nearest === null ? '' : `; did you mean ${nearest}?`}`);
  } else if (isAddressPattern(name) || (nested.includes('ansible_host') && name !== 'vars' && !value.hasAnchor)) {
    warn('misplaced_host', `${name} is indented as a variable, so it is not a host; put it directly under hosts`);
  } else if ((name === 'hosts' || name === 'children') && nested.length > 0 && !owner.isVarsFile) {
    warn('misplaced_host', `${name} is indented as a variable, so it adds no hosts; put it directly under the group`);
  } else if (name === 'vars') {
    const lost = nested.filter(isVariableName);
    if (lost.length > 0)
      warn(
        'misplaced_variable',
        `this vars key has no effect; put ${lost.join(', ')} directly under the host or in the group's variables`,
      );
  } else {
    const suggestion = findSimilarVariable(name);
    if (suggestion !== null) warn('similar_variable', `Paddock ignores ${name}; did you mean ${suggestion}?`);
  }
}

function isAddressPattern(name: string): boolean {
  return ipv4Octets(name.replaceAll(/\[[\d:]+\]/g, '1')) !== null;
}

const variablesByNormalizedName = new Map(variableNames.map((name) => [normalizeName(name), name]));

function normalizeName(name: string): string {
  return name.toLowerCase().replaceAll(/[-_. ]/g, '');
}

/**
 * Any name matches in another case or with other separators. Typos count only for the distinctive names, because
 * `node_admin_gid`, `admin_id` and `jvm_mem` are real variables.
 */
function findSimilarVariable(name: string): string | null {
  if (name.startsWith('_')) return null;
  const normalized = normalizeName(name);
  const same = variablesByNormalizedName.get(normalized);
  if (same !== undefined) return same;
  if (/^(?:vm|mv_|v[a-z]_)/i.test(name)) {
    const typo = vmNames.find((candidate) => isOneEditApart(normalized, normalizeName(candidate)));
    if (typo !== undefined) return typo;
  }
  if (!normalized.startsWith('n')) return null;
  if (normalized === 'nodeadminuser') return 'node_admin_username';
  return (
    ['nodename', 'node_admin_username'].find((candidate) => isOneEditApart(normalized, normalizeName(candidate))) ??
    null
  );
}

function isOneEditApart(left: string, right: string): boolean {
  return Math.abs(left.length - right.length) <= 1 && editDistance(left, right) <= 1;
}

/** Hosts that one pattern may name. Skipped hosts count, so this is far above the node limit. */
const expansionLimit = 4096;

const letters = 'abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ';

/**
 * The host names that an inventory key stands for. Ranges such as `[01:10:2]` and `[a:c]` are expanded, and a final
 * `:port` is dropped. Returns null for a range that is malformed, empty or too large.
 */
export function expandHostPattern(pattern: string): readonly string[] | null {
  const ipv6WithPort = /^\[([\da-f:.]+)\]:\d+$/i.exec(pattern)?.[1];
  if (ipv6WithPort !== undefined) return [ipv6WithPort];
  const withoutPort = /^((?:[^:[\]]|\[[^[\]]*\])+):\d+$/.exec(pattern)?.[1] ?? pattern;
  let names = [''];
  for (const part of withoutPort.split(/(\[[^[\]]*\])/)) {
    const values = part.includes('[') ? expandRange(part) : [part];
    if (values.length === 0 || names.length * values.length > expansionLimit) return null;
    names = names.flatMap((name) => values.map((value) => name + value));
  }
  return names;
}

function expandRange(range: string): readonly string[] {
  const match = /^\[(\d*):(\d+)(?::(\d+))?\]$/.exec(range) ?? /^\[([a-z]):([a-z])(?::(\d+))?\]$/i.exec(range);
  if (match === null) return [];
  const [, first = '', last = '', step = '1'] = match;
  if (letters.includes(last)) {
    return sequence(letters.indexOf(first), letters.indexOf(last), Number(step)).map((index) => letters.charAt(index));
  }
  const width = /^0\d/.test(first) ? first.length : 0;
  if (width > 0 && last.length !== width) return [];
  return sequence(Number(first), Number(last), Number(step)).map((value) => String(value).padStart(width, '0'));
}

function sequence(first: number, last: number, step: number): readonly number[] {
  const length = Math.floor((last - first) / step) + 1;
  return length > 0 && length <= expansionLimit ? Array.from({ length }, (_, index) => first + index * step) : [];
}
