// Tells the tasks that can run in a node from those that run only on this computer.
import { posix } from 'node:path';
import { isBelow } from '../../core/base/paths.ts';
import { argumentsOf, type AnsibleTask } from './tasks.ts';

const roleModules = ['include_role', 'import_role'];

/** Leaves out the local tasks, and the files and roles that only they include. */
export function guestTasks(tasks: readonly AnsibleTask[]): readonly AnsibleTask[] {
  const includes = listIncludes(tasks);
  const included = new Set(includes.flatMap(({ files }) => files));
  const reached = new Set(tasks.map(({ at }) => at.file).filter((file) => !included.has(file)));
  for (const file of reached) {
    const own = includes.filter(({ task }) => task.at.file === file && !task.isLocal);
    for (const each of own.flatMap(({ files }) => files)) reached.add(each);
  }
  return tasks.filter(({ at, isLocal }) => !isLocal && reached.has(at.file));
}

/** The files of tasks that each play or task includes, judged by their names. */
function listIncludes(
  tasks: readonly AnsibleTask[],
): readonly { readonly task: AnsibleTask; readonly files: readonly string[] }[] {
  const known = [...new Set(tasks.map(({ at }) => at.file))];
  const playbooks = new Set(tasks.flatMap(({ entries, at }) => (entries.has('hosts') ? at.file : [])));
  return tasks.flatMap((task) => {
    const listed = task.entries.get('roles')?.value;
    const roles = [
      ...(listed?.kind === 'list' ? listed.items : []).flatMap((item) => (item.kind === 'scalar' ? item.text : [])),
      ...(task.isRole ? ['role', 'name'] : []).flatMap((key) => argumentsOf(task, key, [''])),
      ...roleModules.flatMap((module) => argumentsOf(task, module, ['name'])),
    ].map((name) => `/${posix.basename(name).replace(/^\w+\.\w+\./u, '')}/`);
    const names = ['include', 'include_tasks', 'import_tasks']
      .flatMap((module) => argumentsOf(task, module, ['', 'file']))
      .map((path) => `/${path.trim()}`.replace(/.*(?:\}\}|\/\.\.?(?=\/))/u, ''));
    if (roles.length + names.length === 0) return [];
    const [first = 'main'] = roleModules.flatMap((module) => argumentsOf(task, module, ['tasks_from']));
    const start = `tasks/${first.replace(/\{.*/u, '')}`;
    const base = posix.dirname(task.at.file).replace(/\/tasks(?:\/.*)?$/u, '');
    const isIncluded = (file: string): boolean =>
      roles.some((role) => file.includes(role + start) || file.includes(`${role}handlers/`)) ||
      (isBelow(file, base) && !file.includes('/roles/', base.length) && names.some((end) => file.endsWith(end)));
    return { task, files: known.filter((file) => file !== task.at.file && !playbooks.has(file) && isIncluded(file)) };
  });
}
