// Finds the plays and tasks of a playbook that concern this computer, and the users that they log in as.
import { localNames } from '../../core/manifest/this-computer.ts';
import type { YamlNode } from '../../core/manifest/yaml-tree.ts';
import type { Location, ProjectFiles } from '../files.ts';
import type { Reporter } from '../findings.ts';
import type { Line } from '../source-reader.ts';
import type { AnsibleTask } from './tasks.ts';
import { YamlSource } from './yaml.ts';

const taskLists = ['pre_tasks', 'roles', 'tasks', 'post_tasks', 'handlers', 'block', 'rescue', 'always'];
/** These change only Ansible's own state, wherever they run. */
const inertModule = /^(?:add_host|assert|debug|fail|group_by|include_vars|meta|pause|set_fact)$/u;
const commandLookup =
  /\b(?:lookup|query|q)\(\s*\\?['"](?:ansible\.builtin\.)?(?:pipe|lines)\\?['"]|^\s*with_(?:pipe|lines):/u;
const runsLocally = 'runs on this computer, with your files, network and logins. Read it before you run the playbook';

export interface PlayFacts {
  readonly tasks: AnsibleTask[];
  /** Each `remote_user`, or null for a template. */
  readonly remoteUsers: (string | null)[];
  readonly packageTasks: { readonly module: string; readonly at: Location; readonly isConditional: boolean }[];
}

/** `lines` are those of the playbook and the files that it uses. */
export function checkPlays(project: ProjectFiles, lines: readonly Line[], report: Reporter): PlayFacts {
  for (const { text, at } of lines)
    if (commandLookup.test(text)) report.behavior('local_task', 'a lookup of a command', at, runsLocally);
  const facts: PlayFacts = { tasks: [], remoteUsers: [], packageTasks: [] };
  for (const file of new Set(lines.map(({ at }) => at.file))) {
    const found = /\.ya?ml$|\/[^./]+$/u.test(file) ? project.inspect(file) : null;
    if (found?.kind !== 'file') continue;
    const yaml = new YamlSource(found.text, file);
    facts.tasks.push(...listTasks(yaml, yaml.root, { runsOn: 'nodes', isRole: false }));
    // A file such as RedHat.yml is included only on that system.
    checkList(
      { yaml, report, facts },
      yaml.root,
      /redhat|rhel|centos|fedora|debian|ubuntu/iu.test(file.replace(/.*\//u, '')),
    );
  }
  return facts;
}

interface Search {
  readonly yaml: YamlSource;
  readonly report: Reporter;
  readonly facts: PlayFacts;
}

function checkList(search: Search, list: YamlNode | null | undefined, hasCondition: boolean): void {
  const { yaml, report, facts } = search;
  for (const item of list?.kind === 'list' ? list.items : []) {
    const [entries, keywords] = [yaml.entries(item), yaml.variables(item)];
    const text = (name: string): string => (typeof keywords[name] === 'string' ? keywords[name] : '');
    const kind = entries.has('hosts') ? 'play' : 'task';
    const tell = (message: string): void => {
      report.behavior(
        'local_task',
        text('name') === '' ? kind : `${kind} "${text('name').trim()}"`,
        yaml.locate(item),
        message,
      );
    };
    const hosts = wordsOf(entries.get('hosts')?.value);
    if (hosts.some((host) => localNames.includes(host))) {
      tell('is meant for this computer, and is skipped there. To run it, add --limit all,localhost');
      if (hosts.length === 1) continue;
    }
    const variable = /\{\{\s*(\w+)\s*\}\}/u.exec(text('hosts'))?.[1];
    if (
      variable !== undefined &&
      !entries.has('vars_prompt') &&
      !yaml.entries(entries.get('vars')?.value).has(variable)
    )
      report.note(
        'provisioner',
        variable,
        yaml.locate(item),
        "selects the hosts of a play. If you pass it with -e, add it to the step's extra_vars",
      );
    const modules = [...entries.keys()].map((key) => key.replace(/^ansible\.\w+\./u, ''));
    const isInert = modules.some((name) => inertModule.test(name));
    const connection = yaml.variables(entries.get('vars')?.value)['ansible_connection'];
    if (isLocal(yaml, entries) && !isInert) tell(runsLocally);
    else if ([connection, text('connection')].includes('local') && !isInert)
      tell(
        'has connection: local, but Paddock runs it in the node. If it needs this computer, use delegate_to: localhost',
      );
    else if (modules.includes('fetch'))
      tell("writes a node's file on this computer. Check that it replaces no file of a real server");
    const user = text('remote_user') || (kind === 'play' ? text('user') : '');
    if (user !== '') facts.remoteUsers.push(user.includes('{') ? null : user);
    const isConditional = hasCondition || entries.has('when');
    for (const module of modules.filter((name) => /^(?:apt|dnf5?|yum)$/u.test(name)))
      facts.packageTasks.push({ module, at: yaml.locate(item), isConditional });
    for (const name of taskLists) checkList(search, entries.get(name)?.value, isConditional);
  }
}

function* listTasks(
  yaml: YamlSource,
  list: YamlNode | null | undefined,
  outer: Pick<AnsibleTask, 'runsOn' | 'isRole'>,
): Generator<AnsibleTask> {
  for (const node of list?.kind === 'list' ? list.items : []) {
    const entries = yaml.entries(node);
    const hosts = wordsOf(entries.get('hosts')?.value);
    const localCount = hosts.filter((host) => localNames.includes(host)).length;
    const applied = [...entries.values()].map(({ value }) => yaml.entries(yaml.entries(value).get('apply')?.value));
    let { runsOn } = outer;
    if (localCount > 0) runsOn = localCount === hosts.length ? 'host' : 'both';
    if ([entries, ...applied].some((keywords) => isLocal(yaml, keywords))) runsOn = 'host';
    yield { yaml, node, entries, at: yaml.locate(node), isRole: outer.isRole, runsOn };
    for (const name of taskLists)
      yield* listTasks(yaml, entries.get(name)?.value, { runsOn, isRole: name === 'roles' });
  }
}

function isLocal(yaml: YamlSource, entries: AnsibleTask['entries']): boolean {
  return (
    entries.has('local_action') ||
    (yaml.variables(entries.get('vars')?.value)['ansible_connection'] === 'local' && !entries.has('hosts')) ||
    wordsOf(entries.get('delegate_to')?.value).some((word) => /\blocalhost\b|127\.0\.0\.1/u.test(word))
  );
}

function wordsOf(node: YamlNode | undefined): readonly string[] {
  if (node?.kind === 'list') return node.items.flatMap(wordsOf);
  return node?.kind === 'scalar' ? node.text.trim().split(/\s*[,:]\s*/u) : [];
}
