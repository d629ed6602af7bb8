// Operations that check or apply a manifest.
import { usesCache } from '../../core/copy/cache-setting.ts';
import { ok, type Result } from '../../core/errors/result.ts';
import { foldNotices, formatNotice, type Notice } from '../../core/manifest/diagnostics.ts';
import { expandGroups } from '../../core/manifest/groups.ts';
import type { LoadedManifest } from '../../core/manifest/loaded.ts';
import type { ResolvedLab } from '../../core/manifest/model.ts';
import { renderSavedManifest } from '../../core/manifest/render.ts';
import { droppedOverrideNotices } from '../../core/plan/image-override.ts';
import type { PlannedCommand, PlanSource } from '../../core/plan/model.ts';
import { cargoWarnings } from '../../core/provision/cargo-repair.ts';
import type { OperationReport } from '../../core/report/reports.ts';
import type { MissingImage } from '../../core/report/schemas.ts';
import { has9pShares } from '../../core/shares/model.ts';
import { describeMissingMmap } from '../../core/shares/semantics.ts';
import { labPaths } from '../../core/state/paths.ts';
import type { Prefetch } from '../../engine/commands/nodes/apply.ts';
import type { Preview } from '../../engine/runtime/mutation.ts';
import type { PlannedRequest } from '../../engine/runtime/ports.ts';
import { type OperationContext, withPorts } from '../context.ts';
import type { LabPorts, ReadOnlyPorts } from '../environment.ts';
import { withAcceptedAccess } from '../host-access.ts';
import { withImageUrls } from '../hosted-images.ts';
import { type AppliedSpecs, loadManifest, loadManifestOrApplied, type ProtectionRequest } from '../manifest.ts';
import { requireUntrackedGuestDirs, withMmapShares } from '../guest-dirs.ts';
import { requireProjectShares } from '../moved-shares.ts';
import type { CheckedPlan } from '../plan.ts';
import type { ChangeResult, ChangeRequest, WaitRequest } from './lifecycle.ts';
import { type NodesRequest, selectNodes } from './nodes.ts';
import { keepingRehearsal } from '../ansible/rehearsal.ts';

export interface ManifestRequest extends ProtectionRequest {
  /** A path, or `-` for stdin. Null or absent to search for the manifest. */
  readonly file?: string | null | undefined;
}

interface ApplyRequest extends ManifestRequest, ChangeRequest, WaitRequest {
  readonly expectPlan?: string | null | undefined;
  readonly yes?: boolean | undefined;
  /** With `false`, runs no provisioning steps. */
  readonly provision?: boolean | undefined;
  /** `up` only: removes a new node that fails to start. */
  readonly rollback?: boolean | undefined;
  /** `up` only: reformats the data disks that prove to be corrupt, after confirmation. */
  readonly resetCorruptDisks?: boolean | undefined;
  /** `recreate` only: also deletes the persistent and retained disks of the selected nodes. */
  readonly deletePersistent?: boolean | undefined;
  /** `up` and `recreate` use and save templates, and `plan` predicts their use. If absent, `vm_cache` decides. */
  readonly cache?: boolean | undefined;
  /** `up` and `plan`: the name or the directory of the lab whose disks an empty lab starts from. */
  readonly fromLab?: string | undefined;
  /** `resize` only: restarts nodes even if a live resize is possible. */
  readonly restart?: boolean | undefined;
  /** `reload` only: also applies changed shares. */
  readonly shares?: boolean | undefined;
}

type PlanRequest = ManifestRequest & NodesRequest & Pick<ApplyRequest, 'cache' | 'fromLab'>;

export interface Applied extends ChangeResult {
  readonly source: PlanSource;
  readonly notices: readonly Notice[];
  /** The path of the operation's copy of the manifest, or null if no operation was recorded. */
  readonly savedManifest: string | null;
  /** The nodes that have a share with `workdir`. */
  readonly workdirNodes: readonly string[];
}

interface Validated {
  readonly desired: Pick<ResolvedLab, 'envelope' | 'runtime' | 'nodes' | 'skipped' | 'notices'>;
  readonly source: PlanSource;
  readonly missingImages: readonly MissingImage[];
}

