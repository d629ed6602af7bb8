// Tells the parts of a project that Ansible uses on this computer, where `vm_internet` has no effect.
import { posix } from 'node:path';
import type { Location } from '../files.ts';
import type { Line } from '../source-reader.ts';
import { argumentsOf, scalarsOf, type AnsibleTask } from './tasks.ts';

/** The lookups that contact no server. */
const offline = String.raw`(?:ansible\.builtin\.)?(?:dict|env|file|fileglob|first_found|flattened|indexed_items|ini|items|list|nested|password|sequence|subelements|template|together|vars)\b`;
const lookup = new RegExp(String.raw`\b(?:lookup|query|q)\((?![\s\\'"]*${offline})|\bwith_(?!${offline})[\w.]+:`, 'u');
const roleModules = ['include_role', 'import_role'];
const delegation = /\bdelegate_to:/u;
const computedVariable = /\bvars(?:\[|['"]\s*,)/u;

/** Leaves out the local tasks, and the files and roles that only they include. */
export function guestTasks(tasks: readonly AnsibleTask[]): readonly AnsibleTask[] {
  const includes = listIncludes(tasks);
  const included = new Set(includes.flatMap(({ files }) => files));
  const reached = new Set(tasks.map(({ at }) => at.file).filter((file) => !included.has(file)));
  for (const file of reached) {
    const own = includes.filter(({ task }) => task.at.file === file && task.runsOn !== 'host');
    for (const each of own.flatMap(({ files }) => files)) reached.add(each);
  }
  return tasks.filter(({ at, runsOn }) => runsOn !== 'host' && reached.has(at.file));
}

/** The lines of local tasks and lookups, and of the variables and files that they name. A doubtful line counts. */
export function locallyUsedLines(lines: readonly Line[], tasks: readonly AnsibleTask[]): ReadonlySet<Line> {
  const index = new LineIndex(lines);
  const includes = listIncludes(tasks);
  const local = new Set(tasks.filter(({ runsOn }) => runsOn !== 'nodes'));
  for (const task of local) {
    const files = includes.find((each) => each.task === task)?.files ?? [];
    if (files.length === 0) continue;
    for (const each of tasks) if (files.includes(each.at.file)) local.add(each);
  }
  const linesOf = ({ node, yaml }: AnsibleTask): readonly Line[] => [
    ...new Set(scalarsOf(node).flatMap((scalar) => index.blockAt(yaml.locate(scalar)))),
  ];
  // A loop can supply the arguments of a lookup.
  const loops = tasks
    .filter(({ entries }) => [...entries.keys()].some((key) => /^(?:loop$|with_)/u.test(key)))
    .map(linesOf)
    .filter((block) => block.some(({ text }) => lookup.test(text)));
  const direct = lines.filter(({ text }) => lookup.test(text) || delegation.test(text));
  const blocks = [...[...local].map(linesOf), ...loops, ...direct.map(({ at }) => index.blockAt(at))];
  for (const block of blocks) {
    const text = block.map((line) => line.text).join('\n');
    if (computedVariable.test(text)) return new Set(lines);
    const expressions = text.match(/(?:\{[{%]|\b(?:lookup|query|q)\()[^]*?(?:[}%]\}|$)/gu) ?? [];
    for (const name of expressions.join(' ').match(/\w+/gu) ?? []) blocks.push(...index.takeDefinitions(name));
    for (const name of text.match(/[\w.-]+/gu) ?? []) blocks.push(...index.takeFiles(name));
  }
  return new Set(blocks.flat());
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
      (file.startsWith(`${base}/`) &&
        !file.includes('/roles/', base.length) &&
        names.some((end) => file.endsWith(end)));
    return { task, files: known.filter((file) => file !== task.at.file && !playbooks.has(file) && isIncluded(file)) };
  });
}

/** Hands out each definition and each file once, so that a search through references ends. */
class LineIndex {
  readonly #lines: readonly Line[];
  readonly #positions = new Map<string, number>();
  readonly #definitions = new Map<string, Line[]>();
  readonly #files = new Map<string, Line[]>();

  constructor(lines: readonly Line[]) {
    this.#lines = lines;
    for (const [position, line] of lines.entries()) {
      const add = (map: Map<string, Line[]>, key: string): void => {
        if (!map.has(key)) map.set(key, []);
        map.get(key)?.push(line);
      };
      this.#positions.set(`${line.at.file}:${line.at.line}`, position);
      if (/\.(?!ya?ml$)\w+$|\/(?:files|templates)\//u.test(line.at.file))
        add(this.#files, posix.basename(line.at.file));
      for (const [, name = ''] of line.text.matchAll(/\b([a-z_]\w*)["']?(?::(?!\/)| ?=)/giu))
        add(this.#definitions, name);
    }
  }

  /** A line with the lines that are nested in it, or that continue its expression. */
  blockAt({ file, line }: Location): readonly Line[] {
    const start = this.#positions.get(`${file}:${line}`) ?? this.#lines.length;
    const first = this.#lines[start]?.text ?? '';
    const depthOf = (text: string): number => text.search(/[^\s-]/u);
    let isOpen = false;
    const block: Line[] = [];
    for (let next = this.#lines[start]; next?.at.file === file; next = this.#lines[start + block.length]) {
      if (block.length > 0 && !isOpen && depthOf(next.text) <= depthOf(first)) break;
      block.push(next);
      isOpen = /[(,~+]\s*$/u.test(next.text);
    }
    return block;
  }

  takeDefinitions(name: string): readonly (readonly Line[])[] {
    const found = this.#definitions.get(name) ?? [];
    this.#definitions.delete(name);
    return found.map(({ at }) => this.blockAt(at));
  }

  takeFiles(name: string): readonly (readonly Line[])[] {
    const found = this.#files.get(name);
    this.#files.delete(name);
    return found === undefined ? [] : [found];
  }
}
