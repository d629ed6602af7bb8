// Reads the manifest of a command that applies it, and chooses how the lab converges: from another lab, the cache or its images.
import { usesCache } from '../../core/copy/cache-setting.ts';
import { ok, type Result } from '../../core/errors/result.ts';
import { foldNotices, formatNotice, type Notice } from '../../core/manifest/diagnostics.ts';
import { expandGroups } from '../../core/manifest/groups.ts';
import type { LoadedManifest } from '../../core/manifest/loaded.ts';
import { renderSavedManifest } from '../../core/manifest/render.ts';
import { droppedOverrideNotices } from '../../core/plan/image-override.ts';
import type { PlannedCommand, PlanSource } from '../../core/plan/model.ts';
import { cargoRepairStep, cargoWarnings, withCargoRepair } from '../../core/provision/cargo-repair.ts';
import type { OperationReport } from '../../core/report/reports.ts';
import { has9pShares } from '../../core/shares/model.ts';
import { describeMissingMmap } from '../../core/shares/semantics.ts';
import { labPaths } from '../../core/state/paths.ts';
import { converge, type Prefetch, previewRecreate, startPrefetch } from '../../engine/converge/converge.ts';
import { provisionSteps } from '../../engine/converge/provision.ts';
import { requireWorkdirs } from '../../engine/inspect/mounts.ts';
import type { Preview } from '../../engine/runtime/mutation.ts';
import type { PlannedRequest } from '../../engine/runtime/ports.ts';
import { keepingRehearsal } from '../../lab/ansible/rehearsal.ts';
import { type OperationContext, withPorts } from '../../lab/context.ts';
import type { LabPorts } from '../../lab/environment.ts';
import { requireUntrackedGuestDirs, withMmapShares } from '../../lab/guest-dirs.ts';
import { withImageUrls } from '../../lab/hosted-images.ts';
import { type AppliedSpecs, loadManifest, loadManifestOrApplied } from '../../lab/manifest.ts';
import { requireProjectShares } from '../../lab/moved-shares.ts';
import { selectNodes } from '../../lab/node-selection.ts';
import { requireNothingPending } from '../../lab/pending-protection.ts';
import { loadProvisioning, readProvisioning, readSteps } from '../../lab/provisioning.ts';
import type { ChangeResult } from '../other-operations.ts';
import type { OptionsOf } from '../specs.ts';
import { withAcceptedAccess } from './host-access.ts';

type ApplyRequest = OptionsOf<'resize'> | OptionsOf<'reload'> | OptionsOf<'up'> | Omit<OptionsOf<'recreate'>, 'dryRun'>;

/** For the commands that lack these options. */
const unset = { wait: true, rollback: false, cache: undefined, fromLab: null };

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
  return withManifest(command, request, context, (unchecked, application) =>
    withAcceptedAccess(unchecked, { ...application, context }, (ports) =>
      keepingRehearsal(ports, application.manifest, () => applyManifest(ports, application, context)),
    ),
  );
}

export function previewRebuild(request: ApplyRequest, context: OperationContext): Promise<Result<Preview>> {
  return withManifest('recreate', request, context, async (ports, application) => {
    const planned = await plannedRequest(ports, application, context);
    if (!planned.ok) return planned;
    const budget = isCached(application) ? ports.templates.budgetBytes() : ok(undefined);
    if (!budget.ok) return budget;
    return previewRecreate(ports, planned.value, application.prefetch);
  });
}

function withManifest<T>(
  command: PlannedCommand,
  request: ApplyRequest,
  context: OperationContext,
  run: (ports: LabPorts, application: Application) => Promise<Result<T>>,
): Promise<Result<T>> {
  return withPorts(context, async (ports) => {
    // Probe the lab while the manifest is loading.
    const prefetch = await startPrefetch(ports, { command, scope: request.nodes });
    try {
      const { file, ignoresProtection } = request;
      const manifest = await loadManifestOrApplied(ports, { file, cwd: context.cwd, ignoresProtection });
      if (!manifest.ok) return manifest;
      if (command === 'recreate' && !ignoresProtection) {
        const scope = await selectNodes(request, context);
        const applied = manifest.value.desired === null ? undefined : manifest.value;
        const checked = await requireNothingPending(ports, { scope: scope.ok ? scope.value : null, context, applied });
        if (!checked.ok) return checked;
      }
      const withUrls = withImageUrls(ports, manifest.value.desired?.imageUrls);
      return await run(withUrls, { command, request: { ...unset, ...request }, manifest: manifest.value, prefetch });
    } finally {
      prefetch.cancel();
    }
  });
}

interface Application {
  readonly command: PlannedCommand;
  readonly request: ApplyRequest & Pick<OptionsOf<'up'>, keyof typeof unset>;
  readonly manifest: LoadedManifest | AppliedSpecs;
  readonly prefetch: Prefetch;
}

