// Decides what the commands that start, stop, suspend and delete nodes may do. These commands apply no manifest.
import type { NodeName } from '../base/primitives.ts';
import { fail, failure, type Failure, ok, type Result } from '../errors/result.ts';
import { unfinishedRestores } from '../state/disks.ts';
import type { NodeRecord, LabState } from '../state/model.ts';
import type { Authorized, Grant } from './actions.ts';
import { sharedAddress } from './address-conflicts.ts';
import { suspensionFailures } from './blockers.ts';
import { sortedNodeRecords, selectNodes } from './desired.ts';

export type StateCommand = 'start' | 'stop' | 'restart' | 'suspend' | 'resume' | 'destroy' | 'purge';

export interface ManifestProtection {
  /** Protected in addition to the nodes that the state protects. */
  readonly protectedNodes?: readonly string[];
}

interface AuthorizeStateRequest extends ManifestProtection {
  readonly command: StateCommand;
  readonly state: LabState | null;
  /** Node names from the command line, or null for the whole lab. */
  readonly scope: readonly string[] | null;
  readonly force: boolean;
  /** Valid only for the whole lab. `purge` implies it. */
  readonly deletePersistent: boolean;
}

interface StateDecision {
  readonly record: NodeRecord;
  readonly authority: StateAuthority;
}

/**
 * Authorizes a command from the state alone, for all selected nodes or none. Destroyed nodes may be named, so that
 * repeating a destroy succeeds.
 */
export function authorizeState(request: AuthorizeStateRequest): Result<readonly Authorized<Grant>[]> {
  const { command, scope, state } = request;
  const usageFailures = scopeFailures(request);
  if (usageFailures.length > 0) return fail(...usageFailures);
  const records = sortedNodeRecords(state);
  const selected = selectNodes(scope, { nodes: records, skipped: [] });
  if (!selected.ok) return selected;
  const chosen = records.filter(({ name, phase }) => selected.value?.includes(name) ?? phase !== 'destroyed');
  const decisions = chosen.map(
    (record): StateDecision => ({ record, authority: stateAuthorityTable[command][record.phase] }),
  );
  const failures = [
    ...phaseFailures(decisions),
    ...(command === 'restart' ? chosen.flatMap(suspensionFailures) : []),
    ...destroyProtectionFailures(decisions, request),
    ...sharedAddressFailures(decisions, state),
    ...unfinishedRestoreFailures(decisions, request),
  ];
  if (failures.length > 0) return fail(...failures);
  const grants = decisions.flatMap(({ record, authority }) => stateGrants(record.name, authority, request));
  return ok([...grants, ...labGrants(request)]);
}

type Phase = NodeRecord['phase'];
type StateAuthority =
  | { readonly grant: 'start' | 'stop' | 'restart' | 'suspend' | 'destroy' }
  | { readonly refuse: 'not_created' | 'destruction_unfinished' }
  | { readonly nothing: 'to do' };

const skip = { nothing: 'to do' } as const;
const stop = { grant: 'stop' } as const;
const destroy = { grant: 'destroy' } as const;
const notCreated = { refuse: 'not_created' } as const;
const partlyDestroyed = { refuse: 'destruction_unfinished' } as const;

/** Permissions of the commands that read no manifest, by lifecycle phase. */
export const stateAuthorityTable = {
  start: {
    creating: notCreated,
    committed: { grant: 'start' },
    destroying: partlyDestroyed,
    destroyed: notCreated,
  },
  // An interrupted create or destroy may have left a VM running.
  stop: { creating: stop, committed: stop, destroying: stop, destroyed: skip },
  restart: {
    creating: notCreated,
    committed: { grant: 'restart' },
    destroying: partlyDestroyed,
    destroyed: notCreated,
  },
  suspend: {
    creating: notCreated,
    committed: { grant: 'suspend' },
    destroying: partlyDestroyed,
    destroyed: notCreated,
  },
  resume: { creating: notCreated, committed: { grant: 'start' }, destroying: partlyDestroyed, destroyed: notCreated },
  destroy: { creating: destroy, committed: destroy, destroying: destroy, destroyed: skip },
  purge: { creating: destroy, committed: destroy, destroying: destroy, destroyed: skip },
} as const satisfies { readonly [C in StateCommand]: { readonly [L in Phase]: StateAuthority } };

