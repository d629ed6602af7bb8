// Keeps the values of `--env` and of Git-ignored files out of the manifest.
import { ipv4Octets } from '../../core/spec/units.ts';
import type { Findings, Reporter } from '../findings.ts';
import { isMapping } from '../values.ts';
import { type Machine, mergeMachine, type Provisioner } from './machine.ts';
import type { Project } from './project.ts';
import { type Call, type RecordedMachine, type Recording, textOf } from './recording.ts';
import { placeholderFor } from './secrets.ts';

/** A shorter value counts only as a whole word with a letter. The 3 in WORKERS=3 would match unrelated numbers. */
const minLength = 4;
/** The start of a longer value identifies it. */
const maxPatternLength = 1000;
const wordCharacter = '[\\p{L}\\p{N}]';

/** The option of each provisioner whose values can be secrets. */
const secretOptions = new Map([
  ['shell', 'env'],
  ['ansible', 'extra_vars'],
]);

/** A count, a size, a port or an IPv4 address. It shapes the lab, which cannot do without it. */
const quantity = /^(?:\d+(?:\.\d+)*(?: ?[KMGT]i?B?)?|true|false)$/iu;
/** The calls in which a number is a name, and no quantity. */
const namingCalls = /name$|alias|synced_folder/u;
/** Vagrant's own words for a choice. */
const keywords = 'true false default libvirt virtualbox virtiofs rsync nfs smb 9p dhcp tcp udp';

const settingLeftOut =
  'was left out, because it may hold a value from --env or a Git-ignored file. If the value is no secret, add the setting to the manifest';
const leftOut =
  'was left out, because it may hold a value from --env or a Git-ignored file. Add the step, and pass the value in env with from_env or from_file';

/**
 * Ruby can encode or cut a value, so a search for the value is not enough. A word is private too if no public file has it.
 * The addresses of the machines, and the names that `protect` has kept, count as public.
 */
export class PrivateValues {
  readonly #project: Project;
  #publicText: string;
  readonly #values: readonly RegExp[];
  /** Paddock's own words can equal these, so only the Vagrantfile's text is searched for them. */
  readonly #shortValues: readonly RegExp[];
  /** The variables that the user must set, by value. */
  readonly #variables = new Map<string, string>();

