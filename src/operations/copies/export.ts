// The `export` command: writes a lab's disks and node definitions to an archive.
import { archiveHead } from '../../core/archive/description.ts';
import { findLabProblem } from '../../core/archive/lab-checks.ts';
import { withoutHost } from '../../core/archive/portable.ts';
import type { NodeName } from '../../core/base/primitives.ts';
import { type FrozenLab, withoutLostHandlers } from '../../core/copy/model.ts';
import { fail, failure, type Failure, ok, type Result } from '../../core/errors/result.ts';
import { pendingGuestUpdates } from '../../core/guest/pending.ts';
import type { LabState, NodeRecord } from '../../core/state/model.ts';
import { warning } from '../../core/warnings/catalog.ts';
import { converge } from '../../engine/converge/converge.ts';
import { mayBeCommitted } from '../../engine/copies/committed-images.ts';
import { freezeLab } from '../../engine/copies/freeze.ts';
import { observeNodes, requireVms } from '../../engine/inspect/vms.ts';
import { requireOutsideLab } from '../../engine/preflight/destinations.ts';
import { withLock } from '../../engine/runtime/lock.ts';
import { recoverInterrupted } from '../../engine/runtime/mutation.ts';
import type { EnginePorts, RunOptions } from '../../engine/runtime/ports.ts';
import type { Archives, ArchiveTransfer } from '../../ports/archives.ts';
import type { LabRequest } from '../specs.ts';

type ExportPorts = EnginePorts & { readonly archives: Archives };

interface ExportRequest extends LabRequest<'export'> {
  /** The names of the steps with `run_on: control`, if the manifest is known. */
  readonly controlSteps?: readonly string[];
}

export interface ExportReport {
  readonly file: string;
  readonly sizeBytes: number;
  readonly snapshot: string | null;
  readonly nodes: readonly string[];
  readonly omittedShares: readonly { readonly node: string; readonly guest: string }[];
}

/** Holds the lock only while it freezes the lab and replaces the control key, not while it writes the archive. */
export function exportLab(ports: ExportPorts, request: ExportRequest): Promise<Result<ExportReport>> {
  return ports.frozen.withDirectory(async (directory) => {
    const outside = await requireOutsideLab(ports, [request.file]);
    const usable = outside.ok ? await ports.archives.prepareDestination(request.file) : outside;
    if (!usable.ok) return usable;
    const whole = await requireNoRetainedDisks(ports, request);
    if (!whole.ok) return whole;
    const faultless = await requireNoFaults(ports);
    if (!faultless.ok) return faultless;
    const frozen = await freezeLab(ports, { ...request, command: 'export', scope: null, contents: 'disks', directory });
    if (!frozen.ok) return frozen;
    const problem = findLabProblem(frozen.value);
    if (problem !== null) return fail(failure('lab_not_exportable', { problem }));
    await warnAboutSourceKeys(ports);
    warnAboutProject(ports, frozen.value, request);
    const replaced = await replaceControlKey(ports, request);
    return replaced.ok ? writeArchive(ports, withoutLostHandlers(frozen.value), { ...request, directory }) : replaced;
  });
}

/** An archive cannot hold retained disks, and must not pass for a backup of them. */
async function requireNoRetainedDisks({ store }: EnginePorts, request: ExportRequest): Promise<Result<unknown>> {
  const state = await store.read();
  if (!state.ok || state.value === null || request.omitRetained) return state;
  const disks = state.value.retained.map(({ node, path }) => ({ node, path }));
  return disks.length === 0 ? state : fail(failure('export_omits_disks', { disks }));
}

/** Even the export of a snapshot needs the running guests, because they get a new control key. */
async function requireNoFaults(ports: EnginePorts): Promise<Result<unknown>> {
  const state = await ports.store.read();
  const records = state.ok ? Object.values(state.value?.nodes ?? {}) : [];
  return requireVms(
    ports,
    'change',
    records.flatMap((record) => (record.vmFaults === undefined ? [] : [{ record }])),
  );
}

/** Names the nodes whose disks may hold a key that this lab cannot replace. */
async function warnAboutSourceKeys({ events, images, store }: EnginePorts): Promise<void> {
  const state = await store.read();
  if (!state.ok || state.value === null) return;
  const nodes: NodeName[] = [];
  for (const { name, phase, origin, image, machine } of Object.values(state.value.nodes)) {
    if (phase !== 'committed' || image === null || machine === null) continue;
    if (origin !== undefined || (await mayBeCommitted(images, image, machine.arch))) nodes.push(name);
  }
  if (nodes.length > 0)
    events.emit({ kind: 'warning', node: null, warning: warning('source_key_exported', { nodes }) });
}

