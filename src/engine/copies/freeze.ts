// Freezes a lab, as it is now or as a snapshot saved it. Every kind of copy starts here.
import type { NodeName } from '../../core/base/primitives.ts';
import { copiedMemory, describeFrozenLab } from '../../core/copy/freeze.ts';
import type { FrozenLab } from '../../core/copy/model.ts';
import { markNothingChanged } from '../../core/errors/catalog.ts';
import { fail, failure, ok, type Result } from '../../core/errors/result.ts';
import type { MutatingCommand } from '../../core/plan/actions.ts';
import {
  type AuthorizedSave,
  type AuthorizedSnapshot,
  authorizeFreeze,
  authorizeSave,
  snapshotActions,
  type SnapshotGrant,
} from '../../core/plan/authorize-snapshot.ts';
import type { LabState } from '../../core/state/model.ts';
import { asSaved, findLabSnapshot, setSnapshot } from '../../core/state/snapshots.ts';
import type { Freezing } from '../runtime/context.ts';
import type { EnginePorts, RunOptions } from '../runtime/ports.ts';
import type { StateSession } from '../runtime/state-session.ts';
import { runSnapshotCommand } from '../snapshots/command.ts';
import { completeSnapshotWork, type SnapshotWork } from '../snapshots/operation.ts';
import { beginSave, type PreparedSave, prepareSave } from '../snapshots/save.ts';
import { checkSavedData } from '../snapshots/saved-data.ts';
import { storeMissingBaseImages } from '../steps/base-images.ts';

/** After a crash, the next copy replaces this incomplete snapshot and continues the nodes, as a repeated save does. */
const temporarySnapshot = 'paddock-copy';

export interface FreezeRequest extends RunOptions, Pick<Freezing, 'contents' | 'directory'> {
  readonly command: MutatingCommand;
  /** Null freezes the current state, for which running nodes are paused and saved. */
  readonly snapshot: string | null;
  /** Null selects every node. */
  readonly scope: readonly string[] | null;
  /** Without a snapshot: takes the disks that a suspended node was saved with, instead of refusing the node. */
  readonly readsSuspended?: true;
  /** Without a snapshot: a further check of the state that is frozen. */
  readonly precondition?: (state: LabState) => Result<unknown>;
}

/** Puts the files of the frozen lab into `directory`, which the caller deletes. The nodes do not change. */
export function freezeLab(ports: EnginePorts, request: FreezeRequest): Promise<Result<FrozenLab>> {
  return request.snapshot === null ? freezeCurrent(ports, request) : freezeSnapshot(ports, request, request.snapshot);
}

/** Saves a snapshot, freezes it and deletes it, in one operation. The snapshot never becomes complete. */
function freezeCurrent(ports: EnginePorts, request: FreezeRequest): Promise<Result<FrozenLab>> {
  const { command, contents, signal } = request;
  const name = temporarySnapshot;
  const save = { ...request, name, diskOnly: contents === 'disks' };
  return runSnapshotCommand<AuthorizedSave, PreparedSave, FrozenLab>(ports, {
    command,
    lock: { command, signal, whenFull: 'delete_old_versions' },
    review: (state) => {
      const allowed = request.precondition?.(state) ?? ok(undefined);
      return allowed.ok ? authorizeSave(state, save, command) : allowed;
    },
    // The copy of a node whose memory cannot be saved boots.
    prepare: (authorized) => prepareSave(ports, save.diskOnly ? 'none' : 'savable', authorized),
    prompt: null,
    async execute(prepared, session) {
      const { grants } = prepared;
      return executeFreeze(ports, session, request, {
        ...(await beginSave(ports, session.state, save, prepared)),
        name,
        grants,
        later: [
          { actions: snapshotActions('freeze_node', grants) },
          { actions: snapshotActions('delete_saved_vm', grants) },
        ],
        onClose: (state, outcome) => (outcome === 'unfinished' ? state : setSnapshot(state, name, null)),
      });
    },
  });
}

type Authorization = AuthorizedSnapshot<SnapshotGrant>;

function freezeSnapshot(ports: EnginePorts, request: FreezeRequest, name: string): Promise<Result<FrozenLab>> {
  const { command, scope, signal } = request;
  return runSnapshotCommand<Authorization & { readonly state: LabState }, Authorization, FrozenLab>(ports, {
    command,
    lock: { command, signal, whenFull: 'delete_old_versions' },
    review: (state) => {
      const authorized = authorizeFreeze(state, name, scope);
      return authorized.ok ? ok({ ...authorized.value, state }) : authorized;
    },
    async prepare({ snapshot, grants, state }) {
      const checks = grants.flatMap((grant) =>
        snapshot.nodes
          .filter(({ uuid }) => uuid === grant.record.uuid)
          .map((saved) => ({ ...saved, memory: copiedMemory(grant.record, saved, request.contents) }))
          .map((saved) => checkSavedData(ports, { snapshot: name, saved }, asSaved(state, grant.record, saved))),
      );
      const problems = (await Promise.all(checks)).flat();
      return problems.length > 0 ? fail(...problems) : ok({ snapshot, grants });
    },
    prompt: null,
    execute: ({ grants }, session) =>
      executeFreeze(ports, session, request, {
        name,
        grants,
        phases: [{ actions: snapshotActions('freeze_node', grants) }],
      }),
  });
}

interface FreezeWork extends Omit<SnapshotWork, 'header' | 'reportedAction'> {
  /** The snapshot that is frozen. */
  readonly name: string;
  readonly grants: readonly SnapshotGrant[];
}

async function executeFreeze(
  ports: EnginePorts,
  session: StateSession,
  request: FreezeRequest,
  { name, grants, ...steps }: FreezeWork,
): Promise<Result<FrozenLab>> {
  const scope = grants.map(({ record }) => record.name);
  const freezing = await prepareFreezing(ports, session.state, request, scope);
  if (!freezing.ok) return markNothingChanged(freezing);
  const header = { command: request.command, scope };
  const work: SnapshotWork = { ...steps, header, inputs: { freezing: freezing.value }, reportedAction: 'saved' };
  const done = await completeSnapshotWork(ports, session, work, request);
  if (!done.ok) return done;
  const state = done.value.stateAfterSteps;
  const snapshot = findLabSnapshot(state, name);
  if (snapshot === undefined) throw new Error(`snapshot ${name} vanished under the lock`);
  const uuids = grants.map(({ record }) => record.uuid);
  return ok(describeFrozenLab({ ...freezing.value, state, snapshot, sha256: ports.identifiers.sha256 }, uuids));
}

async function prepareFreezing(
  ports: EnginePorts,
  state: LabState,
  { contents, directory }: FreezeRequest,
  scope: readonly NodeName[],
): Promise<Result<Freezing>> {
  const node = scope.find((name) => state.lab?.applied[name] === undefined);
  if (node !== undefined) return fail(failure('change_unfinished', { node, change: 'start', next: ['up', node] }));
  await storeMissingBaseImages(ports, state);
  const loginKey = await ports.guest.loginKey();
  return loginKey.ok ? ok({ contents, directory, loginKey: loginKey.value }) : loginKey;
}
