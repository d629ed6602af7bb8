// Folds the steps of consecutive machines into blocks, and writes the blocks with their defaults.
import { diffArrays } from 'diff';
import { isSystemPath } from '../../core/manifest/step-readers.ts';
import type { Options } from '../values.ts';
import { environmentOf, keyOf, type NamedStep, type Step } from './steps.ts';

/**
 * `steps` are in Vagrant's order, and `machines` in that of the manifest. A serial block runs machine by machine, so it
 * can list a step once for all machines that have it.
 */
export function formBlocks(steps: readonly Step[], machines: readonly string[]): readonly Step[] {
  const result: Step[] = [];
  let series: Step[] = [];
  let latest = 0;
  const close = (): void => {
    for (const group of splitByMachines(align(series, machines), machines)) {
      const block = result.length;
      result.push(...group.map((step) => (group.length > 1 ? { ...step, block } : step)));
    }
    [series, latest] = [[], 0];
  };
  for (const step of steps) {
    const [first, last] = spanOf(step, machines);
    const standsAlone = step.scope === 'shared' || step.fields['manual'] === true;
    if (standsAlone || (step.scope === 'ordered' && first < latest)) close();
    // The local steps before a block run on all of their nodes at once.
    if (standsAlone || (step.scope === 'local' && series.length === 0)) result.push(step);
    else series.push(step);
    if (!standsAlone && step.scope === 'ordered') latest = last;
  }
  close();
  return result;
}

/** The positions of the first and the last machine of a step. */
function spanOf(step: Step, machines: readonly string[]): readonly [number, number] {
  const positions = step.machines.map((name) => machines.indexOf(name));
  return [Math.min(...positions), Math.max(...positions)];
}

/** A short list that holds the steps of each machine in their order. It joins the longest common subsequences. */
function align(steps: readonly Step[], machines: readonly string[]): readonly Step[] {
  const keyed = steps.map((step) => ({ key: keyOf(step), step }));
  let rows: typeof keyed = [];
  for (const machine of machines) {
    const own = keyed.filter(({ step }) => step.machines.includes(machine));
    const earlier = [...rows];
    rows = diffArrays(rows, own, { comparator: (a, b) => a.key === b.key }).flatMap(({ value, added, removed }) => {
      const part = added ? value : earlier.splice(0, value.length);
      if (removed) return part;
      return part.map(({ key, step }) => ({
        key,
        step: { ...step, machines: [...(added ? [] : step.machines), machine] },
      }));
    });
  }
  return rows.map(({ step }) => step);
}

/** Starts a new group between two machines that no step spans. */
function splitByMachines(steps: readonly Step[], machines: readonly string[]): readonly (readonly Step[])[] {
  const spans = steps.map((step) => spanOf(step, machines));
  const starts = [...machines.keys()].filter((index) => !spans.some(([first, last]) => first < index && index <= last));
  const owners = spans.map(([first]) => starts.findLast((start) => start <= first));
  return starts.map((start) => steps.filter((_, index) => owners[index] === start));
}

/** Returns a step's or a block's `hosts`, or `all`. */
type SelectHosts = (machines: readonly string[]) => string | readonly string[];

/** The entries of `vm_provision`. */
export function writeProvision(steps: readonly NamedStep[], select: SelectHosts): readonly object[] {
  return steps.flatMap((step, index) => {
    if (step.block === undefined) {
      const isSerial = step.scope === 'ordered' && step.machines.length > 1;
      return { ...writeStep(step, {}, select), ...(isSerial && { serial: true }) };
    }
    if (steps[index - 1]?.block === step.block) return [];
    return writeBlock(
      steps.filter(({ block }) => block === step.block),
      select,
    );
  });
}

interface Defaults {
  readonly hosts?: string | readonly string[];
  readonly sudo?: true;
  readonly login?: true;
  readonly env?: Options;
}

function writeBlock(steps: readonly NamedStep[], select: SelectHosts): readonly object[] {
  const machines = [...new Set(steps.flatMap((step) => step.machines))];
  const isSerial = machines.length > 1 && steps.some(({ scope }) => scope === 'ordered');
  const hosts = select(machines);
  const env = commonEnvironment(steps);
  const defaults: Defaults = {
    ...(hosts !== 'all' && steps.some((step) => step.machines.length === machines.length) && { hosts }),
    ...(isUsual(steps.map(runsAsRoot)) && { sudo: true }),
    ...(isUsual(steps.filter(isCommand).map(({ fields }) => fields['login'] === true)) && { login: true }),
    ...(Object.keys(env).length > 0 && { env }),
  };
  const written = steps.map((step) => writeStep(step, defaults, select));
  if (!isSerial && Object.keys(defaults).length === 0) return written;
  const { hosts: selected, ...options } = defaults;
  const head = { ...(selected !== undefined && { hosts: selected }), ...(isSerial && { serial: true }) };
  return [{ ...head, ...options, steps: written }];
}

/** A default must save more lines than it adds. */
function isUsual(values: readonly boolean[]): boolean {
  return values.filter(Boolean).length > values.filter((value) => !value).length + 1;
}

function isCommand({ fields }: Step): boolean {
  return !('copy' in fields || 'playbook' in fields);
}

/** Without `sudo`, a copy decides by its destination and its owner. */
function runsAsRoot({ fields }: Step): boolean {
  const needsRoot = 'owner' in fields || (typeof fields['to'] === 'string' && isSystemPath(fields['to']));
  return (fields['sudo'] ?? fields['become'] ?? needsRoot) === true;
}

function commonEnvironment(steps: readonly Step[]): Options {
  const [first = {}, ...others] = steps.filter(({ fields }) => !('copy' in fields)).map(environmentOf);
  const isCommon = ([name, value]: [string, unknown]): boolean =>
    others.length > 0 && others.every((env) => JSON.stringify(env[name]) === JSON.stringify(value));
  return Object.fromEntries(Object.entries(first).filter(isCommon));
}

function writeStep(step: NamedStep, defaults: Defaults, select: SelectHosts): object {
  const hosts = select(step.machines);
  const env = Object.entries(environmentOf(step)).filter(([name]) => !Object.hasOwn(defaults.env ?? {}, name));
  const exception = (value: boolean): false | undefined => (value ? undefined : false);
  const written = {
    name: step.name,
    hosts: String(hosts) === String(defaults.hosts ?? 'all') ? undefined : hosts,
    ...step.fields,
    env: env.length === 0 ? undefined : Object.fromEntries(env),
    ...(defaults.sudo && { sudo: exception(runsAsRoot(step)), become: undefined }),
    ...(defaults.login && isCommand(step) && { login: exception(step.fields['login'] === true) }),
  };
  return Object.fromEntries(Object.entries(written).filter(([, value]) => value !== undefined));
}
