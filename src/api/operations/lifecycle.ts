// Operations that change a lab without applying a manifest.
import { commandLine, withoutApproval } from '../../core/command-line.ts';
import { fail, failure, type Failure, ok, type Result, usageError } from '../../core/errors/result.ts';
import type { AdoptReport, OperationReport, RecoverReport } from '../../core/report/reports.ts';
import type { DiskRequest as DiskChange } from '../../engine/commands/disks/disk.ts';
import type { previewDestruction as previewInEngine } from '../../engine/commands/nodes/destroy.ts';
import type { Preview } from '../../engine/runtime/mutation.ts';
import type { StateRequest } from '../../engine/runtime/ports.ts';
import { type OperationContext, withPorts } from '../context.ts';
import type { LabPorts } from '../environment.ts';
import type { ProtectionRequest } from '../manifest.ts';
import { requireProjectShares } from '../moved-shares.ts';
import { type NodesRequest, selectNode, withScope } from './nodes.ts';

export interface ChangeRequest extends NodesRequest {
  /** How many nodes may work at the same time. The default depends on the host. */
  readonly parallel?: number | undefined;
}

export interface WaitRequest {
  /** With `false`, the operation returns once the VMs run and does not log in to the guests. */
  readonly wait?: boolean | undefined;
}

interface ApprovalRequest {
  /** Skips the confirmation. */
  readonly yes?: boolean | undefined;
}

interface PowerRequest extends ChangeRequest {
  /** Skips the guest shutdown. For `stop`, also discards suspended memory. */
  readonly force?: boolean | undefined;
}

interface WakeRequest extends ChangeRequest, WaitRequest {
  readonly keepClock?: boolean | undefined;
}

interface DestroyRequest extends PowerRequest, ApprovalRequest, ProtectionRequest {
  /** Only the protection and the persistence in the lab's state count. */
  readonly ignoreManifest?: boolean | undefined;
  readonly deletePersistent?: boolean | undefined;
  readonly expectPlan?: string | null | undefined;
}

interface SnapshotName {
  readonly name: string;
}

interface DiskRequest extends ApprovalRequest {
  readonly node: string;
  /** The mount path of the disk, or the name of a raw disk. */
  readonly path: string;
  /** Ignored by `disk delete`. */
  readonly snapshot: string;
}

type DiskImportRequest = Omit<DiskRequest, 'snapshot'> & { readonly file: string };

/** The result of an operation that runs steps. */
export interface ChangeResult {
  readonly report: OperationReport;
  /** The requested nodes with groups expanded, or null for all nodes. */
  readonly scope: readonly string[] | null;
}

type Scope = ChangeResult['scope'];

export function powerOperation(command: 'start' | 'stop' | 'restart' | 'suspend') {
  return (request: PowerRequest, context: OperationContext): Promise<Result<ChangeResult>> =>
    changeNodes(request, context, async (ports, scope) => {
      const shared = command === 'start' || command === 'restart' ? await requireProjectShares(context, scope) : null;
      if (shared?.ok === false) return shared;
      const lifecycle = await import('../../engine/commands/nodes/lifecycle.ts');
      return lifecycle[command](ports, stateRequest(request, scope, context));
    });
}

export function previewStop(request: PowerRequest, context: OperationContext): Promise<Result<Preview>> {
  return withScope(request, context, async (ports, scope) => {
    const engine = await import('../../engine/commands/nodes/stop-preview.ts');
    return engine.previewStop(ports, stateRequest(request, scope, context));
  });
}

export async function resume(
  request: WakeRequest & { readonly setClock?: boolean | undefined },
  context: OperationContext,
): Promise<Result<ChangeResult>> {
  const { keepClock = false, setClock = false, wait = true } = request;
  if (setClock && (keepClock || !wait)) {
    return usageError(`${keepClock ? '--keep-clock' : '--no-wait'} cannot be used with --set-clock`);
  }
  return changeNodes(request, context, async (ports, scope) => {
    const lifecycle = await import('../../engine/commands/nodes/lifecycle.ts');
    const change = { ...stateRequest(request, scope, context), wait: wait ? 'ready' : 'running' } as const;
    return lifecycle.resume(ports, { ...change, keepClock, setClock });
  });
}

export function destroyOperation(command: 'destroy' | 'purge') {
  return (request: DestroyRequest, context: OperationContext): Promise<Result<ChangeResult>> =>
    changeNodes(request, context, async (ports, scope) => {
      const destruction = await import('../../engine/commands/nodes/destroy.ts');
      const change = await destroyRequest(ports, { ...request, command }, scope, context);
      return change.ok ? destruction[command](ports, change.value) : change;
    });
}

