// Makes the steps of a loop equal, by moving the values that differ between machines into variables.
import { posix } from 'node:path';
import { shellQuote } from '../../core/base/text.ts';
import { type Project, resolveHostPath } from './project.ts';
import { listOf, textOf } from './recording.ts';
import { type Replacement, withVariables } from './shell-text.ts';
import { environmentOf, type Step } from './steps.ts';

export interface Node {
  readonly name: string;
  readonly address: string;
}

/** `vm_env` by machine name. */
type Variables = ReadonlyMap<string, Readonly<Record<string, string>>>;

interface Lab {
  /** By machine name. */
  readonly nodes: ReadonlyMap<string, Node>;
  /** Matches what may differ in shell text: a node name, an address or a number. */
  readonly value: RegExp;
  /** The words of each step's script and options. */
  readonly words: ReadonlyMap<Step, ReadonlySet<string>>;
}

/** Programs read these without a script naming them, so they must not reach the other steps. */
const ambientVariable = /^(?:PATH|HOME|USER|SHELL|HOSTNAME|LANG|TZ|TMPDIR|(?:LC|LD|PADDOCK)_\w+|\w+_PROXY)$/iu;

/** `sequence` has one step for each provisioner and machine. */
export function extractNodeValues(
  sequence: readonly Step[],
  nodes: ReadonlyMap<string, Node>,
  project: Project,
): { readonly steps: readonly Step[]; readonly variables: Variables } {
  const names = [...nodes.values()].map(({ name }) => name).sort((a, b) => b.length - a.length);
  const value = new RegExp(`(?<![\\w-])(?:${names.join('|')})(?![\\w-])|\\d+(?:\\.\\d+){3}|\\d+`, 'gu');
  const lab = { nodes, value, words: new Map(sequence.map((step) => [step, wordsOf(step, project)])) };
  const replaced = new Map<Step, Step>();
  let variables: Variables = new Map();
  for (const family of findFamilies(sequence, value)) {
    const attempt = new Map(variables);
    const fields = unify(family, lab, attempt);
    if (fields === null) continue;
    variables = attempt;
    const label = commonLabel(family);
    for (const step of family) replaced.set(step, { ...step, label, fields });
  }
  return { steps: sequence.map((step) => replaced.get(step) ?? step), variables };
}

function wordsOf({ fields }: Step, project: Project): ReadonlySet<string> {
  const path = textOf(fields['script']);
  const absolute = path.startsWith('~') ? path : posix.resolve(project.manifest, '..', path);
  const file = path === '' ? null : resolveHostPath(project, absolute).file;
  const texts = [file?.kind === 'file' ? file.text : '', textOf(fields['run']), textOf(fields['args'])];
  return new Set(texts.join(' ').match(/\w+/gu));
}

/** The steps that one line of the Vagrantfile gives to several machines, and that differ only in values. */
function findFamilies(sequence: readonly Step[], value: RegExp): readonly (readonly Step[])[] {
  const counts = new Map<string, number>();
  const families = new Map<string, Step[]>();
  for (const step of sequence) {
    const { fields, machines, at, scope } = step;
    if (scope !== 'ordered' || machines.length !== 1 || !('run' in fields || 'script' in fields)) continue;
    const [run, args] = (['run', 'args'] as const).map((field) => shellText(step, field).replace(value, '\0'));
    const shape = JSON.stringify([at, { ...fields, run, args, env: Object.keys(environmentOf(step)) }]);
    const count = (counts.get(`${shape}${machines.join()}`) ?? 0) + 1;
    counts.set(`${shape}${machines.join()}`, count);
    families.set(`${shape}${count}`, [...(families.get(`${shape}${count}`) ?? []), step]);
  }
  // Two variants for many machines are two roles, and read better as two steps.
  return [...families.values()].filter((family) => {
    const variants = new Set(family.map(({ fields }) => JSON.stringify(fields))).size;
    return family.length > 1 && (variants !== 2 || family.length === 2);
  });
}

