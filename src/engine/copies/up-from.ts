// `up --from`: gives an empty lab stopped copies of another lab's nodes, which `up` then starts like any others.
import type { NodeName } from '../../core/base/primitives.ts';
import { takesManifest } from '../../core/commands/lines.ts';
import {
  type CopyPlan,
  fitToManifest,
  movedCheckouts,
  movedGuestDirs,
  planCopy,
} from '../../core/copy/other-manifest.ts';
import { describeFailure } from '../../core/errors/catalog.ts';
import { fail, type Failed, failure, type Failure, ok, type Result } from '../../core/errors/result.ts';
import { authorizeCopy, isUnfinishedCopy } from '../../core/plan/authorize-copy.ts';
import { makePlan, type PlanRequest } from '../../core/plan/planner.ts';
import type { LabState } from '../../core/state/model.ts';
import { instanceIdOf } from '../../core/state/origin.ts';
import { existingInstances } from '../../core/state/queries.ts';
import { requireCopyable } from '../checkouts/copyable.ts';
import { planFingerprint } from '../converge/converge.ts';
import { requireUnchanged } from '../runtime/confirmation.ts';
import type { EnginePorts, PlannedRequest } from '../runtime/ports.ts';
import { createCopy, type LabCopyRequest } from './copy.ts';
import { freezeLab } from './freeze.ts';

/** Both histories show the copy as a clone, whose recovery it shares. */
const command = 'clone';

type SourcePorts = Pick<EnginePorts, 'store' | 'layout'>;

interface CheckedSource {
  readonly name: string;
  readonly state: LabState;
  readonly plan: CopyPlan;
}

/** Returns the copied nodes, or none if an earlier run has copied them. A failure leaves no nodes in `target`. */
export async function copyForManifest(
  source: EnginePorts,
  target: EnginePorts,
  request: PlannedRequest & Pick<LabCopyRequest, 'copyFiles'>,
): Promise<Result<readonly NodeName[]>> {
  const { signal, parallel, copyFiles } = request;
  const compared = { ...request, sha256: target.identifiers.sha256 };
  const checked = await checkSource(source, target, compared);
  if (!checked.ok) return checked;
  if (checked.value === null) return ok([]);
  const { state, plan } = checked.value;
  const whole = makePlan({ ...compared, state: null, copied: state.nodes });
  const expected = whole.ok ? requireUnchanged(request.expectPlan, planFingerprint(whole.value)) : whole;
  if (!expected.ok) return expected;
  const sourceCheckouts = movedCheckouts(
    existingInstances(state).map(({ spec }) => spec),
    plan,
  );
  const replaced = plan.nodes.map(({ spec }) => spec).filter(({ name }) => sourceCheckouts.get(name)?.length);
  const copyable = await requireCopyable(target, replaced);
  if (!copyable.ok) return copyable;
  const scope = plan.nodes.map(({ spec }) => spec.name);
  const options = { command, signal, parallel } as const;
  return target.frozen.withDirectory(async (directory) => {
    const frozen = await freezeLab(source, {
      ...options,
      snapshot: null,
      scope,
      contents: 'disks',
      directory,
      readsSuspended: true,
      precondition: (current) => planCopy(nameOf(source), current, compared),
    });
    if (!frozen.ok) return signal.aborted ? frozen : asSourceFailure(source, frozen);
    const copy = { frozen: fitToManifest(frozen.value, plan), movedDirs: movedGuestDirs(frozen.value, plan) };
    const created = await createCopy(target, { ...options, ...copy, sourceCheckouts, directory, copyFiles });
    return created.ok ? ok(scope) : created;
  });
}

/** Reads only the two states. Null if the target has its nodes from these disks already. */
export async function checkSource(
  source: SourcePorts,
  target: SourcePorts,
  request: Pick<PlanRequest, 'desired' | 'source' | 'sha256'>,
): Promise<Result<CheckedSource | null>> {
  const own = await target.store.read();
  if (!own.ok) return own;
  const read = await source.store.read();
  if (!read.ok) return asSourceFailure(source, read);
  const state = read.value;
  const originals = state === null ? [] : existingInstances(state).map(instanceIdOf);
  if (own.value !== null && !isUnfinishedCopy(own.value) && !authorizeCopy(own.value, nameOf(target)).ok) {
    const isCopy = existingInstances(own.value).some(({ origin }) => origin && originals.includes(origin.instanceId));
    return isCopy ? ok(null) : fail(failure('lab_not_empty', { name: nameOf(target), from: nameOf(source) }));
  }
  if (state === null) return fail(failure('source_differs', { lab: nameOf(source), changes: [] }));
  const plan = planCopy(nameOf(source), state, request);
  return plan.ok ? ok({ name: nameOf(source), state, plan: plan.value }) : plan;
}

/** The advice of the source's own failures would act on the new lab, or apply this project's manifest to the source. */
function asSourceFailure({ layout }: SourcePorts, { failures }: Failed): Failed {
  const selection = layout.name === undefined ? ['--home', layout.home] : ['--lab', layout.name];
  const wrapped = failures.map((each): Failure => {
    const { reason: cause, message: problem, next } = describeFailure(each);
    // Scripts know a full file system by its exit status, and it may be that of the new lab.
    if (cause === 'disk_full' || cause === 'disk_space_short') return { ...each, left: 'nothing' };
    const usable = next.filter((words) => !takesManifest(words));
    const commands = usable.map((words) => [...words, ...selection]);
    return failure('source_not_copied', { lab: layout.name ?? layout.home, cause, problem, next: commands });
  });
  return fail(...wrapped);
}

function nameOf({ layout }: SourcePorts): string {
  return layout.name ?? layout.home;
}
