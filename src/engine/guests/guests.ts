// Access to existing guests: finds nodes, runs built-in scripts in them and maintains the SSH configuration.
// Only the first login after `--no-wait`, or after the end of the lab's service, takes the lock.
import { markNothingChanged } from '../../core/errors/catalog.ts';
import { all, fail, type Failure, ok, type Result, usageError } from '../../core/errors/result.ts';
import {
  absoluteSshFiles,
  type LabHost,
  renderSshConfig,
  type SshConfigHost,
  withQualifiedNames,
} from '../../core/guest/ssh.ts';
import { hasSkippedWork } from '../../core/guest/wake.ts';
import { selectNodes, sortedNodeRecords } from '../../core/plan/desired.ts';
import { vmRefusals } from '../../core/plan/vm-conditions.ts';
import type { Evidence } from '../../core/recovery/evidence.ts';
import { forwardsAgent, hasAutoPorts, usesLoginShell } from '../../core/spec/sessions.ts';
import { namesOf } from '../../core/spec/spec.ts';
import type { LabRecord, LabState, NodeRecord, RegistrationStatus } from '../../core/state/model.ts';
import type { VmTarget } from '../../ports/backend.ts';
import type { GuestTarget } from '../../ports/guest.ts';
import type { Layout } from '../../ports/state.ts';
import { sendGitSettings } from '../checkouts/copy.ts';
import { requiresStop } from '../inspect/network.ts';
import { type BestEffortState, readBestEffortState, registrationStatus } from '../inspect/state.ts';
import { observeNodes, observePatiently, warnIfMonitorUnavailable } from '../inspect/vms.ts';
import { sshEndpoint, vmTarget } from '../runtime/context.ts';
import { failWithoutLab } from '../runtime/mutation.ts';
import type { EnginePorts } from '../runtime/ports.ts';
import { requireService } from '../runtime/service-repair.ts';
import { warnAboutService } from '../shares/watchers.ts';
import type { GuestAccess, NodeQuery, SshConfigPorts } from './guest-access.ts';

interface FoundNode {
  readonly state: LabState;
  readonly lab: LabRecord;
  readonly record: NodeRecord;
  /** Whether the node is in the state, is missing from it, or is in state that a newer Paddock wrote. */
  readonly registration: RegistrationStatus;
}

type ReadLab = BestEffortState & Pick<FoundNode, 'state' | 'lab'>;

interface FoundVm extends FoundNode {
  readonly target: VmTarget;
  readonly evidence: Evidence;
}

export function localGuestAccess(ports: EnginePorts): GuestAccess {
  return {
    ...ports,
    findGuest: (query) => findGuest(ports, query),
    async awaitPorts(uuid, wait) {
      const list = await ports.labService.listAutoPorts(uuid, wait);
      return list.ok ? list.value : null;
    },
    async explainRefusals(node, since) {
      const { warnAboutHostPorts } = await import('../inspect/refusals.ts');
      await warnAboutHostPorts(ports, node, since);
    },
    async overview() {
      const read = await readBestEffortState(ports);
      const state = read.ok ? read.value.state : null;
      const control = state?.lab?.control;
      const names = labHosts(state).map(({ name }) => name);
      return {
        nodes: names.toSorted((a, b) => Number(b === control) - Number(a === control)),
        version: state?.version ?? null,
        hasOpenOperation: state?.operation?.status === 'open',
      };
    },
  };
}

/** Returns the SSH target of a node. Fails like `findVm`, and also if the VM is paused. */
export async function findGuest(
  ports: EnginePorts,
  query: NodeQuery & { readonly signal: AbortSignal },
): Promise<Result<GuestTarget>> {
  const found = await findVm(ports, query);
  if (!found.ok) return found;
  const failures = vmRefusals(found.value, 'login');
  if (failures.length > 0) return fail(...failures);
  const prepared = await prepareLogins(ports, found.value.state, [found.value.record], query.signal);
  if (!prepared.ok) return prepared;
  return sessionEndpoint(ports, found.value.lab, found.value.record, query.signal);
}

