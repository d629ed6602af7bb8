// Searches the playbooks of a project and the files that they use, and reports what the user must decide.
import { posix } from 'node:path';
import { localNames } from '../../core/manifest/this-computer.ts';
import { isVariableFile, isWithin, type ProjectFiles } from '../files.ts';
import type { Reporter } from '../findings.ts';
import { type Line, SourceReader } from '../source-reader.ts';
import { interfacesIn } from './interface-names.ts';
import { checkLocalPlays, checkLocalTasks } from './local-tasks.ts';
import { findUnknownTerm, selectByPattern } from './patterns.ts';
import { checkHostVariables, listTasks, patternOf, type Targets } from './plays.ts';
import { checkLookups, checkPlugins } from './plugins.ts';
import type { AnsibleProject } from './project.ts';
import { isController, keysOf, type RealHost } from './servers.ts';
import type { StaticInventory } from './sources.ts';
import { checkSubmodules } from './submodules.ts';
import type { AnsibleTask } from './tasks.ts';
import { checkVaults } from './vaults.ts';

export interface SearchedProject extends AnsibleProject, StaticInventory {
  readonly hosts: readonly RealHost[];
  /** The hosts that get a node. */
  readonly servers: readonly RealHost[];
  /** The lab limits local tasks at run time. */
  readonly isRehearsal: boolean;
  /** The project's files are read through `vm_ansible.overrides`. */
  readonly hasOverrides: boolean;
}

/** Nested playbooks give findings, but have no influence on the manifest. */
export interface SearchResult {
  /** The lines of every play, without nested playbooks. */
  readonly lines: readonly Line[];
  /** The lines of the plays that match a node, with nested playbooks. */
  readonly nodeLines: readonly Line[];
  /** The same, without nested playbooks, the inventory, group_vars and host_vars. */
  readonly playLines: readonly Line[];
  /** The plays that match a node and their tasks, without nested playbooks. */
  readonly tasks: readonly AnsibleTask[];
  /** The same, with nested playbooks. */
  readonly nodeTasks: readonly AnsibleTask[];
  /** A play that matches a node reads the fact `default_ipv6`. */
  readonly readsIpv6: boolean;
  /** The lines of a server's plays and variables that name an interface, without nested playbooks. */
  readonly interfaceLinesOf: (server: RealHost) => readonly InterfaceLine[];
}

interface InterfaceLine extends Line {
  /** `variables` stands for group_vars, host_vars and the defaults of roles. */
  readonly origin: 'inventory' | 'variables' | 'play';
}

interface Reading {
  readonly reader: SourceReader;
  readonly lines: readonly Line[];
  /** Without nested playbooks. */
  readonly mainLines: readonly Line[];
}

export function searchProject(files: ProjectFiles, project: SearchedProject, report: Reporter): SearchResult {
  const keys = new Set(project.servers.flatMap(keysOf));
  const hasNode = (hosts: readonly string[] | null): boolean => hosts?.some((host) => keys.has(host)) ?? true;
  const whole = readProject(files, project, () => true);
  const targets = targetsOf(project, whole);
  const allTasks = listTasks(files, whole.lines, targets);
  const used = allTasks.every(({ hosts }) => hasNode(hosts))
    ? whole
    : readProject(files, project, (pattern) => hasNode(targets.hostsOf(pattern)));
  const tasksIn = (lines: readonly Line[]): readonly AnsibleTask[] => {
    const paths = new Set(filesOf(lines));
    return allTasks.filter(({ at, hosts }) => paths.has(at.file) && hasNode(hosts));
  };
  const search = { ...project, lines: used.lines, tasks: tasksIn(used.lines) };
  // Nobody runs a playbook in the lab if none of its plays matches a node.
  const isRun = (playbook: string): boolean => search.tasks.some(({ at }) => at.file === playbook);
  const run = { candidates: project.candidates.filter(isRun), nestedPlaybooks: project.nestedPlaybooks.filter(isRun) };
  const loaded = used === whole ? whole : readProject(files, { ...project, ...run }, () => true);
  const loadedFiles = [...filesOf(loaded.lines), ...project.problems.map(({ file }) => file)];

  reportGaps(whole.reader, used.reader, report);
  checkSubmodules(files, report);
  if (!project.isRehearsal) {
    checkLocalPlays(allTasks, report);
    checkLocalTasks(search.tasks, targets.localHosts, report);
  }
  checkHostVariables(search.tasks, report);
  checkLookups(search, report);
  checkPlugins(files, project, pluginDirectories(project, used.lines), report);
  checkVaults(files, { ...search, loadedFiles }, report);
  return {
    lines: whole.mainLines,
    nodeLines: used.lines,
    playLines: used.mainLines.filter(({ at }) => !isVariableFile(at.file) && !isInventory(project, at.file)),
    tasks: tasksIn(used.mainLines),
    nodeTasks: search.tasks,
    readsIpv6: used.mainLines.some(({ text }) => /\b(?:ansible_)?default_ipv6\b/u.test(text)),
    interfaceLinesOf: used.reader.lines(() => false).some(namesInterface)
      ? createInterfaceSearch(files, project, new Map(allTasks.map((task) => [patternOf(task), task.hosts])))
      : () => [],
  };
}

