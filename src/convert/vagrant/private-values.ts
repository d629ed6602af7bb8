// Keeps the values of `--env`, and of the files that Git does not track, out of the manifest.
import { readText } from '../files.ts';
import type { Findings, Reporter } from '../findings.ts';
import { isMapping } from '../values.ts';
import { type Machine, mergeMachine, type Provisioner } from './machine.ts';
import { type Masks, quantity, textsOf } from './masks.ts';
import type { Project } from './project.ts';
import { type Call, type RecordedMachine, textOf } from './recording.ts';
import { placeholderFor } from './secrets.ts';

/** The option of each provisioner whose values can be secrets. */
const secretOptions = new Map(Object.entries({ shell: 'env', ansible: 'extra_vars' }));
/** The calls in which a number is a name, and no quantity. */
const namingCalls = /name$|alias|synced_folder/u;

const reason = 'may hold a value from --env or from a file that Git does not track';
const settingLeftOut = `was left out, because it ${reason}. If the value is no secret, add the setting to the manifest`;
const stepLeftOut = `was left out, because it ${reason}. Add the step with from_env or from_file in its env. If the file has no secret, git add it and convert again`;

interface Context {
  readonly project: Project;
  readonly masks: Masks;
  readonly report: Reporter;
  /** The variables that the user must set, by value. All machines share them. */
  readonly variables: Map<string, string>;
}

/**
 * Merges each machine without its private name and settings. Turns the private variables of each provisioner into
 * secrets, and leaves out a provisioner with other private text.
 */
export function protectMachines(
  recorded: readonly RecordedMachine[],
  { project, masks }: { readonly project: Project; readonly masks: Masks },
  findings: Findings,
): readonly Machine[] {
  const variables = new Map<string, string>();
  return recorded.map((each, index) => {
    const name = isPrivate(each.name, masks) ? `unnamed-${index + 1}` : each.name;
    const report = findings.about({ name, autostart: mergeMachine(each).autostart });
    if (name !== each.name)
      report.behavior('secret', 'vm.define', each.at, `the name ${reason}, so it became ${name}. Rename the host`);
    const context = { project, masks, report, variables };
    const machine = mergeMachine({ ...each, name, layers: each.layers.map((calls) => publicCalls(calls, context)) });
    const stepContext = { ...context, report: findings.about(machine) };
    const provisioners: Provisioner[] = [];
    for (const step of machine.provisioners) {
      if (hasPrivateText(step, masks)) {
        stepContext.report.behavior('secret', `vm.provision ${step.type}`, step.options.at, stepLeftOut);
        continue;
      }
      replaceSecrets(step, stepContext);
      provisioners.push(step);
    }
    return { ...machine, provisioners };
  });
}

function isPrivate(data: unknown, masks: Masks): boolean {
  return textsOf(data).some((text) => masks.words(text) !== text);
}

/** Leaves out each call with a private argument, and each private option of the other calls. */
function publicCalls(calls: readonly Call[], context: Context): Call[] {
  const kept: Call[] = [];
  for (const call of calls) {
    const { name, args, block } = call;
    // A box only selects an image of the catalog.
    if (name === 'vm.provision' || name === 'vm.box') kept.push(call);
    else if (args.every((each) => isMapping(each) || checkSetting(each, name, call, context))) {
      const publicArgs = args.map((each) => (isMapping(each) ? publicOptions(each, call, context) : each));
      kept.push({ ...call, args: publicArgs, ...(block && { block: publicCalls(block, context) }) });
    }
  }
  return kept;
}

function publicOptions(options: object, call: Call, context: Context): object {
  const kept: [string, unknown][] = [];
  for (const [key, value] of Object.entries(options)) {
    const isKept = (data: unknown): boolean =>
      checkSetting(data, `${call.name} ${context.masks.words(key)}`, call, context);
    // A list loses only its private items, because a private mount option must not take `ro` with it.
    if (Array.isArray(value)) {
      if (isKept(key)) kept.push([key, value.filter(isKept)]);
    } else if (isKept([key, value])) kept.push([key, value]);
  }
  return Object.fromEntries(kept);
}

/** Returns true for public data, and reports private data. A quantity is public unless it is a name. */
function checkSetting(data: unknown, setting: string, { name, at }: Call, { masks, report }: Context): boolean {
  const texts = textsOf(data).filter((text) => namingCalls.test(name) || !quantity.test(text));
  if (!isPrivate(texts, masks)) return true;
  report.behavior('secret', masks.values(setting), at, settingLeftOut);
  return false;
}

/** Whether a provisioner has private text in a place where no secret can stand for it. */
function hasPrivateText({ name, type, options }: Provisioner, masks: Masks): boolean {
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
  return isPrivate(fixed, masks);
}

/** Puts a placeholder in each variable of a provisioner that is private, or that passes on a value of `--env`. */
function replaceSecrets({ type, options }: Provisioner, context: Context): void {
  const { project, masks, report } = context;
  const option = secretOptions.get(type) ?? '';
  const given = options.peek(option);
  if (!isMapping(given)) return;
  const at = options.locate(option);
  const variables = new Map(Object.entries(given));
  for (const [key, value] of variables) {
    const isPassedOn = typeof value === 'string' && value !== '' && project.env[key] === value;
    if (!isPassedOn && !isPrivate(value, masks)) continue;
    const source = isPassedOn ? key : findSource(textOf(value), project);
    const origin = source ?? variableFor(key, textOf(value), context);
    variables.set(key, placeholderFor(origin));
    const remedy = origin.startsWith('/') ? 'The step reads it from its file' : `Set ${origin} for paddock up`;
    const level = source === undefined ? 'behavior' : 'note';
    report[level]('secret', `${type} ${option} ${key}`, at, `the value stays out of the manifest. ${remedy}`);
  }
  options.addOptions({ [option]: Object.fromEntries(variables) }, at);
}

/** The variable or the file that holds exactly this value. */
function findSource(value: string, project: Project): string | undefined {
  const { env, privateFiles } = project;
  const variable = Object.keys(env).find((name) => env[name] === value);
  return variable ?? privateFiles.find((file) => readText(project, file).trim() === value.trim());
}

/** Different values get different variables. */
function variableFor(key: string, value: string, { project, variables }: Context): string {
  const known = variables.get(value);
  if (known !== undefined) return known;
  const taken = new Set([...Object.keys(project.env), ...variables.values()]);
  const base = key.toUpperCase().replace(/\W|^(?=\d)/gu, '_');
  let name = base;
  for (let count = 2; taken.has(name); count += 1) name = `${base}_${count}`;
  variables.set(value, name);
  return name;
}
