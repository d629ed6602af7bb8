// Finds the inventory, the configuration and the playbook of an Ansible project.
import { posix } from 'node:path';
import { fail, failure, ok, type Result } from '../../core/errors/result.ts';
import type { ProjectFiles } from '../files.ts';
import { type AnsibleConfig, readAnsibleConfig } from './config.ts';

/** All paths are absolute. */
export interface AnsibleProject {
  readonly inventories: readonly string[];
  readonly configFile: string | undefined;
  readonly config: AnsibleConfig;
  readonly playbook: string | undefined;
}

const playbookNames = ['site.yml', 'site.yaml', 'playbooks/site.yml', 'playbooks/site.yaml'];
const inventoryName = /^(?:hosts|inventory)(?:\.(?:ini|ya?ml|json))?$/u;
/** Reaches the project from inventories/production/hosts. */
const maxLevelsUp = 3;

/** `from` is an inventory, an ansible.cfg or the directory of a project. */
export function locateProject(
  project: ProjectFiles,
  from: string,
  playbook: string | undefined,
): Result<AnsibleProject> {
  const source = project.inspect(from);
  const isConfig =
    source?.kind === 'file' &&
    (posix.basename(from) === 'ansible.cfg' || (from.endsWith('.cfg') && /^\s*\[defaults\]/mu.test(source.text)));
  const directories = [source?.kind === 'directory' ? from : posix.dirname(from)];
  for (const directory of directories) {
    const isTop =
      directory === project.root || project.list(directory).some((name) => name === '.git' || name === 'ansible.cfg');
    if (!isTop && directories.length <= maxLevelsUp) directories.push(posix.dirname(directory));
  }
  directories.push(project.root, ...(playbook === undefined ? [] : [posix.dirname(playbook)]));
  const find = (names: readonly string[]): string | undefined =>
    directories
      .flatMap((directory) => names.map((name) => posix.join(directory, name)))
      .find((path) => path !== from && project.inspect(path)?.kind === 'file');
  const configFile = isConfig ? from : find(['ansible.cfg']);
  const config = readAnsibleConfig(project, configFile ?? posix.join(project.root, 'ansible.cfg'));
  const names = project.list(from);
  const isProject = names.some((name) => ['ansible.cfg', 'roles', 'playbooks', ...playbookNames].includes(name));
  const usual = names.filter((name) => inventoryName.test(name)).map((name) => posix.join(from, name));
  const named = config.inventories.length > 0 || usual.length > 1 ? config.inventories : usual;
  const inventories = isConfig || isProject ? named : [from];
  if (inventories.length > 0) return ok({ inventories, configFile, config, playbook: playbook ?? find(playbookNames) });
  const problem = 'no ansible.cfg names the inventory of this project. Pass the inventory itself to --from';
  return fail(failure('inventory_refused', { file: from, line: 0, problem }));
}
