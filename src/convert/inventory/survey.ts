// Reads an Ansible project: its hosts, the servers among them that need a node, and the files of its playbook.
import { posix } from 'node:path';
import { fail, failure, ok, type Result } from '../../core/errors/result.ts';
import type { ProjectFiles } from '../files.ts';
import type { Reporter } from '../findings.ts';
import { type Line, SourceReader } from '../source-reader.ts';
import { findUnknownTerm, selectByPattern } from './patterns.ts';
import { checkPlays, type PlayFacts } from './plays.ts';
import { type AnsibleProject, locateProject } from './project.ts';
import { findServers, listRealHosts, type RealHost } from './servers.ts';
import { readInventories, type StaticInventory } from './sources.ts';
import { createVariableLookup } from './variables.ts';

/** The paths are absolute. */
export interface SurveyRequest {
  readonly from: string;
  readonly playbooks?: readonly string[];
  /** A host pattern, or empty for all hosts. */
  readonly limit: string;
}

export interface ProjectSurvey extends AnsibleProject, StaticInventory, PlayFacts {
  readonly hosts: readonly RealHost[];
  readonly servers: readonly RealHost[];
  readonly lines: readonly Line[];
}

export function surveyProject(
  files: ProjectFiles,
  { from, playbooks = [], limit }: SurveyRequest,
  report: Reporter,
): Result<ProjectSurvey> {
  const whole = { file: from, line: 0 };
  const refuse = (problem: string): Result<never> => fail(failure('inventory_refused', { ...whole, problem }));
  const located = locateProject(files, from, playbooks);
  if (!located.ok) return located;
  const project = { ...located.value, ...readInventories(files, located.value.inventories, located.value.config) };
  const { inventory, problems, sources, config } = project;
  if (inventory.hosts.size === 0)
    return problems.length === 0
      ? refuse('the inventory has no hosts')
      : fail(...problems.slice(0, 10).map((each) => failure('inventory_refused', each)));
  for (const { problem, ...at } of problems) report.behavior('inventory', 'left out', at, problem);
  const unknown = findUnknownTerm(inventory, limit);
  if (unknown !== undefined) return refuse(`--limit ${unknown} matches no host or group`);

  const directories = [...sources, searchedPlaybooks(project)[0] ?? posix.join(files.root, 'site.yml')].map((path) =>
    files.inspect(path)?.kind === 'directory' ? path : posix.dirname(path),
  );
  const hosts = listRealHosts(inventory, createVariableLookup(files, inventory, [...new Set(directories)]));
  const selected = new Set(selectByPattern(inventory, limit));
  const servers = findServers(
    hosts.filter(({ key }) => selected.has(key)),
    report,
  );
  if (servers.length === 0) return refuse(`no ${limit === '' ? '' : 'selected '}host is a Linux server with SSH`);
  if (hosts.some(({ key }) => !selected.has(key)))
    report.note(
      'inventory',
      '--limit',
      whole,
      'the other hosts stay in the groups of a play, and a local task or a node with full internet access can reach them by their names or addresses',
    );

  const lines = readLines(files, { ...project, servers }, report);
  const plays = checkPlays(files, lines, report);
  const remoteUsers = [...plays.remoteUsers, ...(config.remoteUser === undefined ? [] : [config.remoteUser])];
  return ok({ ...project, ...plays, hosts, servers, lines, remoteUsers });
}

/** The user may run any playbook, with or without a step. */
function searchedPlaybooks({ playbooks, candidates }: AnsibleProject): readonly string[] {
  return [...playbooks, ...candidates];
}

function readLines(
  files: ProjectFiles,
  project: AnsibleProject & StaticInventory & Pick<ProjectSurvey, 'servers'>,
  report: Reporter,
): readonly Line[] {
  const { inventory, sources, config, servers } = project;
  const reader = new SourceReader(files, () => null);
  reader.user = 'ansible';
  for (const source of sources) reader.readInventory(source);
  for (const playbook of searchedPlaybooks(project))
    reader.readPlaybook(playbook, [
      ...config.rolePaths,
      ...project.roleDirectories,
      posix.join(files.userHome, '.ansible/roles'),
    ]);
  const unsearched = 'searched for local tasks and real addresses';
  if (reader.firstOmitted !== null)
    report.behavior(
      'script',
      'search',
      { file: reader.firstOmitted, line: 0 },
      `the project has too much text, so this and other files were not ${unsearched}`,
    );
  for (const [role, file] of reader.missingRoles)
    report.note(
      'script',
      `role ${role}`,
      { file, line: 0 },
      `is not among the project's roles, so it was not ${unsearched}`,
    );
  const keys = new Set(servers.flatMap(({ key, otherKeys }) => [key, ...otherKeys]));
  const groups = ['all', 'ungrouped', ...inventory.groups.keys()].filter((name) =>
    inventory.members(name).some((host) => keys.has(host)),
  );
  const isUsed = ({ at }: Line): boolean => {
    const owner = /\/(?:group|host)_vars\/([^/]+?)(?:\.ya?ml|\.json)?(?:\/|$)/u.exec(at.file)?.[1];
    return owner === undefined ? !at.file.endsWith('.md') : groups.includes(owner) || keys.has(owner);
  };
  const lines = reader.lines().filter(isUsed);
  const vault = lines.find(({ text }) => text.includes('$ANSIBLE_VAULT;'));
  const password = config.hasVaultPassword ? '' : '. Add --ask-vault-pass, or set ANSIBLE_VAULT_PASSWORD_FILE';
  if (config.vaultPasswordFile !== undefined && files.inspect(config.vaultPasswordFile) === null)
    report.behavior(
      'secret',
      'vault_password_file',
      { file: config.vaultPasswordFile, line: 0 },
      'the file does not exist. Create it, or set ANSIBLE_VAULT_PASSWORD_FILE',
    );
  if (vault !== undefined) report.note('secret', 'vault', vault.at, `encrypted values were not read${password}`);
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
  return lines;
}
