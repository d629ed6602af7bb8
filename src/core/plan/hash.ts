// Computes the plan hashes for `--expect-plan` and explains a mismatch.
import type { Sha256 } from '../base/primitives.ts';
import { compareText } from '../base/text.ts';
import type { NextCommand } from '../errors/classes.ts';
import type { PlanChangedFields } from '../errors/plan.ts';
import { failure, type FailureOf } from '../errors/result.ts';
import { sessionsOf } from '../spec/sessions.ts';
import { canonicalJson } from '../spec/spec.ts';
import type { Destruction } from './destroy.ts';
import type { LabPlan, PlanNode } from './model.ts';

/** Hashes the effects and their target instances. The manifest text, node order and suggested commands are excluded. */
export function planHash(plan: LabPlan, sha256: Sha256): string {
  const { envelope, runtime, drift, control } = plan;
  const named = new Map(plan.nodes.map((node) => [node.name, hashedNodeFields(node)]));
  return lanedHash({ shared: { format: 3, envelope, runtime, drift, control }, named }, sha256);
}

function hashedNodeFields({ outcome, changes, actionEffects: effects, committed, desired, steps }: PlanNode): unknown {
  const wanted =
    desired === null
      ? null
      : { specHash: desired.specHash, protect: desired.protect, ports: desired.ports, ...sessionsOf(desired) };
  const hashedChanges = changes.map(({ path, from, to }) => ({ path, from, to }));
  return { outcome, changes: hashedChanges, effects, committed, wanted, ...(steps && { steps }) };
}

/** Excludes unaffected nodes, and modification times because a running guest writes constantly. */
export function destructionHash({ nodes, retained, home }: Destruction, sha256: Sha256): string {
  const named = new Map(nodes.map((node) => [node.name, node]));
  return lanedHash({ shared: { format: 1, retained, home }, named }, sha256);
}

type ChangedNode = PlanChangedFields['changed'][number];
type Shared = NonNullable<PlanChangedFields['shared']>;

export interface CurrentPlan {
  readonly hash: string;
  readonly nodes: readonly ChangedNode[];
  /** Changes to lab-wide settings. */
  readonly shared: Shared;
  /** The command that shows the full plan. */
  readonly next: NextCommand;
}

/** Builds the failure for a hash mismatch, naming the nodes that appear to have changed. */
export function planChanged(expected: string, current: CurrentPlan): FailureOf<'plan_changed'> {
  const names = current.nodes.map(({ node }) => node);
  const found = laneDifference(expected, current.hash, names);
  const nodes = names.filter((name) => found?.names.includes(name) === true);
  return failure('plan_changed', {
    expected,
    actual: current.hash,
    nodes,
    changed: current.nodes.filter(({ node }) => nodes.includes(node)),
    shared: found?.shared === true ? current.shared : null,
    elsewhere: found?.elsewhere === true,
    next: current.next,
  });
}

interface HashInput {
  readonly shared: unknown;
  readonly named: ReadonlyMap<string, unknown>;
}

interface LaneDifference {
  readonly shared: boolean;
  /** Names in changed lanes. An unchanged name is included if it shares such a lane. */
  readonly names: readonly string[];
  /** A lane changed that contains none of the given names. */
  readonly elsewhere: boolean;
}

/** 128 bits suffice, because the hash only guards against accidents. */
const wholeDigits = 32;
const lanes = 15;
const laneDigits = 2;

/**
 * Returns 64 hex digits. The first half is a truncated SHA-256 of the whole input. The second half has one checksum
 * byte for the shared value and one for each lane (a bucket of names), so that two hashes alone can locate a change.
 */
export function lanedHash({ shared, named }: HashInput, sha256: Sha256): string {
  const sharedText = canonicalJson(shared);
  const texts = [...named]
    .sort(([a], [b]) => compareText(a, b))
    .map(([name, value]) => [laneOf(name), canonicalJson([name, value])] as const);
  const whole = sha256([sharedText, ...texts.map(([, text]) => text)].join('\n'));
  const lane = (number: number): string => texts.flatMap(([own, text]) => (own === number ? [text] : [])).join('\n');
  const bytes = [sharedText, ...Array.from({ length: lanes }, (_, number) => lane(number))];
  const digits = bytes.map((text, index) => sha256(`${index} ${text}`).slice(0, laneDigits));
  return [whole.slice(0, wholeDigits), ...digits].join('');
}

/** Locates the difference between two hashes. Null if either is malformed or no checksum byte differs. */
export function laneDifference(a: string, b: string, names: readonly string[]): LaneDifference | null {
  if (!/^[0-9a-f]{64}$/u.test(a) || !/^[0-9a-f]{64}$/u.test(b)) return null;
  const differs = (byte: number): boolean => byteOf(a, byte) !== byteOf(b, byte);
  const differing = Array.from({ length: lanes }, (_, lane) => lane).filter((lane) => differs(lane + 1));
  const shared = differs(0);
  if (!shared && differing.length === 0) return null;
  const occupiedLanes = new Set(names.map(laneOf));
  return {
    shared,
    names: names.filter((name) => differing.includes(laneOf(name))),
    elsewhere: differing.some((lane) => !occupiedLanes.has(lane)),
  };
}

function byteOf(hash: string, byte: number): string {
  const start = wholeDigits + byte * laneDigits;
  return hash.slice(start, start + laneDigits);
}

/** Summing the characters puts consecutively numbered names in different lanes. */
function laneOf(name: string): number {
  return Array.from(name).reduce((sum, character) => sum + (character.codePointAt(0) ?? 0), 0) % lanes;
}