  constructor(project: Project, recording: Recording) {
    const { env, ignoredFiles, vagrantfile, recordedHome } = project;
    this.#project = project;
    const publicFiles = [vagrantfile, ...recording.files.filter((file) => !ignoredFiles.includes(file))];
    const networks = recording.machines.flatMap((machine) => mergeMachine(machine).networks);
    const addresses = networks.map(({ options }) => textOf(options.peek('ip'))).filter((ip) => ipv4Octets(ip) !== null);
    const paths = [vagrantfile, recordedHome];
    const publicText = textsOf([publicFiles.map((file) => this.#read(file)), addresses, paths, keywords]).join('\n');
    this.#publicText = publicText.toLowerCase();

    const recorded = withoutBackslashes(textsOf([recording.machines, recording.effects]).join('\n'));
    const values = [...new Set([...Object.values(env), ...ignoredFiles.flatMap((file) => valuesIn(this.#read(file)))])]
      .map((value) => withoutBackslashes(value).slice(0, maxPatternLength))
      .filter((value) => recorded.includes(value))
      .sort((a, b) => b.length - a.length);
    const isPrivate = (pattern: RegExp): boolean => publicText.search(pattern) < 0;
    this.#values = values
      .filter((value) => value.length >= minLength)
      // The value `test` is not in the public word `latest`.
      .map((value) => patternFor(value, publicText.includes(value) ? wordCharacter : '[]'))
      .filter(isPrivate);
    this.#shortValues = values
      .filter((value) => value.length < minLength && /\p{L}/u.test(value))
      // A counter may follow it.
      .map((value) => patternFor(value, '\\p{L}'))
      .filter(isPrivate);
  }

  /**
   * Merges each machine without its private name and settings. Turns the private variables of each provisioner into
   * secrets, and leaves out a provisioner with other private text.
   */
  protect(recorded: readonly RecordedMachine[], findings: Findings): readonly Machine[] {
    const machines = recorded.map((machine, index) => this.#protectSettings(machine, index, findings));
    const names = machines.map(({ name, settings }) => [name, settings.peek('vm.hostname')]);
    this.#publicText += `\n${textsOf(names).join('\n').toLowerCase()}`;
    return machines.map((machine) => ({
      ...machine,
      provisioners: machine.provisioners.filter((each) => this.#protectProvisioner(each, findings.about(machine))),
    }));
  }

  /** For text that the Vagrantfile has built. */
  mask(text: string): string {
    const { env, ignoredFiles } = this.#project;
    if (Object.keys(env).length === 0 && ignoredFiles.length === 0) return text;
    // A loop appends its counter to a public name.
    const isPublic = (word: string): boolean =>
      word.length < minLength || this.#publicText.includes(word.toLowerCase().replace(/\d{1,3}$/u, ''));
    const masked = this.#shortValues.reduce((rest, pattern) => rest.replace(pattern, '***'), this.maskValues(text));
    return masked.replace(/\S+/gu, (part) => (part.split(/[^\p{L}\p{N}]/u).every(isPublic) ? part : '***'));
  }

  /** For text that has Paddock's own words too. */
  maskValues(text: string): string {
    return this.#values.reduce((masked, pattern) => masked.replace(pattern, '***'), text);
  }

  #isPrivate(data: unknown): boolean {
    return textsOf(data).some((text) => this.mask(text) !== text);
  }

  #protectSettings(machine: RecordedMachine, index: number, findings: Findings): Machine {
    const name = this.#isPrivateSetting(machine.name, 'name') ? `unnamed-${index + 1}` : machine.name;
    const report = findings.about({ name, autostart: mergeMachine(machine).autostart });
    if (name !== machine.name) {
      const message = `the name may hold a value from --env or a Git-ignored file, so it became ${name}. Rename the host`;
      report.behavior('secret', 'vm.define', machine.at, message);
    }
    return mergeMachine({ ...machine, name, layers: machine.layers.map((calls) => this.#publicCalls(calls, report)) });
  }

  /** Leaves out each call with a private argument, and each private option of the other calls. */
  #publicCalls(calls: readonly Call[], report: Reporter): Call[] {
    return calls.flatMap((call) => {
      const { name, args, at, block } = call;
      // A box only selects an image of the catalog.
      if (name === 'vm.provision' || name === 'vm.box') return call;
      const isKept = (data: unknown, setting: string): boolean => {
        if (!this.#isPrivateSetting(data, name)) return true;
        report.behavior('secret', this.maskValues(setting), at, settingLeftOut);
        return false;
      };
      // A private mount option must not take `ro` with it.
      const publicOption = ([key, value]: [string, unknown]): [string, unknown][] => {
        const setting = `${name} ${this.mask(key)}`;
        if (!isKept(Array.isArray(value) ? key : [key, value], setting)) return [];
        return [[key, Array.isArray(value) ? value.filter((each) => isKept(each, setting)) : value]];
      };
      if (!args.every((each) => isMapping(each) || isKept(each, name))) return [];
      const kept = args.map((each) =>
        isMapping(each) ? Object.fromEntries(Object.entries(each).flatMap(publicOption)) : each,
      );
      return { ...call, args: kept, ...(block && { block: this.#publicCalls(block, report) }) };
    });
  }

  #isPrivateSetting(data: unknown, call: string): boolean {
    const { env, ignoredFiles } = this.#project;
    const texts = textsOf(data).filter((text) => namingCalls.test(call) || !quantity.test(text));
    // With only counts and sizes as inputs, a name that joins public words must not count as encoded.
    const hasText = ignoredFiles.length > 0 || Object.values(env).some((value) => !quantity.test(value));
    return hasText ? this.#isPrivate(texts) : texts.some((text) => this.maskValues(text) !== text);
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
