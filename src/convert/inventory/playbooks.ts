// Turns the playbooks of a project into steps, and reports what they need in order to run.
import { posix } from 'node:path';
import { shellQuote } from '../../core/base/text.ts';
import type { NextCommand } from '../../core/errors/classes.ts';
import { type Location, relativePath } from '../files.ts';
import type { Reporter } from '../findings.ts';
import { type Options, toLabel } from '../values.ts';
import type { ProjectSurvey } from './survey.ts';
import { callsModule } from './tasks.ts';

const defaultRolePaths = ['~/.ansible/roles', '/usr/share/ansible/roles', '/etc/ansible/roles'];
const maxListedPlaybooks = 10;

/** `directory` is that of the manifest, in which the steps run. They leave out `hiddenNode`. */
export function playbookSteps(
  project: ProjectSurvey,
  directory: string,
  hiddenNode?: string,
): readonly (Options & Readonly<Record<'name' | 'playbook', string>>)[] {
  const { playbooks, sources, requirements } = project;
  // Without the original inventory, a step would run without its variables.
  if (sources.length === 0) return [];
  const labels = playbooks.map((path) => toLabel(posix.parse(path).name).slice(0, 40) || 'play');
  return playbooks.map((playbook, index) => {
    const label = labels[index] ?? '';
    const name =
      labels.indexOf(label) === index && !(hiddenNode !== undefined && label.startsWith('acme-'))
        ? label
        : `${label}-${index + 1}`;
    const env = environmentOf(project, playbook, directory);
    return {
      name: playbooks.length === 1 ? 'site' : name,
      ...(hiddenNode !== undefined && { hosts: `!${hiddenNode}` }),
      playbook: relativePath(directory, playbook),
      args: sources.flatMap((source) => ['-i', relativePath(directory, source)]),
      ...(Object.keys(env).length > 0 && { env }),
      ...(requirements[0] !== undefined && {
        galaxy: shellQuote(['install', '-r', relativePath(directory, requirements[0])]),
      }),
      manual: true,
      localhost: false,
    };
  });
}

/** The commands that run the playbooks, from the working directory `root`. */
export function playbookCommands(project: ProjectSurvey, root: string, hiddenNode?: string): readonly NextCommand[] {
  const steps = playbookSteps(project, root, hiddenNode);
  if (steps.length > 0) return steps.map(({ name }) => ['provision', '--step', name]);
  const inventory = project.sources.length === 0 ? ['-i', 'INVENTORY'] : [];
  const playbooks = project.playbooks.map((path) => relativePath(root, path));
  return [['ansible-playbook', ...inventory, ...(playbooks.length > 0 ? playbooks : ['PLAYBOOK'])]];
}

function environmentOf(
  { configFile, config, roleDirectories, mainPlaybooks, readPlays }: ProjectSurvey,
  playbook: string,
  directory: string,
): Readonly<Record<string, string>> {
  const relative = (path: string): string => relativePath(directory, path) || '.';
  const known = [posix.join(posix.dirname(playbook), 'roles'), ...config.rolePaths];
  const added = roleDirectories.filter(
    (path) => !known.includes(path) && readPlays(mainPlaybooks).lines.some(({ at }) => at.file.startsWith(`${path}/`)),
  );
  // ansible-galaxy installs into the first directory.
  const rolePaths = [
    ...(config.rolePaths.length > 0 ? config.rolePaths.map(relative) : defaultRolePaths),
    ...added.map(relative),
  ];
  return {
    ...(configFile !== undefined && relative(configFile) !== 'ansible.cfg' && { ANSIBLE_CONFIG: relative(configFile) }),
    ...(added.length > 0 && { ANSIBLE_ROLES_PATH: rolePaths.join(':') }),
  };
}

/** Names the playbooks and requirements that no step covers. */
export function reportOtherFiles(project: ProjectSurvey, directory: string, whole: Location, report: Reporter): void {
  const { playbooks, mainPlaybooks, allPlaybooks, requirements, sources } = project;
  const others = mainPlaybooks.length > 0 ? mainPlaybooks.slice(playbooks.length) : allPlaybooks;
  const names = others.map((path) => relativePath(directory, path));
  const rest = names.length > maxListedPlaybooks ? ` and ${names.length - maxListedPlaybooks} more` : '';
  const found =
    names.length === 0
      ? 'none was found'
      : `there is no step for ${names.slice(0, maxListedPlaybooks).join(', ')}${rest}`;
  if (names.length > 0 || playbooks.length === 0)
    report.note(
      'provisioner',
      'playbook',
      whole,
      `${found}. To run any playbook, put paddock in front of your ansible-playbook command`,
    );
  for (const file of requirements.slice(playbooks.length > 0 && sources.length > 0 ? 1 : 0))
    report.note('provisioner', 'galaxy', { file, line: 0 }, 'install these with ansible-galaxy install -r first');
}

/** A project with tasks for both package managers chooses between them itself. */
export function checkPackageManager({ main }: ProjectSurvey, image: string, report: Reporter): void {
  const packageTasks = main.tasks.flatMap((each) =>
    ['apt', 'dnf', 'dnf5', 'yum'].flatMap((module) => (callsModule(each, [module]) ? { ...each, module } : [])),
  );
  const task = packageTasks.find(({ isConditional }) => !isConditional);
  if (task === undefined || new Set(packageTasks.map(({ module }) => module === 'apt')).size > 1) return;
  const [lacking, suggested] =
    task.module === 'apt'
      ? [/^(?:el|f|alma|rocky|centos|fedora)\D*\d/u, 'd13 or u24']
      : [/^(?:[du]\d|debian|ubuntu|local-debian)/u, 'el9'];
  if (lacking.test(image))
    report.behavior('machine', task.module, task.at, `fails on ${image}. Repeat init with --image ${suggested}`);
}
