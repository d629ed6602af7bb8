// Finds the names of network interfaces in a project's files, and chooses `vm_interface` from them.
import type { Location } from '../files.ts';
import type { Reporter } from '../findings.ts';
import type { Line } from '../source-reader.ts';
import { appliesTo, isInventory } from './reading.ts';
import type { RealHost } from './servers.ts';
import type { ProjectSurvey } from './survey.ts';

/** Also matches a fact such as ansible_eth0. */
const interfaceWord = /(?<=^|\W|\bansible_)(?:eth\d{1,2}|en[opsX]\d[a-z\d]{0,11})(?!\w)/gu;
const interfaceSetting = /(?:iface|interface)(?:_name)?\s*[=:]\s*["']?((?:eth|en[ops])\d\w*)/u;
const assignmentOrWord = /(\w+)["']?\s*[=:]\s*(?:"[^"]*"|'[^']*'|[^\s,[\]{}]+)|\w+/gu;
const comment = /^\s*(?:;|\/\/)/u;
const variablesFile = /\/(?:group_vars|host_vars|defaults)\//u;

/** An interface name in a file. */
interface Mention {
  readonly name: string;
  readonly at: Location;
  /** Set if the name is in the value of a variable that the inventory can override. */
  readonly variable?: string | undefined;
  readonly isInTemplate?: boolean;
}

function interfacesIn(text: string): readonly string[] {
  return comment.test(text) ? [] : (text.match(interfaceWord) ?? []);
}

/** Returns a function that lists the mentions in a server's plays and variables. */
export function searchInterfaces(project: ProjectSurvey): (server: RealHost) => readonly Mention[] {
  const isInPlay = ({ at }: Line): boolean => !variablesFile.test(at.file) && !isInventory(project, at.file);
  const hasName = ({ text }: Line): boolean => interfacesIn(text).length > 0;
  // Each server can need a reading of its own, which most projects are spared.
  const isNeeded = project.main.source.lines(() => false).some(hasName);
  return (server) => {
    const lines = isNeeded ? project.readPlays(project.mainPlaybooks, [server]).source.lines(isInPlay) : [];
    const mentions: Mention[] = [];
    for (const { text, at } of lines.filter(hasName).filter(appliesTo(project, [server]))) {
      const setsVariables = variablesFile.test(at.file) ? !/^[\s-]/u.test(text) : isInventory(project, at.file);
      for (const [term, variable] of text.matchAll(assignmentOrWord))
        for (const name of interfacesIn(term))
          mentions.push({ name, at, ...(setsVariables && { variable, isInTemplate: term.includes('{') }) });
    }
    // The output of ansible-inventory has no lines.
    const groupVariables = [...project.inventory.groups.values()].map(({ vars }) => vars);
    for (const variables of [project.inventory.hosts.get(server.key) ?? {}, ...groupVariables])
      for (const [variable, value] of Object.entries(variables))
        if (typeof value === 'string' && interfacesIn(value)[0] === value)
          mentions.push(...interfacesIn(server.variable(variable) ?? '').map((name) => ({ name, at: server.at })));
    return mentions;
  };
}

/** False for the name of a host or group, for an overridden value, and for another host's value in the inventory. */
export function isInterfaceOf({ inventory, hosts }: ProjectSurvey, server: RealHost, mention: Mention): boolean {
  const { name, at, variable, isInTemplate = false } = mention;
  if (inventory.hasGroup(name) || hosts.some(({ key }) => interfacesIn(key).includes(name))) return false;
  if (variable === undefined) return true;
  const value = server.variable(variable);
  if (value !== undefined) return value === null ? isInTemplate : interfacesIn(value).includes(name);
  return variablesFile.test(at.file) || hosts.every((host) => host.variable(variable) === undefined);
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
