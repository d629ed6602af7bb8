// Finds the nodes for the user's own Ansible command, corrects their clocks, and checks the guests afterwards.
import { appliedHostFields } from '../../core/ansible/connections.ts';
import { commandFacts } from '../../core/ansible/facts.ts';
import { type PlayedVm, playedVm } from '../../core/ansible/lost-handlers.ts';
import { describeFailures } from '../../core/errors/catalog.ts';
import { fail, failure, ok, type Result } from '../../core/errors/result.ts';
import type { FailedUnitOnNode } from '../../core/guest/failed-units.ts';
import { vmRefusals } from '../../core/plan/vm-conditions.ts';
import type { ProvisionedHost } from '../../core/provision/model.ts';
import { isRunning } from '../../core/provision/progress.ts';
import type { NodeRecord } from '../../core/state/model.ts';
import { guestSshPorts } from '../../core/state/ssh-ports.ts';
import { findNodes, prepareLogins } from '../../engine/guests/guests.ts';
import { catchUpClock } from '../../engine/inspect/clocks.ts';
import { checkAfterRun } from '../../engine/inspect/failed-units.ts';
import { filteredNodes } from '../../engine/inspect/network.ts';
import { registrationStatus } from '../../engine/inspect/state.ts';
import { observeNodes } from '../../engine/inspect/vms.ts';
import { type Containment, requireContained } from '../../engine/provision/containment.ts';
import { sshEndpoint } from '../../engine/runtime/context.ts';
import type { EnginePorts } from '../../engine/runtime/ports.ts';
import type { AnsibleTargets } from '../../ports/provision.ts';

export interface TargetQuery {
  readonly command: string;
  /** The nodes of the manifest. */
  readonly nodes: readonly (Containment & Pick<ProvisionedHost, 'hostKey'>)[];
}

export interface FoundTargets extends Pick<AnsibleTargets, 'hosts' | 'facts' | 'isWithoutLab'> {
  /** The time on the lab's host. Present if a node has a `vm_internet` list. */
  readonly filteredAt?: string;
  /** Absent without a lab. */
  readonly vms?: readonly PlayedVm[];
}

/**
 * A node that is stopped or paused stays a target, because a drill may want an unreachable server. `awaitClocks` may
 * return before the clocks are correct, if the caller holds back the first play until then.
 */
export async function findTargets(
  ports: EnginePorts,
  { command, nodes }: TargetQuery,
  signal: AbortSignal,
  awaitClocks = (correction: Promise<unknown>): unknown => correction,
): Promise<Result<FoundTargets>> {
  const lab = await findNodes(ports, { scope: null, command });
  if (!lab.ok) return lab;
  const { state, records } = lab.value;
  const created = nodes.flatMap((node) =>
    records.filter(({ name }) => name === node.name).map((record) => ({ ...node, record })),
  );
  if (created.length === 0) {
    // `up` refuses a manifest that lacks the lab's nodes.
    const advice = records.length === 0 ? { next: [['up']] } : { next: [], existing: records.map(({ name }) => name) };
    return fail(failure('not_created', { nodes: nodes.map(({ name }) => name), ...advice }));
  }
  const targets = created.map(({ name }) => name);
  const contained = await requireContained(ports, state, { command, signal, nodes, targets });
  if (!contained.ok) return contained;
  const evidence = await observeNodes(ports, records);
  const running: NodeRecord[] = [];
  const hosts = created.map(({ name, hostKey, record }) => {
    const registration = registrationStatus(lab.value, name);
    const problems = vmRefusals({ state, record, registration, evidence: evidence.get(record.uuid) }, 'login');
    if (problems.length === 0) running.push(record);
    else ports.events.emit({ kind: 'note', text: `paddock: ${describeFailures(problems)}` });
    const target = sshEndpoint(record);
    // The copy of a lab directory has the ports and keys of the original's VMs.
    const isOwn = problems.length === 0 || evidence.get(record.uuid)?.kind !== 'unknown';
    return {
      ...{ name, hostKey, address: record.address, guestSshPorts: guestSshPorts(record) },
      connection: target.ok && isOwn ? target.value : null,
      isSilent: problems.length > 0,
      ...appliedHostFields(state.lab?.applied[name]?.spec),
      privateInterface: record.guestSetup.outputs.privateInterface ?? undefined,
    };
  });
  const prepared = await prepareLogins(ports, state, running, signal);
  if (!prepared.ok) return prepared;
  const withoutFaults = running.filter((record) => vmRefusals({ record }, 'script').length === 0);
  await awaitClocks(Promise.all(withoutFaults.map((record) => catchUpClock(ports, record, { signal }))));
  return ok({
    hosts,
    facts: commandFacts(created, ports.identifiers.sha256),
    vms: created.map(({ record }) => playedVm(record)),
    ...(filteredNodes(state).length > 0 && { filteredAt: ports.clock.now() }),
  });
}

export interface PlayedNodes {
  /** The run may have locked Paddock out of these. */
  readonly changed: readonly string[];
  readonly reached: readonly string[];
}

export async function checkGuests(
  ports: EnginePorts,
  nodes: PlayedNodes,
  signal: AbortSignal,
): Promise<Result<readonly FailedUnitOnNode[]>> {
  const lab = await findNodes(ports, { scope: null, command: 'ansible' });
  if (!lab.ok) return lab;
  const usable = lab.value.records.filter(
    (record) => isRunning(record) && vmRefusals({ record }, 'script').length === 0,
  );
  const named = (names: readonly string[]): readonly NodeRecord[] => usable.filter(({ name }) => names.includes(name));
  return ok(await checkAfterRun(ports, { changed: named(nodes.changed), reached: named(nodes.reached) }, signal));
}
