// Reads the plays of a project, with the files that they use.
import { posix } from 'node:path';
import { isWithin, type ProjectFiles, variablesOwner } from '../files.ts';
import { type Line, SourceReader } from '../source-reader.ts';
import { findUnknownTerm, selectByPattern } from './patterns.ts';
import { listTasks, patternOf } from './plays.ts';
import type { AnsibleProject } from './project.ts';
import { keysOf, localHostsOf, type RealHost } from './servers.ts';
import type { StaticInventory } from './sources.ts';
import type { AnsibleTask } from './tasks.ts';

export interface HostedProject extends AnsibleProject, StaticInventory {
  readonly hosts: readonly RealHost[];
  /** The hosts that get a node. */
  readonly servers: readonly RealHost[];
}

export interface Reading {
  readonly lines: readonly Line[];
  readonly tasks: readonly AnsibleTask[];
  readonly source: SourceReader;
}

/** Reads the plays of the playbooks that may match one of the servers, or without servers every play. */
export type ReadPlays = (playbooks: readonly string[], servers?: readonly RealHost[]) => Reading;

/** Requests for the same plays share one reading. */
export function createPlayReader(files: ProjectFiles, project: HostedProject): ReadPlays {
  const rolePaths = [
    ...project.config.rolePaths,
    ...project.roleDirectories,
    posix.join(files.userHome, '.ansible/roles'),
  ];
  const cache = new Map<string, Omit<Reading, 'tasks'>>();
  const read = (playbooks: readonly string[], omittedPatterns: readonly string[]): Omit<Reading, 'tasks'> => {
    const key = JSON.stringify([playbooks, omittedPatterns]);
    const cached = cache.get(key);
    if (cached !== undefined) return cached;
    const readsPlay = (pattern: string): boolean => !omittedPatterns.includes(pattern);
    const source = new SourceReader(files, () => null, readsPlay);
    source.user = 'ansible';
    for (const inventory of inventoriesOf(project)) source.readInventory(inventory);
    for (const playbook of playbooks) source.readPlaybook(playbook, rolePaths);
    const reading = { source, lines: source.lines().filter(appliesTo(project, project.servers)) };
    cache.set(key, reading);
    return reading;
  };
  const tasks = findTasks(files, project, read(project.allPlaybooks, []));
  return (playbooks, servers) => {
    const keys = new Set(servers?.flatMap(keysOf));
    const matches = ({ hosts }: AnsibleTask): boolean => !servers || !hosts || hosts.some((host) => keys.has(host));
    const omittedPlays = tasks.filter((task) => task.entries.has('hosts') && !matches(task));
    const reading = read(playbooks, omittedPlays.map(patternOf));
    const paths = new Set(reading.lines.map(({ at }) => at.file));
    return { ...reading, tasks: tasks.filter((task) => paths.has(task.at.file) && matches(task)) };
  };
}

function findTasks(files: ProjectFiles, project: HostedProject, all: Omit<Reading, 'tasks'>): readonly AnsibleTask[] {
  const mayAddGroups =
    all.source.missingRoles.size > 0 || all.lines.some(({ text }) => /\b(?:group_by|add_host)\b/u.test(text));
  return listTasks(files, all.lines, {
    localHosts: localHostsOf(project.hosts),
    hostsOf(pattern) {
      if (pattern === '' || pattern.includes('{')) return null;
      const matched = selectByPattern(project.inventory, pattern);
      const isIncomplete = matched.length === 0 || findUnknownTerm(project.inventory, pattern) !== undefined;
      return isIncomplete && mayAddGroups ? null : matched;
    },
  });
}

/** A listing does not name its source, which is probably the inventory of ansible.cfg. */
function inventoriesOf({ sources, config }: HostedProject): readonly string[] {
  return sources.length > 0 ? sources : config.inventories;
}

export function isInventory(project: HostedProject, file: string): boolean {
  return isWithin(inventoriesOf(project), file);
}

/** Rejects the variable files of other hosts and groups. */
export function appliesTo({ inventory }: HostedProject, servers: readonly RealHost[]): (line: Line) => boolean {
  const keys = new Set(servers.flatMap(keysOf));
  const groups = ['all', 'ungrouped', ...inventory.groups.keys()].filter((name) =>
    inventory.members(name).some((host) => keys.has(host)),
  );
  return ({ at }) => {
    const owner = variablesOwner(at.file);
    return owner === undefined ? !at.file.endsWith('.md') : groups.includes(owner) || keys.has(owner);
  };
}
