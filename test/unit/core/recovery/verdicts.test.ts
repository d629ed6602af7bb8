import { describe, expect, test } from 'vitest';
import type { UnknownStatusReason } from '../../../../src/core/errors/engine.ts';
import type { ActionKind } from '../../../../src/core/plan/actions.ts';
import { type RecoveryRule, stepKinds } from '../../../../src/core/plan/step-kinds.ts';
import {
  type Evidence,
  type FileEvidence,
  noEvidence,
  type StepEvidence,
} from '../../../../src/core/recovery/evidence.ts';
import { type Intent, classifyStep, type Verdict } from '../../../../src/core/recovery/verdicts.ts';
import type { StepState } from '../../../../src/core/state/step-status.ts';

// Each list is typed to cover its union, so a new member causes a type error here.
const states: Record<StepState, true> = {
  pending: true,
  claimed: true,
  running: true,
  complete: true,
  error: true,
  lost: true,
};
const intents: Record<Intent, true> = { none: true, stop: true, destroy: true };
const verdictByReason: Record<UnknownStatusReason, Verdict> = {
  probe_unavailable: 'retry',
  identity_unverifiable: 'manual',
  conflicting_evidence: 'manual',
  other_home: 'retry',
};
const sides = { qmp: 'not_asked', process: 'not_asked' } as const;
const vms: { readonly [K in Evidence['kind']]: readonly Evidence[] } = {
  running: [true, false].map((paused) => ({ kind: 'running', ...sides, paused, pid: 7 })),
  not_running: (['other_boot', 'process_gone', 'never_started'] as const).map((why) => ({
    kind: 'not_running',
    why,
    ...sides,
  })),
  unknown: keysOf(verdictByReason).map((why) => ({ kind: 'unknown', why, ...sides, detail: '' })),
};
const files: { readonly [K in FileEvidence['kind']]: readonly FileEvidence[] } = {
  right: [{ kind: 'right', outputs: {} }],
  absent: [{ kind: 'absent' }],
  wrong: (['this_creation', 'somebody'] as const).map((madeBy) => ({ kind: 'wrong', detail: '', madeBy })),
  unknown: keysOf(verdictByReason).map((why) => ({ kind: 'unknown', why, detail: '' })),
};
const evidences: { readonly [K in StepEvidence['about']]: readonly StepEvidence[] } = {
  owner: [{ about: 'owner', seen: { kind: 'alive' } }],
  nothing: [noEvidence],
  vm: Object.values(vms).flatMap((all) => all.map((seen) => ({ about: 'vm' as const, seen }))),
  file: Object.values(files).flatMap((all) => all.map((seen) => ({ about: 'file' as const, seen }))),
};

function keysOf<K extends string>(table: Record<K, unknown>): readonly K[] {
  return Object.keys(table) as K[];
}

const product = keysOf(stepKinds).flatMap((kind: ActionKind) =>
  keysOf(states).flatMap((state) =>
    Object.values(evidences)
      .flat()
      .flatMap((evidence) => keysOf(intents).map((intent) => ({ kind, state, evidence, intent }))),
  ),
);

/** An independent statement of the verdict table. The first matching row wins. */
function expected({ kind, state, evidence, intent }: (typeof product)[number]): Verdict {
  const nature: RecoveryRule = stepKinds[kind].recovery;
  const onFile = nature === 'makes_file' || nature === 'removes_file';
  if (['pending', 'complete', 'error', 'lost'].includes(state)) return 'stays';
  if (evidence.about === 'owner') return 'resolved';
  if (state === 'claimed') return 'lost';
  if (evidence.about === 'nothing') return nature === 'repeatable' ? 'lost' : 'manual';
  if (onFile !== (evidence.about === 'file')) return 'manual';
  const { seen } = evidence;
  if (seen.kind === 'unknown') return verdictByReason[seen.why];
  if (nature === 'makes_file') {
    if (seen.kind === 'wrong') return seen.madeBy === 'this_creation' ? 'rollback_due' : 'manual';
    return seen.kind === 'right' ? 'complete' : 'lost';
  }
  if (nature === 'removes_file') return seen.kind === 'absent' ? 'complete' : 'retry';
  if (seen.kind === 'not_running') return nature === 'stops_vm' ? 'complete' : 'lost';
  return nature === 'starts_vm' && intent === 'none' ? 'adopt' : 'retry';
}

describe('judgeStep', () => {
  test(`gives the verdict of the table for each of ${product.length} combinations`, () => {
    expect(product.length).toBeGreaterThan(5000);
    const wrong = product.filter((each) => classifyStep(each, each) !== expected(each));
    expect(wrong).toEqual([]);
  });
});
