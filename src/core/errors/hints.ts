// Ordering of suggested commands, and message fragments that several errors share.
import type { Change } from '../plan/changes.ts';
import type { UnfinishedChange } from '../plan/conflicts.ts';
import type { RegistrationStatus } from '../state/model.ts';
import type { NextCommand } from './classes.ts';

/**
 * Commands that release an address, a name or a lab-wide setting run before commands that need it. Unlisted
 * commands only inspect or repair, and come first.
 */
const commandRanks = new Map(['destroy', 'recreate', 'resize', 'up'].map((command, index) => [command, index + 1]));

/** Sorts suggested commands into execution order, and drops those that another suggestion covers. */
export function orderSuggestions(suggestions: readonly NextCommand[]): readonly NextCommand[] {
  const ordered = [...suggestions].sort((a, b) => suggestionRank(a) - suggestionRank(b));
  return ordered.filter((command, index) => {
    const isRedundant = ordered.slice(0, index).some((other) => isCoveredBy(command, other));
    return (
      !isRedundant &&
      !ordered.slice(index + 1).some((other) => isCoveredBy(command, other) && !isCoveredBy(other, command))
    );
  });
}

/** A command with a lower rank runs earlier. */
export function suggestionRank([command = '', option]: NextCommand): number {
  // Repeating the lab's `--image` keeps the data that the other commands would erase.
  if (option === '--image') return 0;
  return commandRanks.get(command) ?? 0;
}

/** True if the second command does everything that the first does. No node names means all nodes. */
function isCoveredBy([command = '', ...names]: NextCommand, [other, ...others]: NextCommand): boolean {
  if (command !== other) return false;
  const hasOnlyNodeNames =
    commandRanks.has(command) && ![...names, ...others].some((argument) => argument.startsWith('-'));
  if (!hasOnlyNodeNames) return names.join(' ') === others.join(' ');
  return others.length === 0 || (names.length > 0 && names.every((name) => others.includes(name)));
}

/** For example `vm_mem 4GiB → 6GiB`. An absent value is shown as `none`. */
export function describeFieldChange({ path, from, to }: Change): string {
  const [before, after] = path.startsWith('vm_shares[')
    ? [changedFields(from, to), changedFields(to, from)]
    : [from, to];
  return `${path} ${formatValue(before)} → ${formatValue(after)}`;
}

/** The fields in which a share differs from another, with the manifest's names. All fields if there is no other. */
function changedFields(share: unknown, other: unknown): unknown {
  if (typeof share !== 'object' || share === null) return share;
  const own = new Map<string, unknown>(Object.entries(share));
  const others = new Map<string, unknown>(Object.entries(other ?? {}));
  const keys = [...new Set([...own.keys(), ...others.keys()])].sort();
  const changed = keys.filter((key) => formatValue(own.get(key)) !== formatValue(others.get(key)));
  return Object.fromEntries(changed.map((key) => [key.replaceAll(/[A-Z]/gu, '_$&').toLowerCase(), own.get(key)]));
}

function formatValue(value: unknown): string {
  if (value === null || value === undefined) return 'none';
  if (typeof value === 'string') return abbreviateDigest(value);
  if (Array.isArray(value)) return value.length === 0 ? 'none' : value.map(formatValue).join(' ');
  if (typeof value !== 'object') return JSON.stringify(value);
  const fields = Object.entries(value).map(([key, field]) => `${key}: ${formatValue(field)}`);
  return `{ ${fields.join(', ')} }`;
}

/** Twelve digits are enough to distinguish digests. JSON output has the full value. */
function abbreviateDigest(text: string): string {
  return /^sha256:[0-9a-f]{64}$/u.test(text) ? text.slice(0, 'sha256:'.length + 12) : text;
}

/** A trailing clause that explains why commands cannot act on a node. Empty if they can. */
export function registrationClause(registration: RegistrationStatus): string {
  switch (registration) {
    case 'lost':
      return ', and the node is not in a usable state file, so it must be adopted first';
    case 'newer':
      return ', and its state can be changed only by a newer paddock';
    default:
      return '';
  }
}

/** Returns `next` if commands can act on the node. A node that is missing from the state must be adopted first. */
export function applicableSuggestions(
  registration: RegistrationStatus,
  next: readonly NextCommand[],
): readonly NextCommand[] {
  if (registration === 'lost') return [['recover', '--adopt']];
  return registration === 'newer' ? [] : next;
}

const resumeCommands: ReadonlyMap<UnfinishedChange, string> = new Map([
  ['creation', 'up'],
  ['recreate', 'recreate'],
  ['destruction', 'destroy'],
]);

/** A trailing clause that names the node's unfinished operation, if there is one. */
export function unfinishedOperationClause(unfinished: UnfinishedChange): string {
  return resumeCommands.has(unfinished) ? `, and its ${unfinished ?? ''} is unfinished` : '';
}

/** The command that finishes the node's unfinished operation, or `start` if there is none. */
export function commandToResume(unfinished: UnfinishedChange): string {
  return resumeCommands.get(unfinished) ?? 'start';
}

export function originalManifestAdvice(existing: readonly string[]): string {
  return `The lab already has nodes (${existing.join(', ')}). Run this command in a directory with their original manifest`;
}

export function didYouMean(nearest: string | null): string {
  return nearest === null ? '' : `, did you mean ${nearest}`;
}

export function formatSeconds(durationMs: number): string {
  return `${Math.round(durationMs / 1000)} s`;
}

/** A process that has bound a port. */
export interface PortHolder {
  readonly pid: number;
  readonly name: string;
}

export function describeProgram(holder: PortHolder | null): string {
  return holder === null ? 'another program' : `${holder.name} (pid ${holder.pid})`;
}
