// Reads scripts and Ansible's files, and follows their references to other files of the project.
import { posix } from 'node:path';
import { type Document, isMap, isPair, isScalar, isSeq, parseDocument, visit } from 'yaml';
import { isBelow } from '../core/base/paths.ts';
import { type Location, type ProjectFiles, resolvePath } from './files.ts';
import { readAnsibleConfig } from './inventory/config.ts';

export interface Line {
  readonly text: string;
  readonly at: Location;
  /** The provisioner that uses the line, or `person` for a file that serves only the user's own Ansible runs. */
  readonly user: 'shell' | 'ansible' | 'ansible_local' | 'person';
}

/** Where Ansible looks for the files and roles that a YAML file names. */
interface Scope {
  readonly playbookDirectory: string;
  readonly rolePaths: readonly string[];
  readonly role: string | null;
}

/** For each machine. A lookup is an attempt to read a path, which need not exist. */
const limits = { lookups: 50_000, characters: 4 << 20, depth: 64 } as const;

/** Templates and copied files are data. They have their own limit of characters, so that they crowd out no tasks. */
type Content = 'code' | 'data';

const artwork = /\.(?:svg|eps|pdf|css|map|min\.js)$/iu;
const scriptWord = /(?<![\w.~$/{}-])[\w.~$/{}-]{1,200}/gu;
const includeKey = /^(?:include|(?:include|import)_(?:playbook|tasks|vars)|vars_files|with_first_found)$/u;
const sourceKey = /^(?:src|script|template|copy)$/u;
const roleTests = /^(?:molecule|tests?|\..*)$/u;
const iniComment = /^[ \t]*;.*$/gmu;
const loopKey = /^(?:loop|with_\w+)$/u;

export class SourceReader {
  /** Applies to the lines that are read next. */
  user: Line['user'] = 'shell';
  /** The first file that a limit has kept out. */
  readonly firstOmitted: Record<Content, string | null> = { code: null, data: null };
  /** The roles that were not found, each with a file that uses it. */
  readonly missingRoles = new Map<string, string>();
  readonly toHostPath: (guestPath: string) => string | null;
  readonly #project: ProjectFiles;
  readonly #lines: Line[] = [];
  /** The variable that each line of a role's defaults belongs to. */
  readonly #defaults = new Map<Line, string>();
  readonly #seen = new Set<string>();
  readonly #used = { lookups: 0, code: 0, data: 0, depth: 0 };
  readonly #readsPlay: (hosts: string) => boolean;

  /** `readsPlay` selects plays by their host pattern. */
  constructor(
    project: ProjectFiles,
    toHostPath: (guestPath: string) => string | null,
    readsPlay: (hosts: string) => boolean = () => true,
  ) {
    this.#project = project;
    this.#readsPlay = readsPlay;
    this.toHostPath = toHostPath;
  }