export function previewDestruction(
  request: DestroyRequest & { readonly command: 'destroy' | 'purge' },
  context: OperationContext,
): ReturnType<typeof previewInEngine> {
  return withScope(request, context, async (ports, scope) => {
    const destruction = await import('../../engine/commands/nodes/destroy.ts');
    const change = await destroyRequest(ports, request, scope, context);
    return change.ok
      ? destruction.previewDestruction(ports, { command: request.command, request: change.value })
      : change;
  });
}

export function unprotect(
  request: NodesRequest & ApprovalRequest & { readonly disk?: string | null },
  context: OperationContext,
): Promise<Result<{ readonly unprotected: readonly string[] }>> {
  return withScope(request, context, async (ports, scope) => {
    const engine = await import('../../engine/commands/nodes/unprotect.ts');
    const { disk: path = null, yes = false } = request;
    if (path !== null) return engine.unprotectDisk(ports, { scope, path, yes, signal: context.signal });
    const protectedNodes = await protectedByManifest(ports, context);
    return engine.unprotect(ports, { scope, protectedNodes, signal: context.signal });
  });
}

interface DiskOnly {
  readonly diskOnly?: boolean | undefined;
}

export function saveSnapshot(
  request: ChangeRequest & SnapshotName & DiskOnly,
  context: OperationContext,
): Promise<Result<ChangeResult>> {
  const { name, diskOnly = false, parallel } = request;
  return changeNodes(request, context, async (ports, scope) => {
    const snapshots = await import('../../engine/commands/snapshots/save.ts');
    const change = { name, scope, diskOnly, parallel, signal: context.signal };
    return snapshots.saveSnapshot(ports, change);
  });
}

export function restoreSnapshot(
  request: WakeRequest & SnapshotName & ApprovalRequest & DiskOnly,
  context: OperationContext,
): Promise<Result<ChangeResult>> {
  const { name, yes = false, diskOnly = false, keepClock = false, parallel } = request;
  const wait = request.wait === false ? 'running' : 'ready';
  return changeNodes(request, context, async (ports, scope) => {
    const shared = await requireProjectShares(context, scope);
    if (!shared.ok) return shared;
    const snapshots = await import('../../engine/commands/snapshots/restore.ts');
    return snapshots.restoreSnapshot(ports, {
      name,
      scope,
      yes,
      diskOnly,
      keepClock,
      wait,
      parallel,
      protectedNodes: await protectedByManifest(ports, context),
      signal: context.signal,
    });
  });
}

export function deleteSnapshot(
  { name, yes = false, parallel }: Pick<ChangeRequest, 'parallel'> & SnapshotName & ApprovalRequest,
  context: OperationContext,
): Promise<Result<ChangeResult>> {
  return changeNodes({}, context, async (ports) => {
    const snapshots = await import('../../engine/commands/snapshots/snapshot.ts');
    return snapshots.deleteSnapshot(ports, { name, yes, parallel, signal: context.signal });
  });
}

export function previewSnapshotChange(
  request: NodesRequest & SnapshotName & DiskOnly & { readonly command: 'snapshot restore' | 'snapshot delete' },
  context: OperationContext,
): Promise<Result<Preview>> {
  const { command, name, diskOnly = false } = request;
  return withScope(request, context, async (ports, scope) => {
    const change = { name, scope, diskOnly, yes: false, signal: context.signal };
    if (command === 'snapshot delete')
      return (await import('../../engine/commands/snapshots/snapshot.ts')).previewSnapshotDeletion(ports, change);
    const snapshots = await import('../../engine/commands/snapshots/restore.ts');
    const protectedNodes = await protectedByManifest(ports, context);
    return snapshots.previewSnapshotRestore(ports, { ...change, protectedNodes });
  });
}

export function diskOperation(command: string, action: 'restoreDisk' | 'deleteDiskSnapshot' | 'deleteRetainedDisk') {
  return (
    { node, path, snapshot, yes = false }: DiskRequest,
    context: OperationContext,
  ): Promise<Result<ChangeResult>> =>
    withDiskOwner({ name: node, command }, context, async (ports, owner) => {
      const disks = await import('../../engine/commands/disks/disk.ts');
      const report = await disks[action](ports, { ...owner, path, snapshot, yes });
      return report.ok ? ok({ report: report.value, scope: [owner.node] }) : report;
    });
}

export function importDisk(
  { node, path, file, yes = false }: DiskImportRequest,
  context: OperationContext,
): Promise<Result<ChangeResult>> {
  return withDiskOwner({ name: node, command: 'disk import' }, context, async (ports, owner) => {
    const disks = await import('../../engine/commands/disks/import.ts');
    const report = await disks.importDisk(ports, { ...owner, path, file, yes });
    return report.ok ? ok({ report: report.value, scope: [owner.node] }) : report;
  });
}

