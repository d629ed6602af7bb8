// Read-only probes of whether VMs are running, and warnings about their monitors, disks and shares.
import pLimit from 'p-limit';
import type { NodeName, Uuid } from '../../core/base/primitives.ts';
import { fail, ok, type Result } from '../../core/errors/result.ts';
import { vmRefusals, type VmWork } from '../../core/plan/vm-conditions.ts';
import { type Evidence, findMonitorProblem } from '../../core/recovery/evidence.ts';
import { hasInternet } from '../../core/spec/nics.ts';
import type { NodeRecord } from '../../core/state/model.ts';
import type { ProcessIdentity } from '../../core/state/process-identity.ts';
import { findInstance, type InstanceRef } from '../../core/state/queries.ts';
import { type Warning, warning } from '../../core/warnings/catalog.ts';
import type { Hypervisor, VmTarget } from '../../ports/backend.ts';
import type { Clock } from '../../ports/host.ts';
import type { StateStore } from '../../ports/state.ts';
import { vmTarget } from '../runtime/context.ts';
import type { EnginePorts } from '../runtime/ports.ts';
import {
  openFileWarnings,
  replacedSourceWarnings,
  shareServerWarnings,
  staleMappingWarnings,
} from '../shares/inspect.ts';
import { findDeletedDisks, deletedDiskWarnings } from './disks.ts';

const maxParallelProbes = 32;
const maxProbeAttempts = 3;
const retryDelayMs = 1_000;
/** A QEMU that is merely slow, or that serves many clients, can miss the short timeout of every probe. */
const confirmationTimeoutMs = 20_000;

/** Probes the VMs of these nodes without taking the lock. Returns the evidence by UUID. */
export async function observeNodes(
  ports: EnginePorts,
  records: readonly NodeRecord[],
  /** `retry` retries inconclusive probes. Commands that change the VMs set it. Logins set `isPatient`. */
  { retry = false, isPatient = false }: { readonly retry?: boolean; readonly isPatient?: boolean } = {},
): Promise<ReadonlyMap<Uuid, Evidence>> {
  const limit = pLimit(maxParallelProbes);
  const probe = (target: VmTarget) => {
    if (retry) return observeWithRetry(ports, target);
    return isPatient ? observePatiently(ports, target) : ports.hypervisor.observe(target);
  };
  const evidence = await Promise.all(
    records.map((record) => limit(async () => [record.uuid, await probe(vmTarget(ports.layout, record))] as const)),
  );
  return new Map(evidence);
}

/**
 * Probes a VM and retries while the result is unknown. Contradictory evidence is retried too, because an exiting
 * process leaves the process table before its file locks are released.
 */
export async function observeWithRetry(
  ports: { readonly hypervisor: Pick<Hypervisor, 'observe'>; readonly clock: Pick<Clock, 'sleep'> },
  target: VmTarget,
): Promise<Evidence> {
  let evidence = await ports.hypervisor.observe(target);
  for (let attempt = 1; attempt < maxProbeAttempts && isRetryable(evidence); attempt += 1) {
    await ports.clock.sleep(retryDelayMs);
    evidence = await ports.hypervisor.observe(target);
  }
  return evidence;
}

/** A monitor serves one client at a time, so parallel commands must wait their turn before they call the VM hung. */
export function observePatiently({ hypervisor }: Pick<EnginePorts, 'hypervisor'>, target: VmTarget): Promise<Evidence> {
  return hypervisor.observe(target, { monitorTimeoutMs: confirmationTimeoutMs });
}

function isRetryable(evidence: Evidence): boolean {
  return evidence.kind === 'unknown' && evidence.why !== 'identity_unverifiable' && evidence.why !== 'other_home';
}

/**
 * Returns true if the latest state assigns this process to the instance, which means that a command has taken
 * responsibility for it. Returns false if the state is unreadable.
 */
export async function isRecordedProcess(
  store: Pick<StateStore, 'read'>,
  instance: InstanceRef,
  { pid, startTime }: ProcessIdentity,
): Promise<boolean> {
  const read = await store.read();
  if (!read.ok || read.value === null) return false;
  const recorded = findInstance(read.value, instance)?.process;
  return recorded?.pid === pid && recorded.startTime === startTime;
}

/** Returns warnings about changes on the host to the disks and shares of a running VM. */
export async function runningVmWarnings(ports: EnginePorts, record: NodeRecord): Promise<readonly Warning[]> {
  return [
    ...deletedDiskWarnings(ports, record, findDeletedDisks(ports, record)),
    ...openVmWarnings(ports, record),
    ...(await shareWarnings(ports, record)),
  ];
}

/** Reads the VM's command line. The state may have been restored from a copy. */
export function openVmWarnings({ hypervisor }: EnginePorts, { spec, ...record }: NodeRecord): readonly Warning[] {
  if (hasInternet(spec)) return [];
  const isOpen = hypervisor.listVms(record.process?.pid).some((vm) => vm.uuid === record.uuid && !vm.isRestricted);
  return isOpen ? [warning('closed_node_open', { node: record.name })] : [];
}

export async function shareWarnings(ports: EnginePorts, record: NodeRecord): Promise<readonly Warning[]> {
  const serverWarnings = shareServerWarnings(ports, record);
  // An exited server is the more serious problem, and the same restart fixes both.
  return serverWarnings.length > 0
    ? serverWarnings
    : [
        ...(await replacedSourceWarnings(ports, record)),
        ...staleMappingWarnings(record),
        ...openFileWarnings(ports, record),
      ];
}

/** Emits a warning if the evidence shows that the VM's monitor is unavailable. */
export function warnIfMonitorUnavailable(
  { events }: Pick<EnginePorts, 'events'>,
  node: NodeName,
  evidence: Evidence | undefined,
): void {
  for (const each of monitorWarnings(evidence)) events.emit({ kind: 'warning', node, warning: each });
}

export function monitorWarnings(evidence: Evidence | undefined): readonly Warning[] {
  const problem = findMonitorProblem(evidence);
  return problem === null ? [] : [warning('monitor_unavailable', problem)];
}

/** Observes the VMs, and fails unless all accept the work. VMs of unknown status are reported alone. */
export async function requireVms(
  ports: EnginePorts,
  work: VmWork,
  nodes: readonly { readonly record: NodeRecord }[],
): Promise<Result<ReadonlyMap<Uuid, Evidence>>> {
  const records = nodes.map(({ record }) => record);
  const vms = await observeNodes(ports, records, { retry: true });
  for (const each of ['reset', work] as const) {
    const failures = records.flatMap((record) => vmRefusals({ record, evidence: vms.get(record.uuid) }, each));
    if (failures.length > 0) return fail(...failures);
  }
  return ok(vms);
}