async function sessionEndpoint(
  ports: EnginePorts,
  lab: LabRecord,
  record: NodeRecord,
  signal: AbortSignal,
): Promise<Result<GuestTarget>> {
  const target = sshEndpoint(record);
  const applied = lab.applied[record.name];
  const checkout = record.spec.checkouts?.[0]?.guest;
  if (!target.ok || (applied?.sessions === undefined && record.spec.shares.length === 0 && checkout === undefined))
    return target;
  await sendGitSettings({ ports, record, signal });
  const { findWorkdirShares } = await import('../shares/inspect.ts');
  const { prepareShares } = await import('../shares/upkeep.ts');
  const unprotected = await prepareShares(ports, record, { occasion: 'command', signal });
  const sessions = applied?.sessions && {
    forwardAgent: forwardsAgent(applied),
    loginShell: usesLoginShell(applied),
    ...(hasAutoPorts(applied) && { portsSinceMs: Date.parse(ports.clock.now()) }),
    workdirs: await findWorkdirShares(ports, record, applied),
  };
  return ok({
    ...target.value,
    ...(checkout !== undefined && { checkout }),
    ...(unprotected && { unprotected }),
    ...(sessions && { sessions }),
  });
}

/**
 * Finds a node's VM. Fails if the VM is known to be stopped or runs from another lab directory. Any other uncertainty
 * is left to the connection attempt, which gives a better answer.
 */
export async function findVm(ports: EnginePorts, query: NodeQuery): Promise<Result<FoundVm>> {
  const found = await findNode(ports, query);
  if (!found.ok) return found;
  const { record } = found.value;
  const target = vmTarget(ports.layout, record);
  const evidence = await observePatiently(ports, target);
  const refusals = vmRefusals({ ...found.value, evidence }, 'console');
  if (refusals.length > 0) return fail(...refusals);
  warnIfMonitorUnavailable(ports, record.name, evidence);
  return ok({ ...found.value, target, evidence });
}

/** Finds an existing node, whether or not it is running. */
export async function findNode(ports: EnginePorts, query: NodeQuery): Promise<Result<FoundNode>> {
  const lab = await readLab(ports, query.command);
  if (!lab.ok) return lab;
  const { state, lab: labRecord } = lab.value;
  const nodes = Object.values(state.nodes).filter((node) => node.phase !== 'destroyed');
  const name = query.node ?? defaultNode(state);
  if (name === undefined) return usageError('the lab has no control node; specify a node');
  const selected = selectNodes([name], { nodes, skipped: [] });
  if (!selected.ok) return selected;
  const record = nodes.find((node) => node.name === name);
  if (record === undefined) throw new Error(`selected node ${name} is not in the state`);
  return ok({ state, lab: labRecord, record, registration: registrationStatus(lab.value, record.name) });
}

/** The control node, or the only node. */
function defaultNode(state: LabState): string | undefined {
  const nodes = existingNodes(state);
  return nodes.find(({ name }) => name === state.lab?.control || nodes.length === 1)?.name;
}

/** Finds the selected nodes, whether or not they are running. */
export async function findNodes(
  ports: EnginePorts,
  query: { readonly scope: readonly string[] | null; readonly command: string },
): Promise<Result<ReadLab & { readonly records: readonly NodeRecord[] }>> {
  const lab = await readLab(ports, query.command);
  if (!lab.ok) return lab;
  const nodes = existingNodes(lab.value.state);
  const selected = selectNodes(query.scope, { nodes, skipped: [] });
  if (!selected.ok) return selected;
  return ok({ ...lab.value, records: nodes.filter(({ name }) => selected.value?.includes(name) ?? true) });
}

/** Returns the SSH targets of the selected nodes, or a failure for each node that is not running. */
export async function findGuests(
  ports: EnginePorts,
  query: { readonly scope: readonly string[] | null; readonly command: string; readonly signal: AbortSignal },
): Promise<Result<readonly GuestTarget[]>> {
  const lab = await findNodes(ports, query);
  if (!lab.ok) return lab;
  const { records } = lab.value;
  const evidence = await observeNodes(ports, records, { isPatient: true });
  for (const { name, uuid } of records) warnIfMonitorUnavailable(ports, name, evidence.get(uuid));
  const failures = records.flatMap((record) => {
    const registration = registrationStatus(lab.value, record.name);
    return vmRefusals({ ...lab.value, record, registration, evidence: evidence.get(record.uuid) }, 'login');
  });
  if (failures.length > 0) return fail(...failures);
  const prepared = await prepareLogins(ports, lab.value.state, records, query.signal);
  if (!prepared.ok) return prepared;
  return all(await Promise.all(records.map((record) => sessionEndpoint(ports, lab.value.lab, record, query.signal))));
}

