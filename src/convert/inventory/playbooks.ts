// Turns the playbooks of a project into steps, and reports what they need in order to run.
import { posix } from 'node:path';
import { isBelow } from '../../core/base/paths.ts';
import { listFirst, shellQuote } from '../../core/base/text.ts';
import { miniImage } from '../../core/manifest/presets.ts';
import { type Location, portablePath, relativePath } from '../files.ts';
import type { Reporter } from '../findings.ts';
import { type Options, toLabel } from '../values.ts';
import type { ProjectSurvey } from './survey.ts';
import { callsModule } from './tasks.ts';
import { findVaults } from './vaults.ts';

const defaultRolePaths = ['~/.ansible/roles', '/usr/share/ansible/roles', '/etc/ansible/roles'];
const maxListedPlaybooks = 10;
const listsStep = 'package-lists';
const rpmImage = /^(?:el|f|alma|rocky|centos|fedora)\D*\d/u;

/** A real server has apt's package lists, and a new node has none. The step also passes on another `--image`. */
export function packageListSteps(image: string): readonly Options[] {
  // Without the option, apt-get exits with 0 if it reaches no mirror. An old apt ignores it, unlike --error-on.
  const run = 'if command -v apt-get >/dev/null; then apt-get update -o APT::Update::Error-Mode=any; fi';
  return rpmImage.test(image) || image === miniImage ? [] : [{ name: listsStep, sudo: true, run, retries: 2 }];
}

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
      labels.indexOf(label) === index && label !== listsStep && !(hiddenNode !== undefined && label.startsWith('acme-'))
        ? label
        : `${label}-${index + 1}`;
    const env = environmentOf(project, [playbook], directory);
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

/** How the user runs the project's playbooks from the working directory. */
export interface PlaybookRun {
  readonly env: Readonly<Record<string, string>>;
  /** The arguments of each ansible-galaxy command that must come first. */
  readonly installs: readonly (readonly string[])[];
  readonly args: readonly string[];
}

export function playbookRun(project: ProjectSurvey): PlaybookRun {
  const { files, sources, playbooks, mainPlaybooks, requirements, config } = project;
  const relative = (path: string): string => relativePath(files.root, path);
  const installs = requirements.map((file) => ['install', '-r', relative(file)]);
  const missingRoles = [...project.readPlays(playbooks).source.missingRoles.keys()];
  const galaxyRoles = missingRoles.filter((name) => /^\w[\w-]*\.[\w-]+$/u.test(name));
  if (installs.length === 0 && galaxyRoles.length > 0) installs.push(['install', ...galaxyRoles]);
  const args = [
    ...(sources.length > 0 ? sources.map(relative) : ['INVENTORY']).flatMap((source) => ['-i', source]),
    ...(playbooks.length > 0 ? playbooks.map(relative) : ['PLAYBOOK']),
    ...(!project.isRehearsal && !config.hasVaultPassword && findVaults(project).length > 0 ? ['--ask-vault-pass'] : []),
  ];
  return { env: environmentOf(project, playbooks.length > 0 ? playbooks : mainPlaybooks, files.root), installs, args };
}

function environmentOf(
  { files, configFile, config, roleDirectories, mainPlaybooks, readPlays }: ProjectSurvey,
  playbooks: readonly string[],
  directory: string,
): Readonly<Record<string, string>> {
  const relative = (path: string): string => portablePath(files, directory, path);
  const isKnown = (path: string): boolean =>
    config.rolePaths.includes(path) || playbooks.every((each) => posix.join(each, '../roles') === path);
  const added = roleDirectories.filter(
    (path) => !isKnown(path) && readPlays(mainPlaybooks).lines.some(({ at }) => isBelow(at.file, path)),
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

/** Names the playbooks that no step covers. */
export function reportOtherFiles(project: ProjectSurvey, directory: string, whole: Location, report: Reporter): void {
  const { playbooks, mainPlaybooks, allPlaybooks } = project;
  const others = mainPlaybooks.length > 0 ? mainPlaybooks.slice(playbooks.length) : allPlaybooks;
  const names = others.map((path) => relativePath(directory, path));
  const found = names.length === 0 ? 'none was found' : `there is no step for ${listFirst(names, maxListedPlaybooks)}`;
  if (names.length > 0 || playbooks.length === 0)
    report.note(
      'provisioner',
      'playbook',
      whole,
      `${found}. To run any playbook, put paddock in front of your ansible-playbook command`,
    );
}

/** A project with tasks for both package managers chooses between them itself. */
export function checkPackageManager({ main }: ProjectSurvey, image: string, report: Reporter): void {
  const packageTasks = main.tasks.flatMap((each) =>
    ['apt', 'dnf', 'dnf5', 'yum'].flatMap((module) => (callsModule(each, [module]) ? { ...each, module } : [])),
  );
  const task = packageTasks.find(({ isConditional }) => !isConditional);
  if (task === undefined || new Set(packageTasks.map(({ module }) => module === 'apt')).size > 1) return;
  const [lacking, suggested] =
    task.module === 'apt' ? [rpmImage, 'd13 or u24'] : [/^(?:[du]\d|debian|ubuntu|local-debian)/u, 'el9'];
  if (lacking.test(image))
    report.behavior('machine', task.module, task.at, `fails on ${image}. Repeat init with --image ${suggested}`);
}
