// Applies `vm_internet` to a run of the user's code: checks it beforehand, and reports its refusals afterwards.
import type { NodeName } from '../../../core/base/primitives.ts';
import { fail, failure, type Failure, ok, type Result } from '../../../core/errors/result.ts';
import { refusedSince } from '../../../core/network/refusals.ts';
import { compareAccess, type InternetAccess, entriesOnlyIn, writeAccess } from '../../../core/spec/nics.ts';
import type { LabState } from '../../../core/state/model.ts';
import { warning } from '../../../core/warnings/catalog.ts';
import { nodesWithList } from '../../inspect/network.ts';
import { readRefusals } from '../../inspect/refusals.ts';
import type { StepRunResult } from '../../provision/run.ts';
import type { LockRequest } from '../../runtime/lock.ts';
import type { EnginePorts } from '../../runtime/ports.ts';
import { repairSwitch } from '../network/faults.ts';

/** The user's code must not run with internet access that the manifest denies, or with an outdated list. */
export async function requireClosed(
  ports: EnginePorts,
  state: LabState,
  nodes: readonly (InternetAccess & { readonly name: NodeName })[],
  lock: LockRequest,
): Promise<Result<unknown>> {
  const compared = nodes.map((wanted) => ({ name: wanted.name, wanted, actual: state.nodes[wanted.name]?.spec ?? {} }));
  const causes = compared
    .filter(({ actual, wanted }) => compareAccess(actual, wanted) > 0)
    .map(({ name, actual, wanted }) => {
      const change = {
        kind: 'internet_closed',
        path: 'vm_internet',
        from: writeAccess(actual),
        to: writeAccess(wanted),
      } as const;
      return { name, action: 'reload', changes: [change], isBlocked: false } as const;
    });
  const open = causes.map(({ name }) => name);
  if (open.length > 0) return fail(failure('reload_required', { nodes: open, causes, next: [['reload', ...open]] }));
  const edited = compared.filter(
    ({ actual, wanted }) => entriesOnlyIn(actual, wanted).length + entriesOnlyIn(wanted, actual).length > 0,
  );
  if (edited.length > 0) return fail(failure('up_required', { nodes: edited.map(({ name }) => name) }));
  // After an interrupted `up`, the switch can still have the previous list.
  return nodesWithList(state).length > 0 ? repairSwitch(ports, lock) : ok(undefined);
}

/** A failed step names the refusals of its last attempt. Otherwise one warning counts those of all steps. */
export async function withRefusals(
  ports: EnginePorts,
  result: StepRunResult,
  startedAt: string,
): Promise<StepRunResult> {
  const refused = refusedSince(await readRefusals(ports, result.state, nodesWithList(result.state)), startedAt);
  if (refused.length === 0) return result;
  const recent = refusedSince(refused, result.lastRoundAt ?? startedAt);
  const failures = result.failures.map(
    (each): Failure => (each.reason === 'step_failed' && recent.length > 0 ? { ...each, refused: recent } : each),
  );
  if (!failures.some((each) => 'refused' in each)) {
    const hasFailed = failures.length > 0;
    ports.events.emit({
      kind: 'warning',
      node: null,
      warning: warning('destinations_refused', { refused, hasFailed }),
    });
  }
  return { ...result, failures, refused };
}
