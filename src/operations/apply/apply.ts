// `up`, `reload`, `resize` and `recreate`: applies the manifest, starting from another lab, the cache or the images.
import { ok, type Result } from '../../core/errors/result.ts';
import type { Notice } from '../../core/manifest/diagnostics.ts';
import type { PlannedCommand, PlanSource } from '../../core/plan/model.ts';
import type { OperationReport } from '../../core/report/reports.ts';
import { labPaths } from '../../core/state/paths.ts';
import { converge, previewRecreate } from '../../engine/converge/converge.ts';
import { requireWorkdirs } from '../../engine/inspect/mounts.ts';
import type { Preview } from '../../engine/runtime/mutation.ts';
import type { PlannedRequest } from '../../engine/runtime/ports.ts';
import { keepingRehearsal } from '../../lab/ansible/rehearsal.ts';
import type { OperationContext } from '../../lab/context.ts';
import type { LabPorts } from '../../lab/environment.ts';
import { readSteps } from '../../lab/provisioning.ts';
import type { ChangeResult } from '../other-operations.ts';
import { type Application, type ApplyRequest, plannedRequest, withApplication } from './application.ts';
import { withAcceptedAccess } from './host-access.ts';
import { noteDroppedOverrides, noteNewNodes } from './notes.ts';

export interface Applied extends ChangeResult {
  readonly source: PlanSource;
  readonly notices: readonly Notice[];
  /** The path of the operation's copy of the manifest, or null if no operation was recorded. */
  readonly savedManifest: string | null;
  /** The nodes that have a share with `workdir`. */
  readonly workdirNodes: readonly string[];
}

/** Applies the manifest, or the last applied specs if there is no manifest. */
export function apply(
  command: PlannedCommand,
  request: ApplyRequest,
  context: OperationContext,
): Promise<Result<Applied>> {
  return withApplication(command, request, context, applyIfAccepted);
}

export function previewRebuild(request: ApplyRequest, context: OperationContext): Promise<Result<Preview>> {
  return withApplication('recreate', request, context, preview);
}

async function preview(ports: LabPorts, application: Application): Promise<Result<Preview>> {
  const planned = await plannedRequest(ports, application);
  if (!planned.ok) return planned;
  const budget = application.isCached ? ports.templates.budgetBytes() : ok(undefined);
  if (!budget.ok) return budget;
  return previewRecreate(ports, planned.value, application.prefetch);
}

function applyIfAccepted(unchecked: LabPorts, application: Application): Promise<Result<Applied>> {
  return withAcceptedAccess(unchecked, application, (ports) =>
    keepingRehearsal(ports, application.manifest, () => applyManifest(ports, application)),
  );
}

async function applyManifest(ports: LabPorts, application: Application): Promise<Result<Applied>> {
  const planned = await plannedRequest(ports, application);
  if (!planned.ok) return planned;
  const request = planned.value;
  let report = await convergeFromSource(ports, request, application);
  if (report.ok && request.wait) report = await requireWorkdirs(ports, report.value);
  if (!report.ok) return report;

  await noteNewNodes(ports, request, application.prefetch);
  const dropped = noteDroppedOverrides(ports, request, application.prefetch);
  const { operationId } = report.value;
  const { scope, source, desired } = request;
  const withWorkdir = (desired?.nodes ?? []).filter(({ sessions }) => sessions?.workdirs !== undefined);
  return ok({
    report: report.value,
    scope,
    source,
    notices: [...(desired?.notices ?? []), ...dropped],
    savedManifest: operationId === null ? null : ports.layout.absolute(labPaths.savedManifest(operationId)),
    workdirNodes: withWorkdir.map(({ spec }) => spec.name),
  });
}

async function convergeFromSource(
  ports: LabPorts,
  request: PlannedRequest,
  { request: { fromLab }, isCached, manifest, prefetch, context }: Application,
): Promise<Result<OperationReport>> {
  if (fromLab !== null) {
    const { convergeFrom } = await import('./from-lab.ts');
    return convergeFrom(fromLab, ports, request, context);
  }
  if (!isCached) return converge(ports, request, prefetch);
  const { convergeWithCache } = await import('./cache/cached-up.ts');
  return convergeWithCache(ports, { ...request, readSteps: () => readSteps(ports, manifest, context.env) }, prefetch);
}
