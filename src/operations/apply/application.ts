// Loads the manifest of a command that applies it, checks it against the project, and builds the engine's request.
import { usesCache } from '../../core/copy/cache-setting.ts';
import { ok, type Result } from '../../core/errors/result.ts';
import { expandGroups } from '../../core/manifest/groups.ts';
import type { LoadedManifest } from '../../core/manifest/loaded.ts';
import { renderSavedManifest } from '../../core/manifest/render.ts';
import type { PlannedCommand } from '../../core/plan/model.ts';
import { type Prefetch, startPrefetch } from '../../engine/converge/converge.ts';
import type { PlannedRequest } from '../../engine/runtime/ports.ts';
import type { OperationContext } from '../../lab/context.ts';
import type { LabPorts } from '../../lab/environment.ts';
import { requireUntrackedGuestDirs } from '../../lab/guest-dirs.ts';
import { withImageUrls } from '../../lab/hosted-images.ts';
import { type AppliedSpecs, loadManifestOrApplied } from '../../lab/manifest.ts';
import { requireProjectShares } from '../../lab/moved-shares.ts';
import { selectNodes } from '../../lab/node-selection.ts';
import { requireNothingPending } from '../../lab/pending-protection.ts';
import { loadProvisioning } from '../../lab/provisioning.ts';
import type { OptionsOf } from '../specs.ts';
import { noteManifest, noteMissingProxy } from './notes.ts';

export type ApplyRequest =
  | OptionsOf<'resize'>
  | OptionsOf<'reload'>
  | OptionsOf<'up'>
  | Omit<OptionsOf<'recreate'>, 'dryRun'>;

/** For the commands that lack these options. */
const unset = { wait: true, rollback: false, cache: undefined, fromLab: null };

/** A command with the manifest that it applies. */
export interface Application {
  readonly command: PlannedCommand;
  readonly request: ApplyRequest & Pick<OptionsOf<'up'>, keyof typeof unset>;
  readonly manifest: LoadedManifest | AppliedSpecs;
  readonly prefetch: Prefetch;
  readonly isCached: boolean;
  readonly context: OperationContext;
}

/** Probes the lab while the manifest is loading, and ends that probe after `run`. */
export async function withApplication<T>(
  command: PlannedCommand,
  given: ApplyRequest,
  context: OperationContext,
  run: (ports: LabPorts, application: Application) => Promise<Result<T>>,
): Promise<Result<T>> {
  const ports = await context.ports();
  if (!ports.ok) return ports;
  const request = { ...unset, ...given };
  const prefetch = await startPrefetch(ports.value, { command, scope: request.nodes });
  try {
    const manifest = await loadChecked(ports.value, { command, request, context });
    if (!manifest.ok) return manifest;
    const { desired } = manifest.value;
    const state = prefetch.state.ok ? prefetch.state.value : null;
    const isCached = usesCache(command, { option: request.cache, desired, state });
    const application = { command, request, manifest: manifest.value, prefetch, isCached, context };
    return await run(withImageUrls(ports.value, desired?.imageUrls), application);
  } finally {
    prefetch.cancel();
  }
}

/** `recreate` honors a protection that the manifest has, even before `up` records it. */
async function loadChecked(
  ports: LabPorts,
  { command, request, context }: Pick<Application, 'command' | 'request' | 'context'>,
): Promise<Result<Application['manifest']>> {
  const { file, ignoresProtection } = request;
  const manifest = await loadManifestOrApplied(ports, { file, cwd: context.cwd, ignoresProtection });
  if (!manifest.ok || command !== 'recreate' || ignoresProtection) return manifest;
  const scope = await selectNodes(request, context);
  const applied = manifest.value.desired === null ? undefined : manifest.value;
  const checked = await requireNothingPending(ports, { scope: scope.ok ? scope.value : null, context, applied });
  return checked.ok ? manifest : checked;
}

/** Groups are those of the manifest, which may differ from the lab's. */
export async function plannedRequest(
  ports: LabPorts,
  { command, request, manifest, prefetch, context }: Application,
): Promise<Result<PlannedRequest>> {
  const { desired, source, userData, groups } = manifest;
  const scope = expandGroups(request.nodes, groups, prefetch.state.ok ? prefetch.state.value : null);
  if (!scope.ok) return scope;
  const untracked = requireUntrackedGuestDirs(desired, scope.value);
  if (!untracked.ok) return untracked;
  const shared = desired === null ? await requireProjectShares(context, scope.value) : ok(undefined);
  if (!shared.ok) return shared;
  noteManifest(ports, desired);
  const provisioning = await loadProvisioning(ports, manifest, context.env);
  if (!provisioning.ok) return provisioning;
  if (command !== 'resize') noteMissingProxy(ports, desired, provisioning.value);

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
    signal: context.signal,
  });
}