function namesInterface({ text }: Line): boolean {
  return interfacesIn(text).length > 0;
}

/** `plays` has the hosts of each pattern. Servers with the same plays share one reading of the project. */
function createInterfaceSearch(
  files: ProjectFiles,
  project: SearchedProject,
  plays: ReadonlyMap<string, readonly string[] | null>,
): SearchResult['interfaceLinesOf'] {
  const readings = new Map<string, readonly InterfaceLine[]>();
  const originOf = ({ at: { file } }: Line): InterfaceLine['origin'] => {
    if (/\/(?:group_vars|host_vars|defaults)\//u.test(file)) return 'variables';
    return isInventory(project, file) ? 'inventory' : 'play';
  };
  return (server) => {
    const keys = keysOf(server);
    const matches = (pattern: string): boolean => plays.get(pattern)?.some((host) => keys.includes(host)) ?? true;
    const signature = [...plays.keys()].filter(matches).join('\n');
    const lines =
      readings.get(signature) ??
      readProject(files, { ...project, nestedPlaybooks: [] }, matches)
        .reader.lines((line) => originOf(line) === 'play')
        .filter(namesInterface)
        .map((line) => ({ ...line, origin: originOf(line) }));
    readings.set(signature, lines);
    return lines.filter(appliesTo(project, [server]));
  };
}

/** A listing does not name its source, which is probably the inventory of ansible.cfg. */
function inventoriesOf({ sources, config }: SearchedProject): readonly string[] {
  return sources.length > 0 ? sources : config.inventories;
}

function isInventory(project: SearchedProject, file: string): boolean {
  return isWithin(inventoriesOf(project), file);
}

/** Rejects the variable files of other hosts and groups. */
function appliesTo({ inventory }: SearchedProject, servers: readonly RealHost[]): (line: Line) => boolean {
  const keys = new Set(servers.flatMap(keysOf));
  const groups = ['all', 'ungrouped', ...inventory.groups.keys()].filter((name) =>
    inventory.members(name).some((host) => keys.has(host)),
  );
  return ({ at }) => {
    const owner = /\/(?:group|host)_vars\/([^/]+?)(?:\.ya?ml|\.json)?(?:\/|$)/u.exec(at.file)?.[1];
    return owner === undefined ? !at.file.endsWith('.md') : groups.includes(owner) || keys.has(owner);
  };
}

/** The user may run any playbook, with or without a step. */
function readProject(files: ProjectFiles, project: SearchedProject, readsPlay: (pattern: string) => boolean): Reading {
  const isUsed = appliesTo(project, project.servers);
  const rolePaths = [
    ...project.config.rolePaths,
    ...project.roleDirectories,
    posix.join(files.userHome, '.ansible/roles'),
  ];
  const reader = new SourceReader(files, () => null, readsPlay);
  reader.user = 'ansible';
  for (const source of inventoriesOf(project)) reader.readInventory(source);
  const read = (playbooks: readonly string[]): readonly Line[] => {
    for (const playbook of playbooks) reader.readPlaybook(playbook, rolePaths);
    return reader.lines().filter(isUsed);
  };
  const mainLines = read([...project.playbooks, ...project.candidates]);
  return { reader, mainLines, lines: [...new Set([...mainLines, ...read(project.nestedPlaybooks)])] };
}

function targetsOf({ inventory, hosts }: SearchedProject, { reader, lines }: Reading): Targets {
  const mayAddGroups =
    reader.missingRoles.size > 0 || lines.some(({ text }) => /\b(?:group_by|add_host)\b/u.test(text));
  return {
    localHosts: [...localNames, ...hosts.filter(isController).map(({ key }) => key)],
    hostsOf(pattern) {
      if (pattern === '' || pattern.includes('{')) return null;
      const matched = selectByPattern(inventory, pattern);
      const isIncomplete = matched.length === 0 || findUnknownTerm(inventory, pattern) !== undefined;
      return isIncomplete && mayAddGroups ? null : matched;
    },
  };
}

function reportGaps(whole: SourceReader, used: SourceReader, report: Reporter): void {
  const [code, data] = [whole.firstOmitted.code, used.firstOmitted.data];
  if (code !== null)
    report.behavior(
      'script',
      'search',
      { file: code, line: 0 },
      'the project has too much text, so some tasks or variables were not searched, starting with this file. Select fewer playbooks with --playbook',
    );
  else if (data !== null)
    report.note(
      'script',
      'search',
      { file: data, line: 0 },
      'all tasks and variables were searched, but not all templates and copied files, starting with this file',
    );
  for (const [role, file] of used.missingRoles)
    report.note('script', `role ${role}`, { file, line: 0 }, "not among the project's roles, and so not searched");
}

/** The directories of the playbooks, the inventories and the roles. */
function pluginDirectories(
  { playbooks, candidates, sources }: SearchedProject,
  lines: readonly Line[],
): readonly string[] {
  const paths = [...playbooks, ...candidates, ...filesOf(lines)];
  return [...sources, ...paths.map((path) => posix.dirname(path).replace(/\/(?:tasks|meta)$/u, ''))];
}

function filesOf(lines: readonly Line[]): readonly string[] {
  return [...new Set(lines.map(({ at }) => at.file))];
}