async function applyManifest(
  ports: LabPorts,
  application: Application,
  context: OperationContext,
): Promise<Result<Applied>> {
  const { manifest, prefetch } = application;
  const { fromLab } = application.request;
  const planned = await plannedRequest(ports, application, context);
  if (!planned.ok) return planned;
  let report: Result<OperationReport>;
  if (fromLab !== null) {
    const { convergeFrom } = await import('./from-lab.ts');
    report = await convergeFrom(fromLab, ports, planned.value, context);
  } else if (isCached(application)) {
    const { convergeWithCache } = await import('./cache/cached-up.ts');
    const request = { ...planned.value, readSteps: () => readSteps(ports, manifest, context.env) };
    report = await convergeWithCache(ports, request, prefetch);
  } else {
    report = await converge(ports, planned.value, prefetch);
  }
  if (report.ok && planned.value.wait) report = await requireWorkdirs(ports, report.value);
  if (!report.ok) return report;
  await announceNodes(ports, planned.value, prefetch);
  const { operationId } = report.value;
  const { scope, source, desired } = planned.value;
  const savedManifest = operationId === null ? null : ports.layout.absolute(labPaths.savedManifest(operationId));
  const replaced = application.command === 'recreate' && prefetch.state.ok ? prefetch.state.value : null;
  const dropped = droppedOverrideNotices(replaced, desired, scope);
  for (const notice of dropped) ports.events.emit({ kind: 'note', text: formatNotice(notice) });
  const notices = [...(desired?.notices ?? []), ...dropped];
  const workdirNodes = (manifest.desired?.nodes ?? [])
    .filter(({ sessions }) => sessions?.workdirs !== undefined)
    .map(({ spec }) => spec.name);
  return ok({ report: report.value, scope, source, notices, savedManifest, workdirNodes });
}

/** Follows the work, because a guest reports its kernel, and a step has its result, only then. */
async function announceNodes({ store, events }: LabPorts, request: PlannedRequest, { state }: Prefetch): Promise<void> {
  const after = await store.read();
  if (!state.ok || !after.ok) return;
  for (const warning of cargoWarnings(after.value, request.scope, request.provisioning))
    events.emit({ kind: 'warning', node: null, warning });
  for (const record of Object.values(after.value?.nodes ?? {})) {
    if (state.value?.nodes[record.name]?.uuid === record.uuid) continue;
    const server = { supportsUncachedMmap: record.shareServers?.outputs.allowsMmap === true };
    const node = withMmapShares({ spec: record.spec, record });
    const text = describeMissingMmap([node], has9pShares(record) ? null : server);
    if (text !== null) events.emit({ kind: 'note', text });
  }
}

function isCached({ command, request, manifest: { desired }, prefetch: { state } }: Application): boolean {
  return usesCache(command, { option: request.cache, desired, state: state.ok ? state.value : null });
}

/** Builds the request for the engine. Groups are those of the manifest, which may differ from the lab's. */
async function plannedRequest(
  ports: LabPorts,
  { command, request, manifest, prefetch }: Application,
  context: OperationContext,
): Promise<Result<PlannedRequest>> {
  const { signal, env } = context;
  const { desired, source, userData, groups } = manifest;
  const state = prefetch.state.ok ? prefetch.state.value : null;
  const scope = expandGroups(request.nodes, groups, state);
  if (!scope.ok) return scope;
  const untracked = requireUntrackedGuestDirs(desired, scope.value);
  if (!untracked.ok) return untracked;
  const shared = desired === null ? await requireProjectShares(context, scope.value) : ok(undefined);
  if (!shared.ok) return shared;
  if (desired === null)
    ports.events.emit({ kind: 'note', text: 'no manifest found; using the last applied configuration' });
  for (const text of foldNotices(desired?.notices ?? [])) ports.events.emit({ kind: 'note', text });

  const provisioning = await loadProvisioning(ports, manifest, env);
  if (!provisioning.ok) return provisioning;

  const lacksProxy = provisioning.value?.nodes.some(
    ({ proxyVariables }, index) =>
      desired?.nodes[index]?.settings?.proxy === 'host' && Object.keys(proxyVariables).length === 0,
  );
  if (lacksProxy === true && command !== 'resize')
    ports.events.emit({
      kind: 'note',
      text: 'note: vm_proxy is host, but http_proxy and https_proxy are not set, so the guests get no proxy',
    });

  // The suggestions that follow a copy must not repeat it.
  const { fromLab: _, ...options } = request;
  return ok({
    ...options,
    command,
    desired,
    source,
    userData,
    scope: scope.value,
    savedManifest: desired === null ? null : renderSavedManifest(desired, provisioning.value?.inventory.directory),
    provisioning: provisioning.value,
    signal,
  });
}

/** Runs the provisioning steps of the manifest, and applies nothing else. */
export async function applySteps(
  ports: LabPorts,
  request: OptionsOf<'provision'>,
  context: OperationContext,
): Promise<Result<Applied>> {
  const { file, nodes, step, args } = request;
  const manifest = await loadManifest(ports, { file, cwd: context.cwd });
  if (!manifest.ok) return manifest;
  const desired = step === cargoRepairStep ? withCargoRepair(manifest.value.desired) : manifest.value.desired;
  const provisioning = await readProvisioning(ports, { ...manifest.value, desired }, context.env);
  if (!provisioning.ok) return provisioning;

  const { groups, source } = manifest.value;
  const scope = expandGroups(nodes, groups, null);
  if (!scope.ok) return scope;
  const work = { ...request, provisioning: provisioning.value, scope: scope.value, signal: context.signal };
  const addedArguments = args.length > 0 ? args : undefined;
  const application = { command: 'provision', request, manifest: manifest.value, context } as const;
  const report = await withAcceptedAccess(ports, application, (checked) =>
    keepingRehearsal(checked, manifest.value, () => provisionSteps(checked, { ...work, addedArguments })),
  );
  return report.ok
    ? ok({ report: report.value, scope: scope.value, source, notices: [], savedManifest: null, workdirNodes: [] })
    : report;
}
