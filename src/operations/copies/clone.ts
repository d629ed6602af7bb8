// `clone`: freezes one lab, and makes another lab a running copy of it.
import { withoutWritableShares, withPrivateCopies } from '../../core/checkouts/model.ts';
import type { FrozenLab } from '../../core/copy/model.ts';
import { fail, failure, ok, type Result } from '../../core/errors/result.ts';
import type { OperationReport } from '../../core/report/reports.ts';
import { hasWritableShare } from '../../core/shares/access.ts';
import type { LabState } from '../../core/state/model.ts';
import { findManifests } from '../../engine/checkouts/copy.ts';
import { requireCopyable } from '../../engine/checkouts/copyable.ts';
import { createCopy, type LabCopyRequest, startCopy } from '../../engine/copies/copy.ts';
import { freezeLab } from '../../engine/copies/freeze.ts';
import { requireState } from '../../engine/runtime/mutation.ts';
import type { EnginePorts } from '../../engine/runtime/ports.ts';
import type { LabRequest } from '../specs.ts';

const command = 'clone';

interface CloneRequest extends Omit<LabRequest<'clone'>, 'target'>, Pick<LabCopyRequest, 'copyFiles'> {
  /** A temporary clone drops `vm_protect`, which would prevent its disposal. */
  readonly isTemporary: boolean;
}

/** A failure before the start leaves no nodes in `target`. After a failure to start, the clone is whole. */
export async function cloneLab(
  source: EnginePorts,
  target: EnginePorts,
  request: CloneRequest,
): Promise<Result<OperationReport>> {
  const { snapshot, diskOnly, keepClock, signal, parallel } = request;
  const state = await requireState(source, command);
  const allowed = state.ok ? await requireClonable(source, state.value, request) : state;
  if (!allowed.ok) return allowed;
  const options = { command, signal, parallel } as const;
  const copied = await target.frozen.withDirectory(async (directory) => {
    const contents = diskOnly || allowed.value.bootsAll ? 'disks' : 'memory';
    const frozen = await freezeLab(source, { ...options, snapshot, scope: null, contents, directory });
    if (!frozen.ok) return frozen;
    const own = request.writableShares ? frozen.value : withoutWritableShares(frozen.value, source.identifiers.sha256);
    const lab = request.isTemporary ? withoutProtection(own) : own;
    const copyFiles = async (): Promise<Result<void>> => {
      const hasCheckouts = lab.nodes.some(({ applied }) => applied.spec.checkouts !== undefined);
      const omitted = hasCheckouts ? await target.checkouts.omitManifests(await findManifests(source)) : ok(undefined);
      return omitted.ok ? ((await request.copyFiles?.()) ?? omitted) : omitted;
    };
    const copy = { ...options, frozen: lab, directory, keepClock, copyFiles };
    const created = await createCopy(target, copy);
    return created.ok ? ok({ frozen: lab, created: created.value }) : created;
  });
  if (!copied.ok) return copied;
  const { frozen, created } = copied.value;
  if (!diskOnly) noteBootingNodes(target, frozen);
  const scope = frozen.nodes.filter(({ wasRunning }) => wasRunning).map(({ applied }) => applied.spec.name);
  return ok(await startCopy(target, created, { scope, signal, parallel }));
}

function withoutProtection(lab: FrozenLab): FrozenLab {
  return { ...lab, nodes: lab.nodes.map((node) => ({ ...node, applied: { ...node.applied, protect: false } })) };
}

/** With `bootsAll`, every node loses a share, so no saved memory could be used. */
async function requireClonable(
  ports: EnginePorts,
  { lab }: LabState,
  { writableShares }: CloneRequest,
): Promise<Result<{ readonly bootsAll: boolean }>> {
  if (lab === null) return fail(failure('no_deployment', { command }));
  if (lab.runtime.network === 'bridge') return fail(failure('clone_on_bridge', { subnet: lab.envelope.subnet }));
  const specs = Object.values(lab.applied).map(({ spec }) => spec);
  const sharing = writableShares ? [] : specs.filter(hasWritableShare);
  const copyable = await requireCopyable(
    ports,
    sharing.map((spec) => withPrivateCopies(spec, () => true)),
  );
  if (copyable.ok) return ok({ bootsAll: sharing.length === specs.length });
  const causes = copyable.failures.flatMap((each) =>
    each.reason === 'checkout_unusable' ? `${each.path} ${each.problem}` : [],
  );
  return fail(failure('clone_shares_writable', { causes: [...new Set(causes)] }));
}

function noteBootingNodes({ events }: EnginePorts, { nodes }: FrozenLab): void {
  for (const { applied, wasRunning, memory } of nodes) {
    if (!wasRunning || memory !== null) continue;
    const hasShares =
      applied.spec.shares.length > 0 || applied.spec.checkouts?.some(({ fromShare }) => fromShare) === true;
    const cause = hasShares ? 'its memory was not saved with its current shares' : 'its memory was not saved';
    events.emit({ kind: 'note', text: `${applied.spec.name}: boots from its disks, because ${cause}` });
  }
}