export function previewDiskChange(
  request: DiskRequest & { readonly command: `disk ${'restore' | 'delete-snapshot' | 'delete'}` },
  context: OperationContext,
): Promise<Result<Preview>> {
  const { command, node, path, snapshot } = request;
  return withDiskOwner({ name: node, command }, context, async (ports, owner) => {
    const disks = await import('../../engine/commands/disks/disk.ts');
    return disks.previewDiskCommand(ports, command, { ...owner, path, snapshot, yes: false });
  });
}

export function previewDiskImport(
  { node, path, file }: DiskImportRequest,
  context: OperationContext,
): Promise<Result<Preview>> {
  return withDiskOwner({ name: node, command: 'disk import' }, context, async (ports, owner) => {
    const disks = await import('../../engine/commands/disks/import.ts');
    return disks.previewDiskImport(ports, { ...owner, path, file, yes: false });
  });
}

export function recover(
  request: NodesRequest & ApprovalRequest & { readonly dryRun: boolean; readonly accept: boolean },
  context: OperationContext,
): Promise<Result<RecoverReport>> {
  const { dryRun, accept, yes = false } = request;
  return withScope(request, context, async (ports, nodes) => {
    const recovery = await import('../../engine/commands/state/recover.ts');
    return recovery.recover(ports, { dryRun, accept: accept ? { nodes } : null, yes, signal: context.signal });
  });
}

/** `failures` describes the VMs and disks that are still missing from the state. */
export function adopt(
  { dryRun, yes = false }: ApprovalRequest & { readonly dryRun: boolean },
  context: OperationContext,
): Promise<Result<{ readonly report: AdoptReport; readonly failures: readonly Failure[] }>> {
  return withPorts(context, async (ports) => {
    const adoption = await import('../../engine/commands/state/adopt.ts');
    const report = await adoption.adopt(ports, { yes, dryRun, signal: context.signal });
    if (!report.ok) return report;
    const verified = dryRun ? ok(undefined) : await adoption.requireAdopted(ports);
    return ok({ report: report.value, failures: verified.ok ? [] : verified.failures });
  });
}

function changeNodes(
  request: NodesRequest,
  context: OperationContext,
  run: (ports: LabPorts, scope: Scope) => Promise<Result<OperationReport>>,
): Promise<Result<ChangeResult>> {
  return withScope(request, context, async (ports, scope) => {
    const report = await run(ports, scope);
    return report.ok ? ok({ report: report.value, scope }) : report;
  });
}

/** Resolves the node of a disk command, and adds the nodes that the manifest protects. */
async function withDiskOwner<T>(
  query: { readonly name: string; readonly command: string },
  context: OperationContext,
  run: (ports: LabPorts, owner: Pick<DiskChange, 'node' | 'protectedNodes' | 'signal'>) => Promise<Result<T>>,
): Promise<Result<T>> {
  const node = await selectNode({ ...query, ownsDisk: true }, context);
  if (!node.ok) return node;
  return withPorts(context, async (ports) =>
    run(ports, { node: node.value, protectedNodes: await protectedByManifest(ports, context), signal: context.signal }),
  );
}

/** An invalid manifest protects no node, because it must not keep a user from repairing a lab. */
async function protectedByManifest(ports: LabPorts, context: OperationContext): Promise<readonly string[]> {
  const { readPendingProtection } = await import('../pending-protection.ts');
  const pending = await readPendingProtection(ports, { scope: null, context });
  return pending.ok ? pending.value.protectedNodes : [];
}

async function destroyRequest(
  ports: LabPorts,
  request: DestroyRequest & { readonly command: 'destroy' | 'purge' },
  scope: Scope,
  context: OperationContext,
): Promise<Result<StateRequest>> {
  const { command, ignoreManifest = false, ignoresProtection = false } = request;
  const change = { ...stateRequest(request, scope, context), ignoreManifest, discardsWork: ignoresProtection };
  if (ignoreManifest) return ok(change);
  const { readPendingProtection } = await import('../pending-protection.ts');
  const pending = await readPendingProtection(ports, { scope, context });
  if (pending.ok) return ok({ ...change, ...pending.value, ...(ignoresProtection && { protectedNodes: [] }) });
  const override = commandLine(command, { ...withoutApproval(change), ignoreManifest: true });
  return fail(failure('protection_not_checked', { command, override }), ...pending.failures);
}

function stateRequest(
  request: PowerRequest & DestroyRequest,
  scope: Scope,
  { signal }: OperationContext,
): StateRequest {
  const { force = false, yes = false, deletePersistent = false, expectPlan = null, parallel } = request;
  return { scope, force, yes, deletePersistent, expectPlan, parallel, signal };
}
