// Finds the network interfaces that a server needs, and chooses `vm_interface` from them. A server needs a name from:
// 1. The values of its variables, after Ansible's precedence.
// 2. The files of its plays, except for the defaults that its variables override and the facts of other hosts.
// 3. The plays that read its facts through `hostvars`.
import { isVariableFile, type Location } from '../files.ts';
import type { Reporter } from '../findings.ts';
import type { Line } from '../source-reader.ts';
import { factSourcesAt } from './needed-hosts.ts';
import { selectByPattern } from './patterns.ts';
import { appliesTo, isInventory } from './reading.ts';
import { keysOf, type RealHost } from './servers.ts';
import type { ProjectSurvey } from './survey.ts';
import { YamlSource } from './yaml.ts';

/** Also matches a fact such as ansible_eth0. */
const interfaceWord = /(?<=^|\W|\bansible_)(?:eth\d{1,2}|en[opsX]\d[a-z\d]{0,11})(?!\w)/gu;
/** From `hostvars` to the end of its Jinja expression, unless it selects the play's own host. */
const hostvarsExpression = /\bhostvars\b(?!\[\s*inventory_hostname\s*\])[^}]*/gu;
const interfaceSetting = /(?:iface|interface)(?:_name)?\s*[=:]\s*["']?((?:eth|en[ops])\d\w*)/u;
/** A line has already lost its `#` comment. */
const comment = /^\s*(?:;|\/\/)/u;

/** An interface name in a file. */
interface Mention {
  readonly name: string;
  readonly at: Location;
}

/** A line with an interface name. */
interface NamingLine extends Line {
  /** The hosts whose facts the line reads through `hostvars`. Empty if there are none, or they are unknown. */
  readonly factHosts: readonly string[];
}

interface ServerInterfaces {
  readonly needed: readonly Mention[];
  /** Also has the names that the search has ruled out, such as an overridden default. */
  readonly seen: readonly string[];
}

export function searchInterfaces(project: ProjectSurvey): (server: RealHost) => ServerInterfaces {
  // Each server can need a reading of its own, which most projects are spared.
  const hasNames = project.main.source.lines(() => false).some(({ text }) => interfacesIn(text).length > 0);
  const linesOfAll = hasNames ? namingLines(project, project.servers) : [];
  const variableAt = createVariableFinder(project);
  // A host or a group can be named like an interface.
  const hostNames = new Set(project.hosts.flatMap(({ key }) => interfacesIn(key)));
  return (server) => {
    const lines = hasNames ? namingLines(project, [server]) : [];
    // The server's own value takes the place of every definition of its variable.
    const isReplaced = ({ at }: Line): boolean =>
      isInventory(project, at.file) || server.variables.has(variableAt(at) ?? '');
    const mentions = [
      ...inVariables(project, server, lines),
      ...inPlays(lines.filter((line) => !isReplaced(line))),
      ...inFactsOf(server, linesOfAll),
    ];
    return {
      needed: mentions.filter(({ name }) => !hostNames.has(name) && !project.inventory.hasGroup(name)),
      seen: [...mentions.map(({ name }) => name), ...lines.flatMap(({ text }) => interfacesIn(text))],
    };
  };
}

/** The values have no locations, so a mention gets the first line of variables that has its name. */
function inVariables(project: ProjectSurvey, server: RealHost, lines: readonly Line[]): readonly Mention[] {
  const definitions = lines.filter(({ at }) => isVariableFile(at.file) || isInventory(project, at.file));
  const mentions: Mention[] = [];
  for (const value of server.variables.values()) {
    for (const name of interfacesIn(String(value))) {
      const line = definitions.find(({ text }) => interfacesIn(text).includes(name));
      if (line !== undefined) mentions.push({ name, at: line.at });
      // A value without a line is from a listing, where a plugin may describe all of a server's hardware.
      else if (value === name) mentions.push({ name, at: server.at });
    }
  }
  return mentions;
}

function inPlays(lines: readonly NamingLine[]): readonly Mention[] {
  return lines.flatMap(({ text, at, factHosts }) =>
    mentionsIn(factHosts.length === 0 ? text : text.replaceAll(hostvarsExpression, ''), at),
  );
}

function inFactsOf(server: RealHost, lines: readonly NamingLine[]): readonly Mention[] {
  return lines
    .filter(({ factHosts }) => keysOf(server).some((key) => factHosts.includes(key)))
    .flatMap(({ text, at }) => mentionsIn(text.match(hostvarsExpression)?.join(' ') ?? '', at));
}

/** From the servers' plays and variable files, without the defaults that a play overrides. */
function namingLines(project: ProjectSurvey, servers: readonly RealHost[]): readonly NamingLine[] {
  const { source } = project.readPlays(project.mainPlaybooks, servers);
  const isInPlay = ({ at }: Line): boolean => !hasOverridableVariables(at.file) && !isInventory(project, at.file);
  const lines = source.lines(isInPlay).filter(appliesTo(project, servers));
  const found: NamingLine[] = [];
  for (const [index, line] of lines.entries()) {
    if (interfacesIn(line.text).length === 0) continue;
    const factHosts = factSourcesAt(lines, index).flatMap((pattern) => selectByPattern(project.inventory, pattern));
    found.push({ ...line, factHosts });
  }
  return found;
}

/** Returns a function that names the overridable variable whose definition contains a line. */
function createVariableFinder({ files }: ProjectSurvey): (at: Location) => string | undefined {
  const parsed = new Map<string, YamlSource>();
  return ({ file, line }) => {
    const found = hasOverridableVariables(file) ? files.inspect(file) : null;
    if (found?.kind !== 'file') return undefined;
    const yaml = parsed.get(file) ?? new YamlSource(found.text, file);
    parsed.set(file, yaml);
    return [...yaml.entries(yaml.root)].findLast(([, { key }]) => yaml.locate(key).line <= line)?.[0];
  };
}

function hasOverridableVariables(file: string): boolean {
  return isVariableFile(file) || file.includes('/defaults/');
}

function mentionsIn(text: string, at: Location): readonly Mention[] {
  return interfacesIn(text).map((name) => ({ name, at }));
}

function interfacesIn(text: string): readonly string[] {
  return comment.test(text) ? [] : (text.match(interfaceWord) ?? []);
}

/** Null if the node lacks no interface, or if the user must choose. `current` is the node's `vm_interface`. */
export function chooseInterface(lacking: readonly Mention[], current: string | null, report: Reporter): string | null {
  const firstUses = new Map<string, Location>();
  for (const { name, at } of lacking) if (!firstUses.has(name)) firstUses.set(name, at);
  if (current === null && firstUses.size <= 1) return lacking[0]?.name ?? null;
  const several = `the plays of a node name several interfaces: ${[...firstUses.keys()].sort().join(', ')}. Set vm_interface to the interface that has the server's address, and add the others to vm_nics`;
  const missing = `is missing where vm_interface is ${String(current)}. vm_nics can add it`;
  for (const [name, at] of firstUses) {
    if (current === null) report.behavior('network', name, at, { message: several, topic: 'several interfaces' });
    else report.note('network', name, at, { message: missing, topic: 'other interface' });
  }
  return null;
}

/** Reports the variables that name an interface, except for the `settled` names. */
export function checkInterfaces(lines: readonly Line[], settled: readonly string[], report: Reporter): void {
  const advice = 'With -e or extra_vars, use the value of paddock_private_interface';
  for (const { text, at } of lines) {
    const name = interfaceSetting.exec(text)?.[1];
    if (name !== undefined && !comment.test(text) && !settled.includes(name))
      report.behavior('network', name, at, `is an interface of the real server. ${advice}`);
  }
}
