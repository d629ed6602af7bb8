// Lists the plays and tasks of a project, with the hosts that they match and the users that they log in as.
import { isLocalConnection } from '../../core/manifest/this-computer.ts';
import type { YamlNode } from '../../core/manifest/yaml-tree.ts';
import type { ProjectFiles } from '../files.ts';
import type { Reporter } from '../findings.ts';
import type { Line } from '../source-reader.ts';
import { type AnsibleTask, keywordOf, scalarsOf } from './tasks.ts';
import { YamlSource } from './yaml.ts';

const taskLists = ['pre_tasks', 'roles', 'tasks', 'post_tasks', 'handlers', 'block', 'rescue', 'always'];
/** A file such as RedHat.yml is included only on that system. */
const systemFile = /(?:redhat|rhel|centos|fedora|debian|ubuntu)[^/]*$/iu;

export interface Targets {
  /** The hosts of a play's pattern. Null if only the run can tell them. */
  readonly hostsOf: (pattern: string) => readonly string[] | null;
  /** The names of this computer. */
  readonly localHosts: readonly string[];
}

export interface RemoteUser {
  /** Null for a template. */
  readonly user: string | null;
  /** Null stands for all hosts. */
  readonly hosts: readonly string[] | null;
}

/** Reads the YAML files that `lines` come from. */
export function listTasks(project: ProjectFiles, lines: readonly Line[], targets: Targets): readonly AnsibleTask[] {
  return [...new Set(lines.map(({ at }) => at.file))].flatMap((file) => {
    const found = /\.ya?ml$|\/[^./]+$/u.test(file) ? project.inspect(file) : null;
    if (found?.kind !== 'file') return [];
    const yaml = new YamlSource(found.text, file);
    const outer = { yaml, hosts: null, isRole: false, isLocal: false, isConditional: systemFile.test(file) };
    return [...walk(yaml.root, outer, targets)];
  });
}

function* walk(
  list: YamlNode | null | undefined,
  outer: Omit<AnsibleTask, 'entries' | 'at'>,
  targets: Targets,
): Generator<AnsibleTask> {
  for (const node of list?.kind === 'list' ? list.items : []) {
    const entries = outer.yaml.entries(node);
    const inherited = { ...outer, entries, at: outer.yaml.locate(node) };
    const task = {
      ...inherited,
      hosts: entries.has('hosts') ? targets.hostsOf(patternOf(inherited)) : outer.hosts,
      isLocal: outer.isLocal || movesToThisComputer(inherited, targets.localHosts),
      isConditional: outer.isConditional || entries.has('when'),
    };
    yield task;
    for (const name of taskLists) yield* walk(entries.get(name)?.value, { ...task, isRole: name === 'roles' }, targets);
  }
}

/** Empty for anything but a play. */
export function patternOf({ entries }: AnsibleTask): string {
  return scalarsOf(entries.get('hosts')?.value)
    .map(({ text }) => text)
    .join(',');
}

/** Judges only the task's own keywords. A template counts if it names this computer. */
export function movesToThisComputer(task: AnsibleTask, localHosts: readonly string[]): boolean {
  return (
    task.entries.has('local_action') ||
    (isLocalConnection(keywordOf(task, 'vars', 'ansible_connection')) && !task.entries.has('hosts')) ||
    keywordOf(task, 'delegate_to')
      .split(/['"]/u)
      .some((word) => localHosts.includes(word))
  );
}

export function listRemoteUsers(tasks: readonly AnsibleTask[]): readonly RemoteUser[] {
  return tasks.flatMap((task) => {
    const user = keywordOf(task, 'remote_user') || (task.entries.has('hosts') ? keywordOf(task, 'user') : '');
    return user === '' ? [] : { user: user.includes('{') ? null : user, hosts: task.hosts };
  });
}

export function checkHostVariables(tasks: readonly AnsibleTask[], report: Reporter): void {
  for (const task of tasks) {
    const { yaml, entries, at } = task;
    const variable = /\{\{\s*(\w+)\s*\}\}/u.exec(patternOf(task))?.[1];
    if (variable === undefined || entries.has('vars_prompt') || yaml.entries(entries.get('vars')?.value).has(variable))
      continue;
    report.note(
      'provisioner',
      variable,
      at,
      "selects the hosts of a play. If you pass it with -e, add it to the step's extra_vars",
    );
  }
}
