// Reports the plays and tasks that concern this computer, for a lab that does not limit them at run time.
import { isLocalConnection, localNames } from '../../core/manifest/this-computer.ts';
import { falseWords } from '../../core/manifest/value-readers.ts';
import type { Reporter } from '../findings.ts';
import { movesToThisComputer, patternOf } from './plays.ts';
import { type AnsibleTask, argumentsOf, callsModule, keywordOf } from './tasks.ts';

/** These change only Ansible's own state, wherever they run. */
const inertModules = ['add_host', 'assert', 'debug', 'fail', 'group_by', 'include_vars', 'meta', 'pause', 'set_fact'];
const readingModules = ['find', 'slurp', 'stat'];
const inventoryHost = /^\{\{\s*(?:groups|inventory_hostname|\w*play_(?:hosts|batch)\w*)\b/u;
const access = 'with your files, network and logins';
const remedy = 'Read it first, or repeat init with --rehearsal';

export function checkLocalTasks(tasks: readonly AnsibleTask[], localHosts: readonly string[], report: Reporter): void {
  for (const task of tasks) {
    const message = callsModule(task, inertModules) ? null : describeEffect(task, localHosts);
    if (message === null) continue;
    if (task.isLocal && callsModule(task, readingModules))
      report.note('local_task', labelOf(task), task.at, 'only reads files on this computer');
    else report.behavior('local_task', labelOf(task), task.at, message);
  }
}

/** `tasks` include those of the plays that match no node. */
export function checkLocalPlays(tasks: readonly AnsibleTask[], report: Reporter): void {
  for (const play of tasks) {
    const name = localNames.find((each) => play.hosts?.includes(each) !== false && namesHost(play, each));
    if (name === undefined) continue;
    const warning = `Read it before you add --limit all,${name}: it would run ${rightsOf(play)}`;
    report.behavior(
      'local_task',
      labelOf(play),
      play.at,
      `is meant for this computer, and is skipped there. ${warning}`,
    );
  }
}

function namesHost(play: AnsibleTask, host: string): boolean {
  return patternOf(play)
    .split(/[,\s]/u)
    .some((term) => term === host || term.split(':').includes(host));
}

function describeEffect(task: AnsibleTask, localHosts: readonly string[]): string | null {
  if (movesToThisComputer(task, localHosts)) return `runs on this computer, ${access}. ${remedy}`;
  const [variable, delegate] = [keywordOf(task, 'vars', 'ansible_connection'), keywordOf(task, 'delegate_to')];
  if ([variable, delegate].some((value) => value.includes('{') && !inventoryHost.test(value)))
    return `may run on this computer, because a variable selects its host or connection. ${remedy}`;
  if ([variable, keywordOf(task, 'connection')].some(isLocalConnection))
    return `has connection: local, but without vm_ansible it runs in the node. Read it before you allow it or delegate it to localhost: it would run on this computer ${rightsOf(task)}`;
  if (callsModule(task, ['fetch']) || argumentsOf(task, 'synchronize', ['mode']).some((mode) => mode !== 'push'))
    return `copies a node's files to this computer, where they can replace those of a real server. ${remedy}`;
  return null;
}

/** A role, a variable or ansible.cfg can also turn on become. */
function rightsOf(task: AnsibleTask): string {
  const becomes = !['', '0', ...falseWords].includes(keywordOf(task, 'become').toLowerCase());
  return becomes
    ? `as ${keywordOf(task, 'become_user') || 'root'}, ${access}`
    : `${access}, and as root wherever become applies`;
}

function labelOf(task: AnsibleTask): string {
  const [kind, name] = [task.entries.has('hosts') ? 'play' : 'task', keywordOf(task, 'name')];
  return name === '' ? kind : `${kind} "${name}"`;
}