function scopeFailures({ command, scope, deletePersistent }: AuthorizeStateRequest): readonly Failure[] {
  if (scope === null) return [];
  if (command === 'purge') return [failure('whole_only', { command, option: null })];
  return deletePersistent ? [failure('whole_only', { command, option: '--delete-persistent' })] : [];
}

function phaseFailures(decisions: readonly StateDecision[]): readonly Failure[] {
  return (['not_created', 'destruction_unfinished'] as const).flatMap((reason): readonly Failure[] => {
    const refused = decisions.filter(({ authority }) => 'refuse' in authority && authority.refuse === reason);
    const nodes = refused.map(({ record }) => record.name);
    if (nodes.length === 0) return [];
    return [
      reason === 'not_created' ? failure(reason, { nodes, next: [['up', ...nodes]] }) : failure(reason, { nodes }),
    ];
  });
}

export function isNodeProtected(state: LabState | null, node: string, { protectedNodes }: ManifestProtection): boolean {
  return state?.lab?.applied[node]?.protect === true || protectedNodes?.includes(node) === true;
}

function destroyProtectionFailures(
  decisions: readonly StateDecision[],
  { command, state, ...pending }: AuthorizeStateRequest,
): readonly Failure[] {
  const nodes = decisions
    .filter(({ authority }) => 'grant' in authority && authority.grant === 'destroy')
    .map(({ record }) => record.name)
    .filter((name) => isNodeProtected(state, name, pending));
  return nodes.length > 0 ? [failure('node_protected', { nodes, command })] : [];
}

/** Refuses to start a node whose address another node holds. */
function sharedAddressFailures(decisions: readonly StateDecision[], state: LabState | null): readonly Failure[] {
  return decisions.flatMap(({ record, authority }): readonly Failure[] => {
    const starts = 'grant' in authority && (authority.grant === 'start' || authority.grant === 'restart');
    const shared = starts ? sharedAddress(state?.nodes ?? {}, record) : null;
    if (shared === null) return [];
    const { name: node, address } = record;
    const { holder, older } = shared;
    const freedBy = older === node ? 'change_own_address' : 'recreate';
    return [failure('address_taken', { node, address, holder, freedBy, next: { verb: 'recreate', scope: [older] } })];
  });
}

/** A partly restored disk must not be retained, because finishing the restore needs its node. */
function unfinishedRestoreFailures(
  decisions: readonly StateDecision[],
  { command, deletePersistent }: AuthorizeStateRequest,
): readonly Failure[] {
  if (command !== 'destroy' || deletePersistent) return [];
  return decisions
    .filter(({ record }) => record.phase === 'committed')
    .flatMap(({ record }) => unfinishedRestores(record))
    .flatMap((each) => (each.persistent ? [each.failure] : []));
}

function stateGrants(
  node: NodeName,
  authority: StateAuthority,
  request: AuthorizeStateRequest,
): readonly Authorized<Grant>[] {
  if (!('grant' in authority)) return [];
  const { command, force, deletePersistent } = request;
  switch (authority.grant) {
    case 'start':
    case 'restart':
    case 'suspend':
      return [authorized({ kind: authority.grant, node })];
    case 'stop':
      return [authorized({ kind: 'stop', node, force })];
    case 'destroy':
      return [authorized({ kind: 'destroy', node, force, deletePersistent: deletePersistent || command === 'purge' })];
  }
}

function labGrants({ command, state, deletePersistent }: AuthorizeStateRequest): readonly Authorized<Grant>[] {
  if (command === 'purge') return [authorized({ kind: 'purge', node: null })];
  const hasRetained = (state?.retained ?? []).length > 0;
  if (command !== 'destroy' || !deletePersistent || !hasRetained) return [];
  return [authorized({ kind: 'delete_retained', node: null })];
}

function authorized(grant: Grant): Authorized<Grant> {
  return grant as Authorized<Grant>;
}
