// The notes and warnings of a command that applies a manifest, before and after its work.
import { foldNotices, formatNotice, type Notice } from '../../core/manifest/diagnostics.ts';
import type { ResolvedLab } from '../../core/manifest/model.ts';
import { droppedOverrideNotices } from '../../core/plan/image-override.ts';
import { cargoWarnings } from '../../core/provision/cargo-repair.ts';
import type { Provisioning } from '../../core/provision/model.ts';
import { has9pShares } from '../../core/shares/model.ts';
import { describeMissingMmap } from '../../core/shares/semantics.ts';
import type { Prefetch } from '../../engine/converge/converge.ts';
import type { PlannedRequest } from '../../engine/runtime/ports.ts';
import type { LabPorts } from '../../lab/environment.ts';
import { withMmapShares } from '../../lab/guest-dirs.ts';

export function noteManifest({ events }: LabPorts, desired: ResolvedLab | null): void {
  const notes =
    desired === null ? ['no manifest found; using the last applied configuration'] : foldNotices(desired.notices);
  for (const text of notes) events.emit({ kind: 'note', text });
}

export function noteMissingProxy({ events }: LabPorts, desired: ResolvedLab | null, provisioning?: Provisioning): void {
  const isMissing = provisioning?.nodes.some(
    ({ proxyVariables }, index) =>
      desired?.nodes[index]?.settings?.proxy === 'host' && Object.keys(proxyVariables).length === 0,
  );
  if (isMissing !== true) return;
  const text = 'note: vm_proxy is host, but http_proxy and https_proxy are not set, so the guests get no proxy';
  events.emit({ kind: 'note', text });
}

/** Follows the work, because a guest reports its kernel, and a step has its result, only then. */
export async function noteNewNodes(
  { store, events }: LabPorts,
  request: PlannedRequest,
  { state }: Prefetch,
): Promise<void> {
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

/** Names the nodes that `recreate` has rebuilt without the image override of their old instance. */
export function noteDroppedOverrides(
  { events }: LabPorts,
  { command, desired, scope }: PlannedRequest,
  { state }: Prefetch,
): readonly Notice[] {
  const dropped = droppedOverrideNotices(command === 'recreate' && state.ok ? state.value : null, desired, scope);
  for (const notice of dropped) events.emit({ kind: 'note', text: formatNotice(notice) });
  return dropped;
}