export interface Planned extends CheckedPlan {
  readonly probed: Awaited<ReturnType<ReadOnlyPorts['cachedAccelerator']>>;
}

export async function validate(
  { file = null }: ManifestRequest,
  context: OperationContext,
): Promise<Result<Validated>> {
  const ports = context.readOnlyPorts();
  if (!ports.ok) return ports;
  const server = context.selected?.remote?.server;
  const shareServer = server === undefined ? undefined : { name: server, home: null };
  const manifest = await loadManifest(ports.value, { file, cwd: context.cwd }, shareServer);
  if (!manifest.ok) return manifest;
  const { loadProvisioning } = await import('../provisioning.ts');
  const steps = await loadProvisioning(ports.value, manifest.value, context.env);
  if (!steps.ok) return steps;
  const { envelope, runtime, nodes, skipped, notices } = manifest.value.desired;
  const specs = nodes.map(({ spec }) => spec);
  const { findMissingImages } = await import('../../engine/preflight/images.ts');
  // The check of a remote lab's manifest needs no connection, so its images are left to `plan`.
  const checked = server === undefined ? specs : [];
  const lookup = withImageUrls(await ports.value.inspection(), manifest.value.desired.imageUrls);
  const missingImages = await findMissingImages(lookup, checked, envelope.arch);
  return ok({ desired: { envelope, runtime, nodes, skipped, notices }, source: manifest.value.source, missingImages });
}

export async function plan(
  { file = null, nodes = null, ignoresProtection, cache, fromLab }: PlanRequest,
  context: OperationContext,
): Promise<Result<Planned>> {
  const ports = context.readOnlyPorts();
  if (!ports.ok) return ports;
  const { planLab } = await import('../plan.ts');
  const source =
    fromLab === undefined ? ok(undefined) : await (await import('../up-from.ts')).readSource(fromLab, context);
  if (!source.ok) return source;
  const planned = await planLab(ports.value, {
    file,
    cwd: context.cwd,
    scope: nodes,
    env: context.env,
    ignoresProtection,
    from: source.value,
    cache: { option: cache, ports: () => context.ports() },
  });
  if (!planned.ok) return planned;
  return ok({ ...planned.value, probed: await ports.value.cachedAccelerator(planned.value.plan.envelope.arch) });
}

/** The operation applies the manifest, or the last applied specs if there is no manifest. */
export function applyOperation(command: PlannedCommand) {
  return (request: ApplyRequest, context: OperationContext): Promise<Result<Applied>> =>
    withManifest(command, request, context, (unchecked, application) =>
      withAcceptedAccess(unchecked, { ...application, env: context.env }, (ports) =>
        keepingRehearsal(ports, application.manifest, () => applyManifest(ports, application, context)),
      ),
    );
}

export function previewRecreate(request: ApplyRequest, context: OperationContext): Promise<Result<Preview>> {
  return withManifest('recreate', request, context, async (ports, application) => {
    const planned = await plannedRequest(ports, application, context);
    if (!planned.ok) return planned;
    const budget = isCached(application) ? ports.templates.budgetBytes() : ok(undefined);
    if (!budget.ok) return budget;
    const engine = await import('../../engine/commands/nodes/apply.ts');
    return engine.previewRecreate(ports, planned.value, application.prefetch);
  });
}

function withManifest<T>(
  command: PlannedCommand,
  request: ApplyRequest,
  context: OperationContext,
  run: (ports: LabPorts, application: Application) => Promise<Result<T>>,
): Promise<Result<T>> {
  return withPorts(context, async (ports) => {
    const { startPrefetch } = await import('../../engine/commands/nodes/apply.ts');
    // Probe the lab while the manifest is loading.
    const prefetch = await startPrefetch(ports, { command, scope: request.nodes ?? null });
    try {
      const { file = null, ignoresProtection } = request;
      const manifest = await loadManifestOrApplied(ports, { file, cwd: context.cwd, ignoresProtection });
      if (!manifest.ok) return manifest;
      if (command === 'recreate' && ignoresProtection !== true) {
        const { requireNothingPending } = await import('../pending-protection.ts');
        const scope = await selectNodes(request, context);
        const applied = manifest.value.desired === null ? undefined : manifest.value;
        const checked = await requireNothingPending(ports, { scope: scope.ok ? scope.value : null, context, applied });
        if (!checked.ok) return checked;
      }
      const withUrls = withImageUrls(ports, manifest.value.desired?.imageUrls);
      return await run(withUrls, { command, request, manifest: manifest.value, prefetch });
    } finally {
      prefetch.cancel();
    }
  });
}

