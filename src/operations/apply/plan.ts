// Computes the plan for a lab without changing it.
import { predictsRebuild, usesCache } from '../../core/copy/cache-setting.ts';
import { withMovedForwards } from '../../core/copy/other-manifest.ts';
import { plainCommand } from '../../core/errors/catalog.ts';
import { fail, failure, ok, type Result } from '../../core/errors/result.ts';
import type { Notice } from '../../core/manifest/diagnostics.ts';
import { expandGroups } from '../../core/manifest/groups.ts';
import type { LoadedManifest, ManifestLocation } from '../../core/manifest/loaded.ts';
import { findHiddenRoutes } from '../../core/network/hidden-routes.ts';
import { defaultRouteWarnings, wayOutWarnings } from '../../core/network/internet.ts';
import { unusedDiskWarnings } from '../../core/plan/effects.ts';
import type { Plan } from '../../core/plan/model.ts';
import { cargoWarnings } from '../../core/provision/cargo-repair.ts';
import type { HostEnvironment } from '../../core/provision/settings.ts';
import { isOutdatedState } from '../../core/recovery/adopt.ts';
import { operationNote } from '../../core/report/history.ts';
import type { CachePlan, MissingImage, RebuildPlan } from '../../core/report/schemas.ts';
import { hasWritableShare } from '../../core/shares/access.ts';
import {
  ignoredCacheNotices,
  lockNotices,
  mmapNotices,
  sandboxNotices,
  type SharingNode,
} from '../../core/shares/semantics.ts';
import { watchNotices } from '../../core/shares/watch.ts';
import type { ShareTransport } from '../../core/spec/devices.ts';
import type { LabState } from '../../core/state/model.ts';
import { formatForward } from '../../core/state/queries.ts';
import { describeWarning, type Warning, warning } from '../../core/warnings/catalog.ts';
import { findYieldingForwards } from '../../engine/assess/host-ports.ts';
import { addPreflightBlockers } from '../../engine/assess/plan-blockers.ts';
import { computePlan, withStartAdvice } from '../../engine/converge/compute-plan.ts';
import { requireCurrentState, requireDisksRegistered, requireRegistered } from '../../engine/inspect/orphans.ts';
import type { PlanCheckPorts } from '../../engine/preflight/findings.ts';
import { findMissingImages } from '../../engine/preflight/images.ts';
import { withUnverifiedLabImages } from '../../engine/preflight/lab-images.ts';
import { selectShareTransport } from '../../engine/shares/inspect.ts';
import type { LabPorts, ReadOnlyPorts } from '../../lab/environment.ts';
import { requireUntrackedGuestDirs, withMmapShares } from '../../lab/guest-dirs.ts';
import { withImageUrls } from '../../lab/hosted-images.ts';
import { type AppliedSpecs, loadManifestOrApplied, type ProtectionRequest } from '../../lab/manifest.ts';
import { loadProvisioning, readSteps } from '../../lab/provisioning.ts';

interface PlanOptions extends ManifestLocation, ProtectionRequest {
  /** The names of the nodes or groups to plan, or null for all nodes. */
  readonly scope: readonly string[] | null;
  /** Supplies the host's proxy variables. */
  readonly env?: HostEnvironment;
  /** The source of `up --from`. */
  readonly from?: ReadOnlyPorts | undefined;
  /** Lets the plan predict the use of the cache. An undefined `option` follows `vm_cache`. */
  readonly cache?: { readonly option: boolean | undefined; readonly ports: () => Promise<Result<LabPorts>> };
}

export interface CheckedPlan {
  readonly plan: Plan;
  readonly missingImages: readonly MissingImage[];
  /** Describes a running or interrupted operation that may make the plan stale. */
  readonly note: string | null;
  readonly notices: readonly Notice[];
  readonly warnings: readonly Warning[];
  readonly cache?: CachePlan;
  readonly rebuild?: RebuildPlan;
  /** The lab from which `up --from` would copy these nodes. */
  readonly copy?: { readonly from: string; readonly nodes: readonly string[] };
  /** An option overrides `vm_cache: true`, so the suggested commands need it too. */
  readonly avoidsCache?: true;
}

