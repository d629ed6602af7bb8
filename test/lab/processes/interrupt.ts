import { randomUUID } from 'node:crypto';
import type { Uuid } from '../../../src/core/base/primitives.ts';
import type { ActionKind } from '../../../src/core/plan/actions.ts';
import type { Operation, LabState } from '../../../src/core/state/model.ts';
import type { ProcessIdentity } from '../../../src/core/state/process-identity.ts';
import { withOutputs } from '../../../src/core/state/resources.ts';
import type { Lab } from '../open-lab.ts';
import { archivedOperations } from '../state/archived-operations.ts';
import { writeState } from '../state/write-state.ts';

export interface Interruption {
  readonly step: ActionKind;
  readonly state: 'claimed' | 'running';
  /** Overrides for the recorded process of the only node. */
  readonly process?: Partial<ProcessIdentity>;
}

/** Rewrites the state as if an operation had died in this step, based on the last archived operation with that step. */
export function interrupt(lab: Lab, { step, state, process }: Interruption): void {
  const past = lastWith(lab, step);
  const steps = past.steps
    .filter(({ action }) => action.kind === step)
    .map((each) => ({ ...each, state, endedAt: null }));
  const operation: Operation = { ...past, id: randomUUID() as Uuid, steps, status: 'open', endedAt: null };
  writeState(lab, (labState) => {
    const open = { ...labState, operation };
    return process === undefined ? open : withProcess(open, process);
  });
}

/** Also records the VM as launched, as `start` does, because the process of a stopped VM is ignored. */
function withProcess(state: LabState, change: Partial<ProcessIdentity>): LabState {
  const nodes = Object.fromEntries(
    Object.entries(state.nodes).map(([name, record]) => [
      name,
      {
        ...record,
        process: record.process === null ? null : { ...record.process, ...change },
        vm: withOutputs(record.vm, { power: 'launched' }),
      },
    ]),
  );
  return { ...state, nodes };
}

function lastWith(lab: Lab, step: ActionKind): Operation {
  const all = archivedOperations(lab.home)
    .filter(({ steps }) => steps.some(({ action }) => action.kind === step))
    .sort((a, b) => (a.startedAt < b.startedAt ? 1 : -1));
  const [last] = all;
  if (last === undefined) throw new Error(`no archived operation has a step ${step}`);
  return last;
}
