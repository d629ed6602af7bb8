// Describes how a run of Ansible differed from a real deployment, and gives the manifest lines that would allow more.
import { escapeCharacter, listFirst, oneLine } from '../base/text.ts';
import type { AnsiblePolicy } from '../provision/model.ts';
import { type PlaybookReport, type SkippedTask, unreadableLine } from './playbook-report.ts';
import { choosesLocalTasks } from './rehearsal.ts';

const headings: Readonly<Record<SkippedTask['reason'], string>> = {
  local: 'Tasks that would act on this computer',
  fetch: 'Tasks that would copy files to this computer',
  download: 'Downloads that vm_internet does not allow',
  server: 'Tasks that would contact a real server of the inventory from this computer',
  no_node: 'Tasks for a host without a node (to run them, give that host a node)',
  skip: 'Tasks that match vm_ansible.skip',
  play: 'Plays for this computer, which run only if local_tasks lists them or --limit names their host',
};

const maxNamedHosts = 3;

/** Returns no lines if there is nothing to report. */
export function describeRehearsal(report: PlaybookReport, policy: AnsiblePolicy | undefined): readonly string[] {
  const { notRehearsed, localTaskCount: count, overrides } = report;
  const lines: string[] = [];
  if (report.warnings.includes(unreadableLine)) lines.push(`paddock: ${unreadableLine}`);
  if (overrides.length > 0) lines.push(`paddock: vm_ansible.overrides replaced ${overrides.join(', ')}`);
  if (count > 0) {
    const advice = choosesLocalTasks(policy) ? '' : '. To skip such tasks, set vm_ansible.local_tasks to false';
    lines.push(`paddock: ${count} ${count === 1 ? 'task' : 'tasks'} ran on this computer${advice}`);
  }
  if (notRehearsed.length > 0) lines.push('paddock: not rehearsed:');
  for (const [reason, heading] of Object.entries(headings)) {
    const tasks = notRehearsed.filter((task) => task.reason === reason);
    if (tasks.length > 0) lines.push(`  ${heading}:`, ...new Set(tasks.map(describeTask)));
  }
  if (policy !== undefined) lines.push(...allowTasks(notRehearsed, policy), ...allowDownloads(notRehearsed, policy));
  return lines.map(oneLine);
}

function describeTask({ task, role, file, line, reason, detail, hosts }: SkippedTask): string {
  const place = file === null ? '' : `${file}${line === null ? '' : `:${line}`}: `;
  const name = role === null || task.startsWith(`${role} : `) ? task : `${role} : ${task}`;
  const remark = reason === 'play' ? hosts.join(', ') : detail;
  return `    ${place}${name}${remark === null || remark === task ? '' : ` (${remark})`}`;
}

function allowTasks(skipped: readonly SkippedTask[], policy: AnsiblePolicy): readonly string[] {
  const { localTasks = [], skip, overridesAsWritten } = policy;
  const added = skipped.flatMap(({ reason, allow }) => (reason === 'download' ? [] : (allow ?? [])));
  if (added.length === 0 || localTasks === true) return [];
  return [
    'To allow these tasks, set this in all.vars. Listed tasks run unconfined on this computer, so keep only those that are safe:',
    '    vm_ansible:',
    ...yamlList('      ', 'local_tasks', [...localTasks, ...added]),
    ...(skip === undefined ? [] : yamlList('      ', 'skip', skip)),
    ...(overridesAsWritten === undefined ? [] : [`      overrides: ${yamlText(overridesAsWritten)}`]),
  ];
}

/** Gives one list for each distinct `vm_internet`. A download for a host without a node concerns every list. */
function allowDownloads(skipped: readonly SkippedTask[], { internet }: AnsiblePolicy): readonly string[] {
  const lists = new Map<string, { readonly entries: readonly string[]; readonly members: string[] }>();
  for (const [host, access] of internet) {
    if (access === true) continue;
    const entries = access === false ? [] : access;
    const list = lists.get(entries.join()) ?? { entries, members: [] };
    list.members.push(host);
    lists.set(entries.join(), list);
  }
  const downloads = skipped.filter(({ reason }) => reason === 'download');
  const lines: string[] = [];
  for (const { entries, members } of lists.values()) {
    const own = downloads.filter(({ hosts }) => hosts.some((host) => members.includes(host) || !internet.has(host)));
    const added = own.flatMap(({ allow }) => allow ?? []);
    if (added.length === 0) continue;
    const scope = members.length === internet.size ? '' : ` for ${listFirst(members, maxNamedHosts)}`;
    lines.push(
      `To allow these downloads, set this${scope} and run paddock up. The nodes can then reach the same hosts, so leave out your real servers:`,
      ...yamlList('    ', 'vm_internet', [...entries, ...added]),
    );
  }
  return lines;
}

function yamlList(indent: string, key: string, items: readonly string[]): readonly string[] {
  return [`${indent}${key}:`, ...[...new Set(items)].map((item) => `${indent}  - ${yamlText(item)}`)];
}

/** The escapes of JSON and of `oneLine` are also those of YAML. */
function yamlText(text: string): string {
  // A terminal's line break would fold other white space into one space.
  const quoted = JSON.stringify(text).replaceAll(/[^\S ]|(?<= ) /gu, escapeCharacter);
  // Ansible also reads the manifest, and would evaluate Jinja.
  return /\{[{%#]/u.test(text) ? `!unsafe ${quoted}` : quoted;
}