/** Compares a manifest with the lab, without locking or changing anything. */
export async function planLab(
  ports: ReadOnlyPorts,
  { scope, env = {}, cache, from, ...location }: PlanOptions,
): Promise<Result<CheckedPlan>> {
  const state = await readCurrentState(ports);
  if (!state.ok) return state;
  const labState = state.value;
  const labExists = (labState?.lab ?? null) !== null;
  if (!labExists) {
    const nodes = await requireNoOrphans(ports, labState);
    if (!nodes.ok) return nodes;
  }

  const manifest = await loadManifestOrApplied(ports, location);
  if (!manifest.ok) return manifest;
  const { desired, source, groups } = manifest.value;
  const selected = expandGroups(scope, groups, labState);
  if (!selected.ok) return selected;
  const untracked = requireUntrackedGuestDirs(desired, selected.value);
  if (!untracked.ok) return untracked;
  const provisioning = await loadProvisioning(ports, manifest.value, env);
  if (!provisioning.ok) return provisioning;
  const compared = { desired, source, sha256: ports.identifiers.sha256 };
  // The code that copies labs stays out of the start-up of a plain plan.
  const copy = from
    ? await (await import('../../engine/copies/up-from.ts')).checkSource(from, ports, compared)
    : ok(null);
  if (!copy.ok) return copy;
  const plan = computePlan(ports, {
    desired,
    source,
    provisioning: provisioning.value,
    state: labState,
    copied: copy.value?.state.nodes,
    scope: selected.value,
  });
  if (!plan.ok) return plan;

  // `up` refuses to create a node over an orphaned VM or disk, so the plan reports the same conflict.
  const newNodes = plan.value.nodes.filter(({ committed }) => committed === null).map(({ name }) => name);
  if (newNodes.length > 0) {
    const nodes = labExists ? await requireNoOrphans(ports, labState) : ok(null);
    if (!nodes.ok) return nodes;
    const disks = await requireDisksRegistered(await ports.inspection(), labState, newNodes);
    if (!disks.ok) return disks;
  }

  const advised = withStartAdvice(ports, plan.value, labState);
  const moved = copy.value === null ? advised : withMovedForwards(advised, copy.value.state);
  const checked = await checkHost(ports, moved, labState, manifest.value);
  const specs = plan.value.nodes.flatMap((node) => node.desired?.spec ?? []);
  const warnings = [
    ...wayOutWarnings(labState, { selected: plan.value.nodes, plan: plan.value }),
    ...cargoWarnings(labState, selected.value, provisioning.value),
    ...defaultRouteWarnings(plan.value),
    ...findHiddenRoutes(specs, ports.routing.routes()).map((each) => warning('lan_hidden', each)),
    ...unusedDiskWarnings(labState, plan.value.nodes),
    ...(await movedPortWarnings(ports, plan.value, labState)),
  ];
  const result = { ...checked, note: operationNote(labState, ports.processes), warnings };
  if (copy.value !== null) {
    const nodes = copy.value.plan.nodes.map(({ spec }) => spec.name);
    return ok({ ...result, copy: { from: copy.value.name, nodes } });
  }
  if (cache?.option === false && desired?.cache === true) return ok({ ...result, avoidsCache: true });
  const choice = { option: cache?.option, desired, state: labState };
  const [forUp, forRebuild] = [usesCache('up', choice), predictsRebuild(result.plan, choice)];
  if (cache === undefined || !(forUp || forRebuild)) return ok(result);
  const cachePorts = await cache.ports();
  if (!cachePorts.ok) return cachePorts;
  const { planCache, planRebuild } = await import('./cache/plan.ts');
  const request = {
    plan: result.plan,
    state: labState,
    desired,
    readSteps: () => readSteps(ports, manifest.value, env),
  };
  const withUrls = withImageUrls(cachePorts.value, desired?.imageUrls);
  const predicted = forUp ? await planCache(withUrls, request) : null;
  if (predicted?.ok === false) return predicted;
  const rebuild = forRebuild ? await planRebuild(withUrls, request) : null;
  return ok({ ...result, ...(predicted && { cache: predicted.value }), ...(rebuild && { rebuild }) });
}

