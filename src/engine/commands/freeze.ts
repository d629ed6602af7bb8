// Freezes a lab, as it is now or as a snapshot saved it. Every kind of copy starts here.
import { describeFrozenLab } from '../../core/copy/freeze.ts';
import type { FrozenLab } from '../../core/copy/model.ts';
import { markNothingChanged } from '../../core/errors/catalog.ts';
import { fail, failure, ok, type Result } from '../../core/errors/result.ts';
import type { MutatingCommand } from '../../core/plan/actions.ts';
import {
  type AuthorizedSnapshot,
  authorizeFreeze,
  snapshotActions,
  type SnapshotGrant,
} from '../../core/plan/authorize-snapshot.ts';
import type { OperationReport } from '../../core/report/reports.ts';
import type { LabState } from '../../core/state/model.ts';
import { findLabSnapshot } from '../../core/state/snapshots.ts';
import type { EventSink } from '../../ports/host.ts';
import type { Freezing } from '../runtime/context.ts';
import type { EnginePorts, RunOptions } from '../runtime/ports.ts';
import { storeMissingBaseImages } from '../steps/base-images.ts';
import { executeSnapshotWork, requireComplete } from './snapshot-operation.ts';
import { checkSavedData } from './snapshot-restore.ts';
import { type Copying, saveSnapshot } from './snapshot-save.ts';
import { runSnapshotCommand } from './snapshot.ts';

/** After a crash, the next copy replaces this incomplete snapshot and continues the nodes, as a repeated save does. */
const temporarySnapshot = 'paddock-copy';

export interface FreezeRequest extends RunOptions, Pick<Freezing, 'contents' | 'directory'> {
  readonly command: MutatingCommand;
  /** Null freezes the current state, for which running nodes are paused and saved. */
  readonly snapshot: string | null;
  /** Null selects every node. */
  readonly scope: readonly string[] | null;
}

/** Puts the files of the frozen lab into `directory`, which the caller deletes. The nodes do not change. */
export async function freezeLab(labPorts: EnginePorts, request: FreezeRequest): Promise<Result<FrozenLab>> {
  const ports = withoutResults(labPorts);
  const { command, contents, directory } = request;
  const name = request.snapshot ?? temporarySnapshot;
  const work: { frozen?: FrozenLab } = {};
  const copying: Copying = {
    command,
    async prepare({ state }, grants) {
      const unfinished = grants.find(({ record }) => state.lab?.applied[record.name] === undefined)?.record.name;
      if (unfinished !== undefined)
        return fail(failure('change_unfinished', { node: unfinished, change: 'start', next: ['up', unfinished] }));
      await storeMissingBaseImages(ports, state);
      const loginKey = await ports.guest.loginKey();
      return loginKey.ok ? ok({ contents, directory, loginKey: loginKey.value }) : loginKey;
    },
    onFrozen(state, freezing, grants) {
      const snapshot = findLabSnapshot(state, name);
      if (snapshot === undefined) throw new Error(`snapshot ${name} vanished under the lock`);
      const uuids = grants.map(({ record }) => record.uuid);
      work.frozen = describeFrozenLab({ ...freezing, state, snapshot, sha256: ports.identifiers.sha256 }, uuids);
    },
  };
  const report =
    request.snapshot === null
      ? await saveSnapshot(ports, { ...request, name, diskOnly: contents === 'disks', copying })
      : await freezeSnapshot(ports, { ...request, name }, copying);
  const complete = requireComplete(command, report);
  if (!complete.ok) return complete;
  if (work.frozen === undefined) throw new Error('a complete operation froze nothing');
  return ok(work.frozen);
}

type Authorization = AuthorizedSnapshot<SnapshotGrant>;

function freezeSnapshot(
  ports: EnginePorts,
  request: FreezeRequest & { readonly name: string },
  copying: Copying,
): Promise<Result<OperationReport>> {
  const { command, name, scope, signal } = request;
  return runSnapshotCommand<Authorization, Authorization>(ports, {
    command,
    lock: { command, signal, whenFull: 'delete_old_versions' },
    review: (state) => authorizeFreeze(state, name, scope),
    discards: () => [],
    async prepare({ snapshot, grants }) {
      const checks = grants.flatMap((grant) =>
        snapshot.nodes
          .filter(({ uuid }) => uuid === grant.record.uuid)
          .map((saved) => checkSavedData(ports, { snapshot: name, saved }, grant.record)),
      );
      const problems = (await Promise.all(checks)).flat();
      return problems.length > 0 ? fail(...problems) : ok({ snapshot, grants });
    },
    prompt: null,
    async execute({ grants }, session) {
      const freezing = await copying.prepare(session, grants);
      if (!freezing.ok) return markNothingChanged(freezing);
      const onClose = (state: LabState, outcome: string): LabState => {
        if (outcome === 'complete') copying.onFrozen(state, freezing.value, grants);
        return state;
      };
      const header = { command, scope: grants.map(({ record }) => record.name) };
      const phases = [{ actions: snapshotActions('freeze_node', grants) }];
      const inputs = { freezing: freezing.value };
      return executeSnapshotWork(ports, session, { header, phases, inputs, onClose, reportedAction: 'saved' }, request);
    },
  });
}

/** For an operation that is only a part of its command, and so must not announce that a node is finished. */
export function withoutResults(ports: EnginePorts): EnginePorts {
  const emit: EventSink['emit'] = (event) => {
    if (event.kind !== 'node_finished' || event.result === 'error') ports.events.emit(event);
  };
  return { ...ports, events: { emit } };
}