function shellText({ fields }: Step, field: 'run' | 'args'): string {
  const given = fields[field];
  // A variable reads better in double quotes.
  const quote = (word: string): string => shellQuote([word]).replace(/^'([^'"\\$`]*)'$/u, '"$1"');
  return typeof given === 'string' ? given : listOf(given).map(textOf).map(quote).join(' ');
}

type Attempt = Map<string, Readonly<Record<string, string>>>;

/** Returns the fields that serve the whole family, and adds its variables. Null if a value cannot be a variable. */
function unify(family: readonly Step[], lab: Lab, variables: Attempt): Step['fields'] | null {
  const [first] = family;
  if (first === undefined) return null;
  const env: [string, unknown][] = [];
  for (const [name, value] of Object.entries(environmentOf(first))) {
    const values = family.map((step) => environmentOf(step)[name]);
    const texts = values.filter((each): each is string => typeof each === 'string' && !/[{$]/u.test(each));
    if (new Set(values.map(textOf)).size === 1) env.push([name, value]);
    else if (texts.length < values.length || !assign({ family, name, values: texts }, lab, variables)) return null;
  }
  const fields: Record<string, unknown> = { ...first.fields, env: Object.fromEntries(env) };
  for (const field of ['run', 'args'] as const) {
    const texts = family.map((step) => shellText(step, field));
    if (new Set(texts).size === 1) continue;
    fields[field] = unifyText(family, texts, lab, variables);
    if (fields[field] === null) return null;
  }
  return fields;
}

function unifyText(family: readonly Step[], texts: readonly string[], lab: Lab, variables: Attempt): string | null {
  const [text = ''] = texts;
  const found = texts.map((each) => each.match(lab.value) ?? []);
  const replacements: Replacement[] = [];
  for (const [position, { 0: value, index: start }] of [...text.matchAll(lab.value)].entries()) {
    const values = found.map((each) => each[position] ?? '');
    if (new Set(values).size === 1) continue;
    const end = start + value.length;
    // The shell reads names, file descriptors, braces and tildes before it expands variables.
    const isSyntax = /^(?:\w*(?:\+?=|\[| ?\()|[<>]|[^\s{]*\})/u.test(text.slice(end));
    const variable = chooseVariable(family, values, lab, variables);
    if (isSyntax || /~[\w-]*$/u.test(text.slice(0, start)) || variable === null) return null;
    replacements.push({ start, end, variable, isRequired: !variable.startsWith('PADDOCK_') });
  }
  return withVariables(text, replacements);
}

function chooseVariable(
  family: readonly Step[],
  values: readonly string[],
  lab: Lab,
  variables: Attempt,
): string | null {
  const machines = family.map((step) => step.machines.join());
  const holds = (valueOf: (machine: string) => string | undefined): boolean =>
    machines.every((machine, index) => valueOf(machine) === values[index]);
  if (holds((machine) => lab.nodes.get(machine)?.name)) return 'PADDOCK_NODE';
  if (holds((machine) => lab.nodes.get(machine)?.address)) return 'PADDOCK_ADDRESS';
  const kind = /^\d+$/u.test(values.join('')) ? 'NUMBER' : /^[\d.]+$/u.test(values.join('')) ? 'ADDRESS' : 'NAME';
  const names = Array.from({ length: 9 }, (_, index) => (index === 0 ? `VM_${kind}` : `VM_${kind}_${index + 1}`));
  const isUnused = (name: string): boolean =>
    [...lab.words].every(([step, words]) => !words.has(name) && !(name in environmentOf(step)));
  return names.find((name) => isUnused(name) && assign({ family, name, values }, lab, variables)) ?? null;
}

interface Assignment {
  readonly family: readonly Step[];
  readonly name: string;
  /** One for each step of the family. */
  readonly values: readonly string[];
}

/** `vm_env` reaches all steps of a node. False if one of them would notice, or if the name has another value there. */
function assign({ family, name, values }: Assignment, lab: Lab, variables: Attempt): boolean {
  const machines = family.map((step) => step.machines.join());
  const isNoticed = [...lab.words].some(
    ([step, words]) =>
      words.has(name) && !(name in environmentOf(step)) && step.machines.some((each) => machines.includes(each)),
  );
  const isTaken = machines.some(
    (machine, index) => (variables.get(machine)?.[name] ?? values[index]) !== values[index],
  );
  if (isNoticed || isTaken || ambientVariable.test(name)) return false;
  for (const [index, machine] of machines.entries())
    variables.set(machine, { ...variables.get(machine), [name]: values[index] ?? '' });
  return true;
}

function commonLabel(family: readonly Step[]): string {
  const [first = [], ...others] = family.map(({ label }) => label.split(/[\s-]+/u));
  return first.filter((word) => others.every((words) => words.includes(word))).join(' ') || 'shell';
}
