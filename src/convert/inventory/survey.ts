// Reads an Ansible project: its hosts, the servers among them that need a node, and the files of its playbook.
import { posix } from 'node:path';
import { fail, failure, ok, type Result } from '../../core/errors/result.ts';
import type { ProjectFiles } from '../files.ts';
import type { Reporter } from '../findings.ts';
import type { Inventory } from './model.ts';
import { findUnknownTerm, selectByPattern } from './patterns.ts';
import { listRemoteUsers, type RemoteUser } from './plays.ts';
import { locateProject } from './project.ts';
import { createPlayReader, type HostedProject, type Reading, type ReadPlays } from './reading.ts';
import { findServers, listRealHosts } from './servers.ts';
import { readInventories } from './sources.ts';
import { createVariableReader } from './variables.ts';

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

export interface ProjectSurvey extends HostedProject {
  readonly files: ProjectFiles;
  readonly isRehearsal: boolean;
  /** The project's files are read through `vm_ansible.overrides`. */
  readonly hasOverrides: boolean;
  readonly readPlays: ReadPlays;
  /** The nodes' plays in the main playbooks, which give the values of the manifest. */
  readonly main: Reading;
  /** The nodes' plays in all playbooks, which give the findings. */
  readonly searched: Reading;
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

  const directories = [...sources, project.mainPlaybooks[0] ?? posix.join(files.root, 'site.yml')].map((path) =>
    files.inspect(path)?.kind === 'directory' ? path : posix.dirname(path),
  );
  const hosts = listRealHosts(
    inventory,
    createVariableReader(files, inventory, [...new Set(directories)], listing !== undefined),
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

  const readPlays = createPlayReader(files, { ...project, hosts, servers });
  const [main, all] = [readPlays(project.mainPlaybooks, servers), readPlays(project.allPlaybooks, servers)];
  // A default that only a nested playbook overrides is still in use.
  const lines = new Map([...main.lines, ...all.lines].map((line) => [`${line.at.line} ${line.at.file}`, line]));
  const searched = { ...all, lines: [...lines.values()] };
  const remoteUsers = [
    ...listRemoteUsers(main.tasks),
    ...(config.remoteUser === undefined ? [] : [{ user: config.remoteUser, hosts: null }]),
  ];
  return ok({ ...project, files, readPlays, main, searched, hosts, servers, remoteUsers });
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