/** In an imported lab or a lab of Paddock 0.3, only the results of the steps show that the project was sent. */
function warnAboutProject(
  { events }: EnginePorts,
  { nodes, control }: FrozenLab,
  { controlSteps = [] }: ExportRequest,
): void {
  const hasRun = nodes.some(({ provisioning }) =>
    provisioning?.results.some(({ step }) => controlSteps.includes(step)),
  );
  for (const { applied, provisioning } of nodes) {
    const node = applied.spec.name;
    if (provisioning?.hasProject === true || (hasRun && node === control))
      events.emit({ kind: 'warning', node, warning: warning('project_exported', {}) });
  }
}

async function writeArchive(
  { archives, events, identifiers, stepHost, version }: ExportPorts,
  frozen: FrozenLab,
  { file, snapshot, directory, signal }: ExportRequest & Pick<ArchiveTransfer, 'directory'>,
): Promise<Result<ExportReport>> {
  const { lab, omittedShares } = withoutHost(frozen, identifiers.sha256);
  const onProgress: ArchiveTransfer['onProgress'] = (progress) => {
    events.emit({ kind: 'download', progress });
  };
  const files = await stepHost.exportPasswords();
  if (!files.ok) return files;
  const passwords = files.value.length > 0 && { passwords: files.value };
  const description = { ...archiveHead, writtenBy: version, lab, omittedShares, ...passwords };
  const written = await archives.write(description, { file, directory, signal, onProgress });
  if (!written.ok) return written;
  const nodes = lab.nodes.map(({ applied }) => applied.spec.name);
  return ok({ file, sizeBytes: written.value, snapshot, nodes, omittedShares });
}

/**
 * The frozen disk of the control node has a private key that the lab's nodes accept. The lab therefore gets a new key
 * before the archive exists. A node that does not run receives it at its next start.
 */
async function replaceControlKey(ports: EnginePorts, options: RunOptions): Promise<Result<void>> {
  const controlKey = ports.identifiers.uuid();
  const withNewKey = (state: LabState): LabState =>
    state.lab?.controlKey ? { ...state, lab: { ...state.lab, controlKey } } : state;
  const state = await withLock(ports, { command: 'export', signal: options.signal }, async (session) => {
    const recovered = await recoverInterrupted(ports, session, 'export');
    return recovered.ok ? session.commit(withNewKey) : recovered;
  });
  if (!state.ok) return state;
  const running = await findRunning(ports, withOldKey(state.value));
  const causes = running.length === 0 ? [] : await updateGuests(ports, running, options);
  if (options.signal.aborted) return fail(failure('interrupted', { command: 'export' }));
  const after = await ports.store.read();
  if (!after.ok) return after;
  for (const { name: node } of withOldKey(after.value ?? state.value)) {
    ports.events.emit(
      running.includes(node)
        ? { kind: 'warning', node, warning: warning('control_key_not_replaced', { node, causes }) }
        : { kind: 'note', text: `${node}: receives the lab's new control key at its next start` },
    );
  }
  return ok(undefined);
}

function withOldKey(state: LabState): readonly NodeRecord[] {
  return Object.values(state.nodes).filter((record) => pendingGuestUpdates(record, state).includes('control_revoke'));
}

async function findRunning(ports: EnginePorts, records: readonly NodeRecord[]): Promise<readonly NodeName[]> {
  const vms = await observeNodes(ports, records);
  const running = records.filter(({ uuid }) => {
    const vm = vms.get(uuid);
    return vm?.kind === 'running' && !vm.paused && vm.halt === undefined;
  });
  return running.map(({ name }) => name);
}

/** Applies the lab's own configuration again, so it changes nothing but the key. */
async function updateGuests(
  ports: EnginePorts,
  scope: readonly NodeName[],
  { signal, parallel }: RunOptions,
): Promise<readonly Failure[]> {
  ports.events.emit({ kind: 'note', text: 'replacing the control key, because the exported disks contain it' });
  const report = await converge(ports, {
    command: 'up',
    desired: null,
    source: { kind: 'applied' },
    userData: new Map(),
    scope,
    expectPlan: null,
    savedManifest: null,
    wait: true,
    rollback: false,
    yes: false,
    signal,
    parallel,
  });
  if (!report.ok) return report.failures;
  // The key is replaced whether or not the data disks mount.
  return report.value.failures.map((each) => each.failure).filter(({ reason }) => reason !== 'disk_not_mounted');
}
