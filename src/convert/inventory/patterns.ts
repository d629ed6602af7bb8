// Ansible's host patterns, as in `--limit`.
import { globMatcher } from '../../core/base/glob.ts';
import { attempt } from '../../core/base/primitives.ts';
import { localNames } from '../../core/manifest/this-computer.ts';
import type { Inventory } from './model.ts';

/** An unlisted `localhost` is selected only by name, or without a pattern. */
export function selectByPattern(inventory: Inventory, pattern: string): readonly string[] {
  if (pattern === '') return [...new Set([...inventory.hosts.keys(), 'localhost'])];
  const terms = termsOf(inventory, pattern);
  const matching = (operator: RegExp): readonly ReadonlySet<string>[] =>
    terms.filter((term) => operator.test(term)).map((term) => new Set(matchTerm(inventory, term)));
  const [plain, required, excluded] = [matching(/^[^&!]/u), matching(/^&/u), matching(/^!/u)];
  return [...new Set([...inventory.hosts.keys(), ...plain.flatMap((hosts) => [...hosts])])].filter((host) => {
    const has = (hosts: ReadonlySet<string>): boolean => hosts.has(host);
    return (plain.length === 0 || plain.some(has)) && required.every(has) && !excluded.some(has);
  });
}

/** The first part of a pattern that names neither a host nor a group. */
export function findUnknownTerm(inventory: Inventory, pattern: string): string | undefined {
  return termsOf(inventory, pattern).find(
    (term) => !inventory.hasGroup(withoutOperator(term)) && matchTerm(inventory, term).length === 0,
  );
}

/** A colon separates terms, except in brackets and in the name of a host. */
function termsOf({ hosts }: Inventory, pattern: string): readonly string[] {
  return pattern
    .split(/[,\s]/u)
    .flatMap((part) =>
      hosts.has(withoutOperator(part)) || localNames.includes(withoutOperator(part))
        ? part
        : part.split(/:(?![^[]*\])/u),
    )
    .filter((term) => term !== '');
}

function withoutOperator(term: string): string {
  return term.replace(/^[&!]/u, '');
}

function matchTerm(inventory: Inventory, term: string): readonly string[] {
  const name = withoutOperator(term);
  if (localNames.includes(name) && !inventory.groups.has(name)) return [name];
  const [, base, first = '', last = first] = /^([^~].*)\[(-?\d+|(?=:))(?::(\d*))?\]$/u.exec(name) ?? [];
  if (base !== undefined)
    return matchTerm(inventory, base).slice(Number(first), last === '' || last === '-1' ? undefined : Number(last) + 1);
  const expression = name.startsWith('~') ? compileExpression(`^(?:${name.slice(1)})`) : null;
  const isMatch = expression === null ? globMatcher(name) : (each: string): boolean => expression.test(each);
  const groups = ['all', 'ungrouped', ...inventory.groups.keys()].filter((each, index) =>
    index < 2 ? each === name : isMatch(each),
  );
  return [
    ...new Set([...groups.flatMap((each) => inventory.members(each)), ...[...inventory.hosts.keys()].filter(isMatch)]),
  ];
}

/** Null if the user's regular expression is not valid. */
export function compileExpression(source: string): RegExp | null {
  return attempt(() => new RegExp(source));
}