/** Starts the lab's service if it has ended, and does the work that `--no-wait` has skipped. Fails only if the lab must be stopped. */
export async function prepareLogins(
  ports: EnginePorts,
  state: LabState,
  records: readonly NodeRecord[],
  signal: AbortSignal,
): Promise<Result<void>> {
  if (records.length === 0) return ok(undefined);
  const served = await requireService(ports, state, { command: 'service', signal });
  if (requiresStop(served)) return served;
  warnAboutService(ports, served);
  const due = records.filter(hasSkippedWork);
  if (due.length === 0) return ok(undefined);
  const { finishWaking } = await import('../lifecycle/finish-waking.ts');
  await finishWaking(ports, state, due, signal);
  return ok(undefined);
}

async function readLab(ports: EnginePorts, command: string): Promise<Result<ReadLab>> {
  const state = await readBestEffortState(ports);
  if (!state.ok) return markNothingChanged(state);
  const { state: labState, note } = state.value;
  if (note !== null) ports.events.emit({ kind: 'note', text: note });
  const lab = labState?.lab ?? null;
  if (labState === null || lab === null) return failWithoutLab(ports, command);
  return ok({ ...state.value, state: labState, lab });
}

function existingNodes(state: LabState | null): readonly NodeRecord[] {
  return sortedNodeRecords(state).filter((record) => record.phase !== 'destroyed');
}

/**
 * Updates the installed SSH configuration after a command that may have changed the lab. After a purge, removes the
 * Include line from `config`. The command has already finished, so callers treat the returned failures as warnings.
 */
export async function refreshSshConfig(
  ports: SshConfigPorts,
  finished: { readonly command: string; readonly config: string },
): Promise<readonly Failure[]> {
  const installed = await ports.sshConfig.current();
  // Most labs have no installed configuration, so avoid reading the state again.
  if (finished.command !== 'purge' && installed.ok && installed.value === null) return [];
  const state = await ports.store.read();
  if (!state.ok) return [];
  if (finished.command === 'purge' && state.value === null) {
    const excluded = await ports.sshConfig.exclude(finished.config);
    return excluded.ok ? [] : excluded.failures;
  }
  if (!installed.ok) return installed.failures;
  if (installed.value === null) return [];
  const config = renderLabSshConfig(ports.layout, state.value, 'install');
  if (!config.ok) return config.failures;
  // If the lab directory has moved, the Include line in the user's configuration must point to the new location.
  const includeUpdated = await ports.sshConfig.updateIncludeAfterMove(finished.config);
  const written = await ports.sshConfig.write(config.value.text, finished.config);
  return [includeUpdated, written].flatMap((result) => (result.ok ? [] : result.failures));
}

export interface LabSshConfig {
  readonly text: string;
  readonly hosts: readonly SshConfigHost[];
}

/** An installed configuration applies to every `ssh` of the user, so it has only NODE.LAB names. */
export type SshConfigUse = 'print' | 'install';

/** Renders the ssh_config text for the lab's nodes. */
export function renderLabSshConfig(layout: Layout, state: LabState | null, use: SshConfigUse): Result<LabSshConfig> {
  const all = sshConfigHosts(state, layout.name);
  const hosts = use === 'install' ? withQualifiedNames(all, layout.name) : all;
  const text = renderSshConfig(hosts, { home: layout.home, ...absoluteSshFiles(layout) });
  return text.ok ? ok({ text: text.value, hosts }) : text;
}

/** Returns a Host entry for each node that has an SSH port. With a lab name, each entry also matches NODE.LAB. */
export function sshConfigHosts(state: LabState | null, lab?: string): readonly SshConfigHost[] {
  const hosts = new Map(labHosts(state).map((host) => [host.name, host]));
  if (state === null || state.lab === null) return [];
  return existingNodes(state).flatMap(({ name, uuid, sshPort, address, labSettings }) => {
    if (sshPort === null) return [];
    // The login user comes from the lab-wide settings that the node was created with.
    const { user } = labSettings.envelope;
    const qualified = lab === undefined ? [] : [`${name}.${lab}`];
    const names = [name, ...(hosts.get(name)?.aliases ?? []), address, ...qualified];
    return [
      { names, uuid, user, port: sshPort, ...(forwardsAgent(state.lab?.applied[name]) && { forwardAgent: true }) },
    ];
  });
}

/** Lists the existing nodes in manifest order, with their most recently applied full names and aliases. */
export function labHosts(state: LabState | null): readonly LabHost[] {
  return existingNodes(state).map((record) => ({
    name: record.name,
    address: record.address,
    aliases: namesOf(state?.lab?.applied[record.name]?.spec ?? record.spec).slice(1),
  }));
}
