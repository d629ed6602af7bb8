// Reads an Ansible project: its hosts, the servers among them that need a node, and the files of its playbook.
import { posix } from 'node:path';
import { fail, failure, ok, type Result } from '../../core/errors/result.ts';
import type { ProjectFiles } from '../files.ts';
import type { Reporter } from '../findings.ts';
import type { Inventory } from './model.ts';
import { findUnknownTerm, selectByPattern } from './patterns.ts';
import { listRemoteUsers, type RemoteUser } from './plays.ts';
import { locateProject } from './project.ts';
import { type SearchedProject, searchProject, type SearchResult } from './search.ts';
import { findServers, listRealHosts } from './servers.ts';
import { readInventories } from './sources.ts';
import { createVariableLookup } from './variables.ts';

/** The paths are absolute. */
export interface SurveyRequest {
  readonly from: string;
  readonly playbooks?: readonly string[];
  /** A host pattern, or empty for all hosts. */
  readonly limit: string;
  /** The contents of `from`, if that is the output of ansible-inventory. */
  readonly listing?: Inventory | undefined;
  readonly isRehearsal?: boolean;
  readonly hasOverrides?: boolean;
}

export interface ProjectSurvey extends SearchedProject, SearchResult {
  readonly remoteUsers: readonly RemoteUser[];
}

export function surveyProject(
  files: ProjectFiles,
  { from, playbooks = [], limit, listing, isRehearsal = false, hasOverrides = false }: SurveyRequest,
  report: Reporter,
): Result<ProjectSurvey> {
  const whole = { file: from, line: 0 };
  const refuse = (problem: string): Result<never> => fail(failure('inventory_refused', { ...whole, problem }));
  // A listing can be saved anywhere, so the working directory is its project.
  const located = locateProject(files, listing === undefined ? from : posix.join(files.root, '-'), playbooks);
  if (!located.ok) return located;
  const read =
    listing === undefined
      ? readInventories(files, located.value.inventories, located.value.config)
      : { inventory: listing, sources: [], problems: [] };
  const project = { ...located.value, ...read, isRehearsal, hasOverrides };
  const { inventory, problems, sources, config } = project;
  if (inventory.hosts.size === 0)
    return problems.length === 0
      ? refuse('the inventory has no hosts')
      : fail(...problems.slice(0, 10).map((each) => failure('inventory_refused', each)));
  for (const { problem, ...at } of problems) report.behavior('inventory', 'left out', at, problem);
  const unknown = findUnknownTerm(inventory, limit);
  if (unknown !== undefined) return refuse(`--limit ${unknown} matches no host or group`);

  const directories = [
    ...sources,
    project.playbooks[0] ?? project.candidates[0] ?? posix.join(files.root, 'site.yml'),
  ].map((path) => (files.inspect(path)?.kind === 'directory' ? path : posix.dirname(path)));
  const hosts = listRealHosts(
    inventory,
    createVariableLookup(files, inventory, [...new Set(directories)], listing !== undefined),
  );
  const selected = new Set(selectByPattern(inventory, limit));
  const servers = findServers(
    hosts.filter(({ key }) => selected.has(key)),
    report,
  );
  if (servers.length === 0) return refuse(`no ${limit === '' ? '' : 'selected '}host is a Linux server with SSH`);
  if (!isRehearsal && hosts.some(({ key }) => !selected.has(key)))
    report.note(
      'inventory',
      '--limit',
      whole,
      'the other hosts stay in the groups of a play, and a local task or a node with full internet access can reach them by their names or addresses',
    );

  if (listing === undefined) checkByteOrderMarks(files, inventory, report);
  else
    report.note(
      'inventory',
      'list of hosts',
      whole,
      'Ansible cannot read this JSON, so the manifest has no playbook step. Pass the original inventory with -i. Its variables are searched only if ansible.cfg names it',
    );

  const found = searchProject(files, { ...project, hosts, servers }, report);
  const remoteUsers = [
    ...listRemoteUsers(found.tasks),
    ...(config.remoteUser === undefined ? [] : [{ user: config.remoteUser, hosts: null }]),
  ];
  return ok({ ...project, ...found, hosts, servers, remoteUsers });
}

function checkByteOrderMarks(files: ProjectFiles, inventory: Inventory, report: Reporter): void {
  for (const file of new Set([...inventory.locations.values()].map((at) => at.file))) {
    const found = files.inspect(file);
    if (found?.kind === 'file' && found.text.startsWith('\uFEFF') && !/\.(?:ya?ml|json)$/u.test(file))
      report.note(
        'inventory',
        'byte order mark',
        { file, line: 1 },
        'Ansible misreads an INI file that has one. Remove it before you run a playbook',
      );
  }
}