  /** Leaves out the defaults of roles that the lab overrides, in a line that `canOverride` accepts. */
  lines(canOverride = (line: Line): boolean => line.user !== 'person'): readonly Line[] {
    const assigned = new Set<string>();
    for (const line of this.#lines.filter((each) => !this.#defaults.has(each) && canOverride(each)))
      for (const [, name = ''] of line.text.matchAll(/\b(\w+)["']?(?::|=(?!=))/gu)) assigned.add(name);
    return this.#lines.filter((line) => !assigned.has(this.#defaults.get(line) ?? ''));
  }

  readInline(text: string, at: Location): void {
    for (const line of text.split('\n')) this.#addCommand(line, at);
  }

  readScript(path: string): void {
    this.#open(path, (text) => {
      for (const [index, line] of text.split('\n').entries()) this.#addCommand(line, { file: path, line: index + 1 });
    });
  }

  readText(path: string): void {
    if (!artwork.test(path)) this.#open(path, (text) => this.#addFile(path, text), { content: 'data' });
  }

  /** Returns the paths that an `ansible.cfg` names. */
  readConfig(path: string): { readonly inventories: readonly string[]; readonly rolePaths: readonly string[] } {
    this.#open(path, (text) => this.#addFile(path, text.replace(iniComment, '')));
    return readAnsibleConfig(this.#project, path, (directory, name) => this.#locate(directory, name));
  }

  /** A file or a directory, with the variable files beside it. */
  readInventory(path: string): void {
    if (this.#project.inspect(path) === null) return;
    for (const each of [path, ...variableDirectories(posix.dirname(path))])
      this.#openTree(each, (file, text) => this.#addFile(file, text.replace(iniComment, '')));
  }

  readPlaybook(path: string, rolePaths: readonly string[]): void {
    const playbookDirectory = posix.dirname(path);
    this.#open(path, (text) => {
      this.#addYaml(path, text, { playbookDirectory, rolePaths, role: null });
      for (const each of variableDirectories(playbookDirectory))
        this.#openTree(each, (file, content) => this.#addFile(file, content));
    });
  }

  /** The lines of a called script take the place of the call. */
  #addCommand(text: string, at: Location): void {
    const code = this.#addLine(text, at)?.text ?? '';
    const root = this.#project.root;
    for (const { 0: word, index } of code.matchAll(scriptWord)) {
      const before = code.slice(Math.max(0, index - 500), index);
      const isForAnsible = before.includes('ansible-playbook');
      const isInventory = isForAnsible && /(?:-i|--inventory(?:-file)?)[ =]+['"]?$/u.test(before);
      const isPlaybook = isForAnsible && !isInventory && /\.ya?ml$/u.test(word);
      const isScript = /\.(?:sh|bash)$/u.test(word);
      const isNamed = isInventory || isPlaybook || isScript;
      if (!isNamed && !word.includes('/')) continue;
      // The working directory is unknown, and a variable usually stands for the directory of the caller.
      const relative = word.replace(/^\$\{?\w+\}?\//u, '');
      const guesses = isNamed && !/^[/~]/u.test(relative) ? [posix.dirname(at.file), root] : [];
      const mapped = this.toHostPath(word);
      for (const path of mapped === null ? guesses.map((each) => posix.join(each, relative)) : [mapped]) {
        const file = this.#project.inspect(path);
        if (isInventory) this.readInventory(path);
        else if (isPlaybook) this.readPlaybook(path, []);
        else if (isScript || (file?.kind === 'file' && file.text.startsWith('#!'))) this.readScript(path);
      }
    }
  }

  #addYaml(path: string, source: string, scope: Scope): void {
    const document = parseDocument(source, { version: '1.1', logLevel: 'silent', uniqueKeys: false });
    const text = removePlays(document, source, this.#readsPlay);
    // The name of a task is prose.
    const lines = this.#addFile(path, text.replace(/^([ \t]*- name:) +[^\s{]+ +[^\s{].*$/gmu, '$1'));
    if (scope.role !== null && isBelow(path, `${scope.role}/defaults`)) {
      let variable = '';
      for (const line of lines) {
        variable = /^(\w+):/u.exec(line.text)?.[1] ?? variable;
        this.#defaults.set(line, variable);
      }
    }
    for (const { keys, value } of scalarsOf(document)) {
      const [key = '', parent = ''] = keys;
      const isArgument = (module: RegExp, argument: RegExp): boolean =>
        module.test(key) || (module.test(parent) && argument.test(key));
      if (namesRole(keys, path)) this.#readRole(value.replace(/^name=(\S+).*/su, '$1'), path, scope);
      else if (key === 'import_playbook')
        for (const each of this.#find(value, path, scope)) this.readPlaybook(each, scope.rolePaths);
      else if (isArgument(includeKey, /^(?:file|files|dir)$/u))
        for (const each of this.#find(value, path, scope))
          this.#openTree(each, (file, content) => {
            this.#addYaml(file, content, scope);
          });
      else if (isArgument(/^script$/u, /^cmd$/u))
        for (const each of this.#find(value, path, scope)) this.readScript(each);
      else if (sourceKey.test(key) || (loopKey.test(key) && /^[\w./-]+\.\w+$/u.test(value)))
        for (const each of this.#find(value, path, scope)) this.readText(each);
    }
  }

  #readRole(name: string, from: string, scope: Scope): void {
    const { playbookDirectory, rolePaths, role: caller } = scope;
    const parents = [
      posix.join(playbookDirectory, 'roles'),
      ...rolePaths,
      posix.dirname(caller ?? ''),
      playbookDirectory,
    ];
    const inCollection = name.replace(/^(\w+)\.(\w+)\.(?=\w+$)/u, 'collections/ansible_collections/$1/$2/roles/');
    const vendored =
      inCollection === name
        ? []
        : [playbookDirectory, this.#project.root].map((base) => posix.join(base, inCollection));
    const role = parents
      .filter((parent) => posix.isAbsolute(parent))
      .flatMap((parent) => this.#locate(parent, name.replace(/^\{\{\s*playbook_dir\s*\}\}/u, playbookDirectory)))
      .concat(vendored)
      .find((path) => this.#project.inspect(path)?.kind === 'directory');
    if (role === undefined) {
      this.missingRoles.set(name, from);
      return;
    }
    for (const part of ['meta', 'defaults', 'vars', 'tasks', 'handlers'])
      this.#openTree(posix.join(role, part), (file, text) => {
        if (/(?:\.ya?ml|\.json|\/main)$/u.test(file) && !file.includes('/meta/argument_specs.'))
          this.#addYaml(file, text, { ...scope, role });
      });
  }

  /** The paths that a reference can stand for. A variable in the file's name matches any text. */
  #find(reference: string, from: string, { playbookDirectory, role }: Scope): readonly string[] {
    const words = reference
      .replace(/\{\{\s*playbook_dir\s*\}\}/gu, () => playbookDirectory)
      .replace(/\{\{\s*role_path\s*\}\}/gu, () => role ?? playbookDirectory)
      .replace(/\{\{[^}]*\}\}/gu, '*');
    const name =
      /(?:^|\s)(?:src|file)=["']?([^\s"']+)/u.exec(words)?.[1] ?? words.trim().split(/\s+(?=\w+=|-)/u)[0] ?? '';
    const bases = [...(role === null ? [] : [role]), posix.dirname(from), playbookDirectory];
    const directories = bases.flatMap((base) =>
      ['', 'templates', 'files', 'vars'].map((each) => posix.join(base, each)),
    );
    const names = new Set([name, name.split(/\s/u)[0] ?? '']);
    const paths = [...names].flatMap((each) => directories.flatMap((directory) => this.#locate(directory, each)));
    return [...new Set(paths)].flatMap((path) => {
      const [directory, parts] = [posix.dirname(path), posix.basename(path).split('*')];
      if (parts.length === 1) return name === '' ? [] : path;
      // Beside the playbook, a name such as `*.yml` would match unrelated playbooks.
      if (parts[0] === '' && directory === playbookDirectory) return [];
      const matches = (each: string): boolean => each.startsWith(parts[0] ?? '') && each.endsWith(parts.at(-1) ?? '');
      const entries = this.#project.list(directory).filter((each) => directory !== role || !roleTests.test(each));
      return entries.flatMap((each) => (matches(each) ? posix.join(directory, each) : []));
    });
  }

  /** An absolute path outside the project is one of the guest, unless Ansible runs on the host. */
  #locate(directory: string, path: string): readonly string[] {
    if (!/^[/~]/u.test(path)) return [posix.join(directory, path)];
    const isOnHost = this.user === 'ansible' || this.user === 'person';
    if (isOnHost || isBelow(path, this.#project.root)) return [resolvePath(this.#project, this.#project.root, path)];
    const mapped = this.toHostPath(path);
    return mapped === null ? [] : [mapped];
  }

  #addFile(file: string, text: string): readonly Line[] {
    const code = file.endsWith('.j2') ? text.replace(/\{#[^]{0,2000}?#\}/gu, blankLines) : text;
    return code.split('\n').flatMap((line, index) => this.#addLine(line, { file, line: index + 1 }) ?? []);
  }

  #addLine(text: string, at: Location): Line | null {
    const code = text.replace(/^\s*#.*|\s#\s[^'"]*$/su, '');
    if (code.trim() === '') return null;
    const line = { text: code, at, user: this.user };
    this.#lines.push(line);
    return line;
  }

  #openTree(path: string, read: (file: string, text: string) => void): void {
    this.#open(
      path,
      (text) => {
        read(path, text);
      },
      {
        onDirectory: () => {
          for (const name of this.#project.list(path))
            if (!/^\.|~$|\.(?:md|bak|orig|retry)$/u.test(name)) this.#openTree(posix.join(path, name), read);
        },
      },
    );
  }

  /** Visits a path once for each provisioner type. What a provisioner uses is not read again for the user's own runs. */
  #open(
    path: string,
    onFile: (text: string) => void,
    { onDirectory, content = 'code' }: { readonly onDirectory?: () => void; readonly content?: Content } = {},
  ): void {
    const used = this.#used;
    if (this.#seen.has(`${this.user} ${path}`)) return;
    this.#seen.add(`${this.user} ${path}`).add(`person ${path}`);
    used.lookups += 1;
    const file = used.lookups > limits.lookups ? undefined : this.#project.inspect(path);
    if (file === null || (file?.kind === 'file' && file.text.includes('\0'))) return;
    const length = file?.kind === 'file' ? file.text.length : 0;
    const isTooLarge = file?.kind === 'file' && file.isOmitted === true && /\.ya?ml$/u.test(path);
    if (file === undefined || isTooLarge || used[content] + length > limits.characters || used.depth >= limits.depth) {
      this.firstOmitted[content] ??= path;
      return;
    }
    used.depth += 1;
    if (file.kind === 'file') {
      used[content] += length;
      onFile(file.text);
    } else if (onDirectory !== undefined) {
      // A link can lead back to a directory that is being read.
      const key = `${this.user} directory ${file.realPath}`;
      const isNew = !this.#seen.has(key);
      this.#seen.add(key);
      if (isNew) onDirectory();
    }
    used.depth -= 1;
  }
}

/** Removes the other plays from the document, and returns its text with spaces in their place. */
function removePlays({ contents }: Document.Parsed, source: string, isKept: (hosts: string) => boolean): string {
  if (!isSeq(contents)) return source;
  let text = source;
  contents.items = contents.items.filter((play) => {
    const hosts: unknown = isMap(play) ? play.get('hosts', true) : undefined;
    const terms = isSeq(hosts) ? hosts.items : [hosts];
    if (!terms.every(isScalar) || isKept(terms.map((term) => term.source).join(','))) return true;
    const [start, end] = play.range;
    const body = source.slice(start, end);
    // A later play can use a part of this play through an alias.
    if ([...body.matchAll(/\s&([\w-]+)/gu)].some(([, anchor = '']) => source.includes(`*${anchor}`, end))) return true;
    text = text.slice(0, start) + body.replaceAll(/[^\n]+/gu, (line) => ' '.repeat(line.length)) + text.slice(end);
    return false;
  });
  return text;
}

/** The text values of a YAML file. `keys` lead from the value outward, and lack the names of Ansible's collections. */
function scalarsOf(document: Document): readonly { readonly keys: readonly string[]; readonly value: string }[] {
  const scalars: { keys: readonly string[]; value: string }[] = [];
  visit(document, {
    Scalar(position, { value }, path) {
      if (position === 'key' || typeof value !== 'string' || value.length > 1000) return;
      const keys = path.flatMap((node) => (isPair(node) && isScalar(node.key) ? String(node.key.value) : []));
      scalars.push({ keys: keys.reverse().map((key) => key.replace(/^ansible\.\w+\./u, '')), value });
    },
  });
  return scalars;
}

/** Variables and the arguments of modules can also be called `roles`. */
function namesRole(keys: readonly string[], path: string): boolean {
  const [key = '', ...outer] = /^(?:role|name)$/u.test(keys[0] ?? '') ? keys.slice(1) : keys;
  if (/^(?:include|import)_role$/u.test(key)) return true;
  return (
    outer.length === 0 &&
    (key === 'dependencies' ? path.includes('/meta/') : key === 'roles' && !/\/(?:vars|defaults)\//u.test(path))
  );
}

function variableDirectories(directory: string): readonly string[] {
  return ['group_vars', 'host_vars'].map((name) => posix.join(directory, name));
}

/** Keeps the line numbers of the text that follows. */
function blankLines(text: string): string {
  return text.replace(/[^\n]/gu, '');
}
