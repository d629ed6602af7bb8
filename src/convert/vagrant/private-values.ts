// Keeps the values of `--env` and of Git-ignored files out of the steps and comments of the manifest.
import type { Reporter } from '../findings.ts';
import { isMapping } from '../values.ts';
import type { Machine, Provisioner } from './machine.ts';
import type { Project } from './project.ts';
import { type Recording, textOf } from './recording.ts';
import { placeholderFor } from './secrets.ts';

/** A shorter value, such as the 3 in WORKERS=3, would also match unrelated numbers and options in a script. */
const minLength = 4;
/** The start of a longer value identifies it. */
const maxPatternLength = 1000;

/** The option of each provisioner whose values can be secrets. */
const secretOptions = new Map([
  ['shell', 'env'],
  ['ansible', 'extra_vars'],
]);

const leftOut =
  'was left out, because it may hold a value from --env or a Git-ignored file. Add the step, and pass the value in env with from_env or from_file';

/**
 * Ruby can encode or cut a value, so a search for the value is not enough. A word is private too if no public file has it.
 * The names and addresses of the machines count as public, because the manifest cannot do without them.
 */
export class PrivateValues {
  readonly #project: Project;
  readonly #publicText: string;
  readonly #values: readonly RegExp[];
  /** The variables that the user must set, by value. */
  readonly #variables = new Map<string, string>();

  constructor(project: Project, recording: Recording, machines: readonly Machine[]) {
    const { env, ignoredFiles, vagrantfile, recordedHome } = project;
    this.#project = project;
    const publicFiles = [vagrantfile, ...recording.files.filter((file) => !ignoredFiles.includes(file))];
    const identities = machines.map(({ name, settings, networks }) => [
      name,
      settings.peek('vm.hostname'),
      networks.map(({ options }) => options.peek('ip')),
    ]);
    const paths = [vagrantfile, recordedHome];
    const publicText = textsOf([publicFiles.map((file) => this.#read(file)), identities, paths]).join('\n');
    this.#publicText = `${publicText} true false`.toLowerCase();

    const recorded = withoutBackslashes(textsOf([recording.machines, recording.effects]).join('\n'));
    this.#values = [...new Set([...Object.values(env), ...ignoredFiles.flatMap((file) => valuesIn(this.#read(file)))])]
      .map((value) => withoutBackslashes(value).slice(0, maxPatternLength))
      .filter((value) => value.length >= minLength && recorded.includes(value))
      .sort((a, b) => b.length - a.length)
      // The value `test` is not in the public word `latest`.
      .map((value) => patternFor(value, publicText.includes(value) ? '[\\p{L}\\p{N}]' : '[]'))
      .filter((pattern) => publicText.search(pattern) < 0);
  }

  /** Turns the private variables of each provisioner into secrets. Leaves out a provisioner with other private text. */
  protect(machine: Machine, report: Reporter): Machine {
    return { ...machine, provisioners: machine.provisioners.filter((each) => this.#protectProvisioner(each, report)) };
  }

  /** For text that the Vagrantfile has built. */
  mask(text: string): string {
    const { env, ignoredFiles } = this.#project;
    if (Object.keys(env).length === 0 && ignoredFiles.length === 0) return text;
    // A loop appends its counter to a public name.
    const isPublic = (word: string): boolean =>
      word.length < minLength || this.#publicText.includes(word.toLowerCase().replace(/\d{1,3}$/u, ''));
    return this.maskValues(text).replace(/\S+/gu, (part) =>
      part.split(/[^\p{L}\p{N}]/u).every(isPublic) ? part : '***',
    );
  }

  /** For text that has Paddock's own words too. */
  maskValues(text: string): string {
    return this.#values.reduce((masked, pattern) => masked.replace(pattern, '***'), text);
  }

  #isPrivate(data: unknown): boolean {
    return textsOf(data).some((text) => this.mask(text) !== text);
  }

  #protectProvisioner({ name, type, options }: Provisioner, report: Reporter): boolean {
    const option = secretOptions.get(type) ?? '';
    const given = options.peek(option);
    const variables = Object.entries(isMapping(given) ? given : {});
    // A secret is text, and Ansible would notice the change of another type.
    const canBeSecret = (value: unknown): boolean => type === 'shell' || typeof value === 'string';
    const fixed = [
      name,
      options.untranslated().map((each) => (each.name === option && isMapping(given) ? null : each.value)),
      variables.map(([key, value]) => (canBeSecret(value) ? key : [key, value])),
    ];
    if (this.#isPrivate(fixed)) {
      report.behavior('secret', `vm.provision ${type}`, options.at, leftOut);
      return false;
    }
    const at = options.locate(option);
    for (const [index, [key, value]] of variables.entries()) {
      const isPassedOn = typeof value === 'string' && value !== '' && this.#project.env[key] === value;
      if (!isPassedOn && !this.#isPrivate(value)) continue;
      const text = textOf(value);
      const source = isPassedOn ? key : this.#findSource(text);
      const origin = source ?? this.#variableFor(key, text);
      variables[index] = [key, placeholderFor(origin)];
      const remedy = origin.startsWith('/') ? 'The step reads it from its file' : `Set ${origin} for paddock up`;
      const level = source === undefined ? 'behavior' : 'note';
      report[level]('secret', `${type} ${option} ${key}`, at, `the value stays out of the manifest. ${remedy}`);
    }
    if (isMapping(given)) options.addOptions({ [option]: Object.fromEntries(variables) }, at);
    return true;
  }

  /** The variable or the file that holds exactly this value. */
  #findSource(value: string): string | undefined {
    const { env, ignoredFiles } = this.#project;
    return (
      Object.keys(env).find((name) => env[name] === value) ??
      ignoredFiles.find((file) => this.#read(file).trim() === value.trim())
    );
  }

  /** Different values get different variables. */
  #variableFor(key: string, value: string): string {
    const taken = new Set([...Object.keys(this.#project.env), ...this.#variables.values()]);
    const base = key.toUpperCase().replace(/\W|^(?=\d)/gu, '_');
    let name = this.#variables.get(value) ?? base;
    for (let count = 2; !this.#variables.has(value) && taken.has(name); count += 1) name = `${base}_${count}`;
    this.#variables.set(value, name);
    return name;
  }

  #read(path: string): string {
    const file = this.#project.inspect(path);
    return file?.kind === 'file' ? file.text : '';
  }
}

/** The keys and the scalar values. */
function textsOf(data: unknown): readonly string[] {
  if (Array.isArray(data)) return data.flatMap(textsOf);
  return isMapping(data) ? textsOf(Object.entries(data)) : [textOf(data)];
}

/** The words of a file in any format, and the right side of each assignment. */
function valuesIn(text: string): readonly string[] {
  const assigned = text.split('\n').map((line) => line.replace(/^[^:=]*[:=]>?/u, '').trim());
  return [...text.split(/[\s'"=:,]+/u), ...assigned.map((value) => value.replace(/^['"]|['"],?$/gu, ''))];
}

function withoutBackslashes(text: string): string {
  return text.replaceAll('\\', '');
}

/** Matches the value, also if it is escaped for a shell, unless a character of the class `neighbor` is beside it. */
function patternFor(value: string, neighbor: string): RegExp {
  const characters = Array.from(value, (character) => character.replace(/[$()*+.?[\]^{|}]/u, '\\$&'));
  return new RegExp(`(?<!${neighbor})${characters.join('\\\\*')}(?!${neighbor})`, 'gu');
}
