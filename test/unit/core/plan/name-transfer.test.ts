import { describe, expect, test } from 'vitest';
import { type ClaimedName, resolveNameConflicts } from '../../../../src/core/plan/name-conflicts.ts';
import { commandArguments } from '../../../../src/core/plan/command.ts';
import type { PlanCommand } from '../../../../src/core/plan/command.ts';
import type { NodeName } from '../../../../src/core/base/primitives.ts';

const wanted = ['a', 'b', 'c', 'd'] as readonly string[] as readonly NodeName[];

interface Case {
  readonly title: string;
  /** `a < b` means that a needs a name that b owns. */
  readonly claims: readonly string[];
  /** The command that applies each node's changes. Defaults to `up`. */
  readonly commands?: { readonly [node: string]: readonly string[] | null };
  /** The expected way to transfer the first name. */
  readonly next: readonly string[];
}

const cases: readonly Case[] = [
  { title: 'the old and new owner together', claims: ['a < b'], next: ['up a b'] },
  { title: 'in the order of the manifest', claims: ['b < a'], next: ['up a b'] },
  { title: 'a chain', claims: ['a < b', 'b < c'], next: ['up a b c'] },
  { title: 'a circle', claims: ['a < b', 'b < a'], next: ['up a b'] },
  { title: 'two holders', claims: ['a < b', 'a < d'], next: ['up a b d'] },
  { title: 'a holder that is gone', claims: ['a < x'], commands: { x: ['destroy', 'x'] }, next: ['destroy x'] },
  { title: 'a removed owner that cannot be destroyed', claims: ['a < x'], commands: { x: null }, next: [] },
  {
    title: 'a holder that waits for one that is gone',
    claims: ['a < b', 'b < x', 'b < y'],
    commands: { x: ['destroy', 'x'], y: ['destroy', 'y'] },
    next: ['destroy x y', 'up a b'],
  },
  {
    title: 'a holder that has to be recreated anyway',
    claims: ['a < b'],
    commands: { b: ['recreate', 'b'] },
    next: ['recreate b'],
  },
  { title: 'a holder that stays', claims: ['a < b'], commands: { a: ['recreate', 'a'] }, next: ['up b'] },
  {
    title: 'both have to be recreated',
    claims: ['a < b', 'b < a'],
    commands: { a: ['recreate', 'a'], b: ['recreate', 'b'] },
    next: ['recreate a b'],
  },
  {
    title: 'a cycle never erases a node that needs no recreate',
    claims: ['a < b', 'b < a'],
    commands: { a: ['recreate', 'a'] },
    next: [],
  },
  {
    title: 'an owner in an address cycle with the node',
    claims: ['a < b', 'b < c'],
    commands: { a: ['recreate', 'c', 'a'], b: ['recreate', 'b'], c: ['recreate', 'a', 'c'] },
    next: ['recreate a b c'],
  },
  {
    title: 'a holder whose new address comes free with the node that waits for it',
    claims: ['a < c'],
    commands: { a: ['recreate', 'a'], b: ['recreate', 'a', 'b'], c: ['recreate', 'a', 'b'] },
    next: ['recreate a b c'],
  },
  {
    title: 'a holder between others of another kind',
    claims: ['a < b', 'b < c', 'c < d'],
    commands: { b: ['recreate', 'b'], d: ['recreate', 'd'] },
    next: ['recreate d'],
  },
  {
    title: 'a holder that waits for an address',
    claims: ['a < b', 'b < c'],
    commands: { b: ['recreate', 'd'] },
    next: ['recreate d', 'up c'],
  },
  {
    title: 'a holder that is resized keeps its names until up',
    claims: ['a < b'],
    commands: { b: ['resize', 'b'] },
    next: ['resize b', 'up a b'],
  },
  { title: 'a holder that needs a reload', claims: ['a < b'], commands: { b: ['reload', 'b'] }, next: ['reload b'] },
  {
    title: 'a cycle with a node that needs a reload',
    claims: ['a < b', 'b < a'],
    commands: { b: ['reload', 'b'] },
    next: ['reload a b'],
  },
  {
    title: 'everything is recreated',
    claims: ['a < b'],
    commands: { a: ['recreate'], b: ['recreate'] },
    next: ['recreate'],
  },
];

function parseCommand([verb, ...names]: readonly string[]): PlanCommand {
  return { verb, scope: names.length === 0 ? 'lab' : names } as PlanCommand;
}

describe('commands that transfer a name', () => {
  test.each(cases)('$title', ({ claims, commands = {}, next }) => {
    const claimed = claims.map((claim): ClaimedName => {
      const [node, holder] = claim.split(' < ') as [NodeName, NodeName];
      return { node, holder, name: `alias-of-${holder}` };
    });
    const settling = new Map(wanted.map((name): [NodeName, PlanCommand | null] => [name, parseCommand(['up', name])]));
    for (const [name, words] of Object.entries(commands)) settling.set(name as NodeName, words && parseCommand(words));
    const [first] = resolveNameConflicts({
      claims: claimed,
      commands: settling,
      desiredNodes: wanted,
      creations: new Set(),
    });
    expect(first?.next.map((command) => commandArguments(command).join(' '))).toEqual(next);
  });
});