async function movedPortWarnings(ports: ReadOnlyPorts, { nodes }: Plan, state: LabState | null): Promise<Warning[]> {
  const inspection = await ports.inspection();
  const warnings: Warning[] = [];
  for (const { name, desired } of nodes) {
    for (const [forward, lab] of await findYieldingForwards(inspection, state, {
      name,
      forwards: desired?.ports ?? [],
    }))
      warnings.push(warning('forward_moved_for_checkout', { forward: formatForward(forward), lab, to: null }));
  }
  return warnings;
}

async function checkHost(
  ports: ReadOnlyPorts,
  unchecked: Plan,
  state: LabState | null,
  { desired, userData }: LoadedManifest | AppliedSpecs,
): Promise<Pick<CheckedPlan, 'plan' | 'missingImages' | 'notices'>> {
  const notices = [...(desired?.notices ?? [])];
  const sharing = desired?.nodes.filter(({ spec }) => spec.shares.length > 0) ?? [];
  const at = (sharing.find(({ spec }) => hasWritableShare(spec)) ?? sharing[0])?.at;
  // Warnings about shares concern the manifest. Those about the host's current load are left to the command.
  const emit: PlanCheckPorts['events']['emit'] = (event) => {
    if (event.kind !== 'warning' || !event.warning.reason.startsWith('share_') || at === undefined) return;
    const { reason, message } = describeWarning(event.warning, plainCommand);
    notices.push({ level: 'warning', reason, at, message });
  };
  const inspection = withImageUrls(await ports.inspection(), desired?.imageUrls);
  const host = { ...inspection, images: withUnverifiedLabImages(inspection, state), events: { emit } };
  const plan = await addPreflightBlockers(host, { plan: unchecked, state, userData });
  notices.push(...(await shareLimitNotices(host, desired?.nodes ?? [], plan, state)));
  const withNewRootDisk = plan.nodes.filter(({ action, committed }) => committed === null || action === 'recreate');
  const specs = withNewRootDisk.flatMap((node) => node.desired?.spec ?? []);
  return { plan, notices, missingImages: await findMissingImages(host, specs, plan.envelope.arch) };
}

async function shareLimitNotices(
  { shareServers, resources }: PlanCheckPorts,
  desired: readonly Omit<SharingNode, 'record'>[],
  plan: Plan,
  state: LabState | null,
): Promise<readonly Notice[]> {
  const replaced = new Set(plan.nodes.filter(({ action }) => action === 'recreate').map(({ name }) => name));
  const nodes = desired
    .filter(({ spec }) => spec.shares.length > 0)
    .map(({ spec, at }) => ({
      spec,
      at,
      record: replaced.has(spec.name) ? null : (state?.nodes[spec.name] ?? null),
    }));
  if (nodes.length === 0) return [];
  const server = await shareServers.find();
  const using = (kind: ShareTransport): readonly SharingNode[] =>
    nodes.filter((node) => {
      const transport = selectShareTransport(server, { nineP: true }, node);
      return transport.ok && transport.value.kind === kind;
    });
  const notices = [...lockNotices(nodes), ...ignoredCacheNotices(using('9p'))];
  notices.push(...mmapNotices(using('9p').map(withMmapShares), null));
  for (const kind of ['9p', 'virtiofs'] as const) notices.push(...watchNotices(using(kind), kind, resources));
  if (!server.ok) return notices;
  const served = using('virtiofs');
  return [
    ...sandboxNotices(served, server.value),
    ...notices,
    ...mmapNotices(served.map(withMmapShares), server.value),
  ];
}

/** Reads the state, and fails if the history shows that it is an outdated copy. */
async function readCurrentState(ports: ReadOnlyPorts): Promise<Result<LabState | null>> {
  // Read the history first, so that a concurrent operation cannot make the state appear outdated.
  const lastOperation = await ports.store.lastClosed();
  const state = await ports.store.read();
  if (!state.ok || state.value === null || !isOutdatedState(state.value, lastOperation)) return state;
  // A state file from another lab also disagrees with the history, but has its own error.
  const owned = await requireCurrentState(await ports.inspection(), state.value);
  return owned.ok ? fail(failure('state_outdated', {})) : owned;
}

async function requireNoOrphans(ports: ReadOnlyPorts, state: LabState | null): Promise<Result<unknown>> {
  const inspection = await ports.inspection();
  // An unused lab directory has no VMs, so the process scan can be skipped.
  return (await inspection.home.isUnused()) ? ok(null) : requireRegistered(inspection, state, 'all');
}