interface Application {
  readonly command: PlannedCommand;
  readonly request: Omit<ApplyRequest, 'file'>;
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
  if (fromLab !== undefined) {
    const { convergeFrom } = await import('../up-from.ts');
    report = await convergeFrom(fromLab, ports, planned.value, context);
  } else if (isCached(application)) {
    const { convergeWithCache } = await import('../../engine/commands/copies/cached-up.ts');
    const { readSteps } = await import('../provisioning.ts');
    const request = { ...planned.value, readSteps: () => readSteps(ports, manifest, context.env) };
    report = await convergeWithCache(ports, request, prefetch);
  } else {
    const { converge } = await import('../../engine/commands/nodes/apply.ts');
    report = await converge(ports, planned.value, prefetch);
  }
  const workdirNodes = manifest.desired?.nodes
    .filter(({ sessions }) => sessions?.workdirs !== undefined)
    .map(({ spec }) => spec.name);
  const hasWorkdir = workdirNodes === undefined || workdirNodes.length > 0;
  if (report.ok && hasWorkdir && application.command === 'up' && planned.value.wait === 'ready') {
    const { requireWorkdirs } = await import('../../engine/shares/provision.ts');
    report = await requireWorkdirs(ports, report.value);
  }
  if (!report.ok) return report;
  await announceNodes(ports, planned.value, prefetch);
  const { operationId } = report.value;
  const { scope, source, desired } = planned.value;
  const savedManifest = operationId === null ? null : ports.layout.absolute(labPaths.savedManifest(operationId));
  const replaced = application.command === 'recreate' && prefetch.state.ok ? prefetch.state.value : null;
  const dropped = droppedOverrideNotices(replaced, desired, scope);
  for (const notice of dropped) ports.events.emit({ kind: 'note', text: formatNotice(notice) });
  const notices = [...(desired?.notices ?? []), ...dropped];
  return ok({ report: report.value, scope, source, notices, savedManifest, workdirNodes: workdirNodes ?? [] });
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
  const scope = expandGroups(request.nodes ?? null, groups, state);
  if (!scope.ok) return scope;
  const untracked = requireUntrackedGuestDirs(desired, scope.value);
  if (!untracked.ok) return untracked;
  const shared = desired === null ? await requireProjectShares(context, scope.value) : ok(undefined);
  if (!shared.ok) return shared;
  if (desired === null)
    ports.events.emit({ kind: 'note', text: 'no manifest found; using the last applied configuration' });
  for (const text of foldNotices(desired?.notices ?? [])) ports.events.emit({ kind: 'note', text });

  const { loadProvisioning } = await import('../provisioning.ts');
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

  return ok({
    command,
    desired,
    source,
    userData,
    scope: scope.value,
    expectPlan: request.expectPlan ?? null,
    savedManifest: desired === null ? null : renderSavedManifest(desired, provisioning.value?.inventory.directory),
    provisioning: provisioning.value,
    provision: request.provision ?? true,
    rollback: request.rollback ?? false,
    yes: request.yes === true,
    discardsWork: request.ignoresProtection,
    wait: request.wait === false ? 'running' : 'ready',
    restart: request.restart === true,
    shares: request.shares === true,
    resetCorruptDisks: command === 'up' && request.resetCorruptDisks === true,
    deletePersistent: command === 'recreate' && request.deletePersistent === true,
    cache: request.cache,
    parallel: request.parallel,
    signal,
  });
}
