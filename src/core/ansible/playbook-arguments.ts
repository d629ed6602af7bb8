// Finds the options that concern Paddock among the arguments of a playbook, in every spelling that Ansible accepts.
import type { ProvisionStep } from '../provision/model.ts';

interface AnsibleOption {
  readonly letter?: string;
  readonly name: string;
  /** The shortest abbreviation that no other option shares. */
  readonly shortest: string;
}

const options = {
  inventory: { letter: 'i', name: '--inventory-file', shortest: '--i' },
  limit: { letter: 'l', name: '--limit', shortest: '--lim' },
  extraVars: { letter: 'e', name: '--extra-vars', shortest: '--e' },
  modulePath: { letter: 'M', name: '--module-path', shortest: '--m' },
  startAt: { name: '--start-at-task', shortest: '--sta' },
} as const satisfies { readonly [key: string]: AnsibleOption };

/** What a playbook step passes to Ansible. */
export function playbookSettings({ name, action, args }: ProvisionStep): {
  readonly stepArguments?: readonly string[];
  readonly extraVars?: string;
  readonly galaxy?: readonly string[];
} {
  if (action.kind !== 'playbook' || typeof args === 'string') throw new Error(`step ${name} is not a playbook`);
  const extraVars = action.extraVars?.yaml;
  return {
    ...(args && { stepArguments: args }),
    ...(typeof extraVars === 'string' && { extraVars }),
    ...(action.galaxy && { galaxy: action.galaxy }),
  };
}

export function addsInventory(args: readonly string[]): boolean {
  return inventoriesInArguments(args).length > 0;
}

export function inventoriesInArguments(args: readonly string[]): readonly string[] {
  return valuesOf(args, options.inventory);
}

/** True if Ansible only checks or lists, and so runs no task. */
export function onlyLists(args: readonly string[]): boolean {
  const words = args.includes('--') ? args.slice(0, args.indexOf('--')) : args;
  const names = ['--syntax-check', '--list-hosts', '--list-tags', '--list-tasks'];
  return words.some((word) => /^--(?:sy|lis)/u.test(word) && names.some((name) => name.startsWith(word)));
}

export function setsLimit(args: readonly string[]): boolean {
  return valuesOf(args, options.limit).length > 0;
}

/** Separates the limit, of which Ansible takes the last, from the other arguments. */
export function extractLimit(args: readonly string[]): {
  readonly limit: string | null;
  readonly others: readonly string[];
} {
  const others = replaceOption(args, options.limit, () => []);
  return { limit: valuesOf(args, options.limit).at(-1)?.trim() ?? null, others };
}

/** Ansible rejects this value of `-e`, so a command that still has it runs nothing. */
export const hiddenValues = '...';

/** Any value of `-e` can be a secret, whatever its name. */
export function hideExtraVariables(args: readonly string[]): readonly string[] {
  return replaceOption(args, options.extraVars, (value) => ['-e', value.startsWith('@') ? value : hiddenValues]);
}

/** The arguments of a run that starts at this task. */
export function resumeArguments(args: readonly string[], task: string): readonly string[] {
  const safe = hideExtraVariables(replaceOption(args, options.startAt, () => []));
  const start = task.startsWith('-') ? [`${options.startAt.name}=${task}`] : [options.startAt.name, task];
  return safe.includes('--') ? [...start, ...safe] : [...safe, ...start];
}

function replaceOption(
  args: readonly string[],
  option: AnsibleOption,
  replace: (value: string) => readonly string[],
): readonly string[] {
  const uses = usesOf(args, option);
  return args.flatMap((word, index) => {
    if (uses.some((use) => use.index === index - 1 && !use.isAttached)) return [];
    const use = uses.find((each) => each.index === index);
    return use === undefined ? word : [...(/^-[bCDJkKv]+/u.exec(word) ?? []), ...replace(use.value)];
  });
}

/** The paths that the arguments make Ansible read, as written. An inventory may instead be a list of hosts. */
export function pathsInArguments(args: readonly string[]): readonly string[] {
  return [
    ...valuesOf(args, options.inventory),
    ...valuesOf(args, options.extraVars).flatMap((value) => (value.startsWith('@') ? value.slice(1) : [])),
    ...valuesOf(args, options.modulePath).flatMap((value) => value.split(':')),
  ];
}

function valuesOf(args: readonly string[], option: AnsibleOption): readonly string[] {
  return usesOf(args, option).map(({ value }) => value);
}

/** A short option can follow flags in one word, as in `-vvi`. A value is attached, follows `=` or is the next word. */
function usesOf(
  args: readonly string[],
  { letter, name, shortest }: AnsibleOption,
): readonly { readonly index: number; readonly value: string; readonly isAttached: boolean }[] {
  return args.flatMap((word, index) => {
    const [, flag = '', attached] =
      /^(--[^=]+)(?:=(.*))?$/su.exec(word) ?? /^-[bCDJkKv]*([^bCDJkKv])=?(.+)?$/su.exec(word) ?? [];
    if (flag !== letter && !(flag.startsWith(shortest) && name.startsWith(flag))) return [];
    return { index, value: attached ?? args[index + 1] ?? '', isAttached: attached !== undefined };
  });
}
