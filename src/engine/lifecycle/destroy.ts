// `destroy` and `purge`, with their prompts and dry runs. The steps run through lifecycle.ts.
import { confirmedCommandLine, discardingCommandLine } from '../../core/commands/lines.ts';
import { ok, type Result } from '../../core/errors/result.ts';
import { destructionLines, type LastWritten } from '../../core/plan/describe.ts';
import { type Destruction, planDestruction } from '../../core/plan/destroy.ts';
import { erasedNodes } from '../../core/plan/discarded-data.ts';
import { destructionHash } from '../../core/plan/hash.ts';
import type { OperationReport } from '../../core/report/reports.ts';
import { withPersistenceOf } from '../../core/state/disks.ts';
import type { Confirmation } from '../../ports/host.ts';
import { WorkGuard } from '../checkouts/guard.ts';
import { readModificationTimes } from '../inspect/disks.ts';
import { preferOrphanFailure, requireCurrentState } from '../inspect/orphans.ts';
import { warnOfHostDevices } from '../network/host-link.ts';
import { expectedAnswer } from '../runtime/confirmation.ts';
import type { EnginePorts, StateRequest } from '../runtime/ports.ts';
import {
  previewNeeds,
  type ReviewedLifecycleChange,
  reviewLifecycleCommand,
  runLifecycleCommand,
} from './lifecycle.ts';

type DestroyCommand = 'destroy' | 'purge';

/** Prompts, then deletes the selected nodes. Persistent disks are retained by default. */
export function destroy(ports: EnginePorts, request: StateRequest): Promise<Result<OperationReport>> {
  return runLifecycleCommand(ports, { command: 'destroy', request, confirm: promptBuilder(ports, 'destroy', request) });
}

/** Prompts, then deletes all nodes, retained disks, keys, history and state. The image cache is not affected. */
export async function purge(ports: EnginePorts, request: StateRequest): Promise<Result<OperationReport>> {
  await ports.frozen.removeLeftovers();
  await ports.checkouts.removeLeftovers();
  const before = await ports.store.read();
  const confirm = promptBuilder(ports, 'purge', request);
  const purged = await runLifecycleCommand(ports, { command: 'purge', request, confirm });
  const wasConnected = before.ok && before.value?.lab?.hostLink === true;
  if (wasConnected && purged.ok && purged.value.status === 'complete') await warnOfHostDevices(ports);
  return purged;
}

export interface DestructionPreview {
  /** The value to pass to `--expect-plan`. */
  readonly planHash: string;
  readonly destruction: Destruction;
  readonly lastWritten: LastWritten;
  /** Describes what exists only in private checkouts. */
  readonly work: readonly string[];
  readonly hasUnfetchedWork: boolean;
}

/** Implements `--dry-run`: runs the command's checks and lists what it would delete. Takes no lock. */
export async function previewDestruction(
  ports: EnginePorts,
  change: { readonly command: DestroyCommand; readonly request: StateRequest },
): Promise<Result<DestructionPreview>> {
  const state = await ports.store.read();
  if (!state.ok) return state;
  const verified = await requireCurrentState(ports, state.value);
  if (!verified.ok) return verified;
  const labState = state.value && withPersistenceOf(state.value, change.request.manifestNodes);
  const grants = reviewLifecycleCommand(ports, change, labState);
  if (!grants.ok) return preferOrphanFailure(ports, labState, grants);
  const assessed = await previewNeeds(ports, change, { state: labState, grants: grants.value });
  if (!assessed.ok) return assessed;
  const { command, request } = change;
  const guard = new WorkGuard(ports, {
    ...request,
    command,
    isPreview: true,
    override: discardingCommandLine(command, request),
  });
  const guarded = await guard.check(erasedNodes(labState, grants.value));
  if (!guarded.ok) return guarded;
  const destruction = planDestruction(labState, grants.value);
  const planHash = destructionHash(destruction, ports.identifiers.sha256);
  return ok({
    planHash,
    destruction,
    lastWritten: await readModificationTimes(ports, diskFiles(destruction)),
    work: guard.lines,
    hasUnfetchedWork: guard.hasWork,
  });
}

function promptBuilder(ports: EnginePorts, command: DestroyCommand, request: StateRequest) {
  return async ({ state, grants }: ReviewedLifecycleChange): Promise<Confirmation | null> => {
    if (grants.length === 0) return null;
    const destruction = planDestruction(state, grants);
    const lines = destructionLines(destruction, await readModificationTimes(ports, diskFiles(destruction)));
    return {
      command,
      lines,
      expected: expectedAnswer(command, grants),
      nonInteractiveCommand: confirmedCommandLine(command, request),
    };
  };
}

function diskFiles({ nodes, retained }: Destruction): readonly string[] {
  return [...nodes.flatMap(({ disks }) => disks), ...retained].map(({ file }) => file);
}
