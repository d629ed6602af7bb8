// Orders, merges and names the steps of all machines.
import { isMapping, type Options } from '../values.ts';
import type { Location } from '../files.ts';

export interface Step {
  /** The basis of the step's name. */
  readonly label: string;
  /** The fields of the step in the manifest, without `name`, `hosts` and `serial`. */
  readonly fields: Readonly<Record<string, unknown>>;
  /** Machine names. */
  readonly machines: readonly string[];
  /**
   * A `local` step cannot affect another machine. A `shared` step is one run for all of its machines. An `ordered` step
   * may depend on anything that ran before it.
   */
  readonly scope: 'local' | 'ordered' | 'shared';
  readonly at: Location;
  /** Consecutive steps with the same number form a block. */
  readonly block?: number;
}

export interface NamedStep extends Step {
  readonly name: string;
}

export function environmentOf({ fields }: Step): Options {
  return isMapping(fields['env']) ? fields['env'] : {};
}

/**
 * Vagrant finishes one machine before it starts the next. A step therefore joins an equal step of another machine only if
 * nothing runs between them, or if its position cannot matter.
 */
export function mergeSteps(sequence: readonly Step[]): readonly Step[] {
  const automatic = sequence.filter(({ fields }) => fields['manual'] !== true);
  const manual = sequence.filter(({ fields }) => fields['manual'] === true);
  return [...merge(withoutRepeatedSharedSteps(automatic), false), ...merge(manual, true)];
}

function merge(sequence: readonly Step[], ignoresOrder: boolean): readonly Step[] {
  const merged: { step: Step; readonly key: string }[] = [];
  for (const step of sequence) {
    const key = keyOf(step);
    const overlaps = (other: Step): boolean => other.machines.some((name) => step.machines.includes(name));
    const previous = ignoresOrder ? -1 : merged.findLastIndex((entry) => overlaps(entry.step));
    const barrier = merged.findLastIndex((entry) => entry.step.scope !== 'local');
    const start = Math.max(previous + 1, ignoresOrder || step.scope === 'local' ? 0 : barrier);
    const equal = merged.slice(start).find((entry) => entry.key === key && !overlaps(entry.step));
    if (equal === undefined || step.scope === 'shared') merged.push({ step, key });
    else equal.step = { ...equal.step, machines: [...equal.step.machines, ...step.machines] };
  }
  return merged.map(({ step }) => step);
}

/** Several machines may ask for the same run on all machines. Only the last one saw them all. */
function withoutRepeatedSharedSteps(sequence: readonly Step[]): readonly Step[] {
  const keys = sequence.map((step) => (step.scope === 'shared' ? `${keyOf(step)}${step.machines.join()}` : null));
  return sequence.filter((step, index) => {
    const later = sequence.findIndex(
      (_, other) => other > index && keys[other] !== null && keys[other] === keys[index],
    );
    return later < 0 || JSON.stringify(sequence[later]?.at) !== JSON.stringify(step.at);
  });
}

/** The first step that the order keeps apart from an equal step of another machine. */
export function findRepeatedStep(steps: readonly Step[]): Step | undefined {
  const keys = steps.map(keyOf);
  return steps.find((step, index) => step.scope === 'ordered' && keys.lastIndexOf(keyOf(step)) > index);
}

/** Equal for steps that do the same. */
export function keyOf({ label, fields, scope }: Step): string {
  return JSON.stringify([label, fields, scope]);
}

/** A label that several steps have gets the name of their hosts, and then a number. */
export function nameSteps(
  steps: readonly Step[],
  describeHosts: (machines: readonly string[]) => string,
): readonly NamedStep[] {
  const taken = new Set<string>();
  const described = steps.map((step) => ({ step, label: slug(step.label), hosts: describeHosts(step.machines) }));
  return described.map(({ step, label, hosts }) => {
    const isAmbiguous = described.some((other) => other.label === label && other.hosts !== hosts);
    const base = isAmbiguous && !label.endsWith(hosts) ? `${label}-${slug(hosts)}` : label;
    let name = base;
    for (let count = 2; taken.has(name); count += 1) name = `${base}-${count}`;
    taken.add(name);
    return { ...step, name };
  });
}

function slug(text: string): string {
  const words = text.replace(/[^\p{L}\p{N}_.]+/gu, '-').replace(/^[-.]+/u, '');
  return (
    Array.from(words)
      .slice(0, 36)
      .join('')
      .replace(/[-.]+$/u, '') || 'step'
  );
}
