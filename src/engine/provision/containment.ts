// Keeps a run of the user's code within the lab: checks the settings beforehand, and reports the refusals afterwards.
import { isDeepStrictEqual } from 'node:util';
import type { NodeName } from '../../core/base/primitives.ts';
import { fail, failure, type Failure, ok, type Result } from '../../core/errors/result.ts';
import { loopbackPortsByNode } from '../../core/network/loopback-ports.ts';
import { refusedSince } from '../../core/network/refusals.ts';
import type { NodeChange } from '../../core/plan/changes.ts';
import type { ProvisionedHost, Provisioning } from '../../core/provision/model.ts';
import { serverAddressesOf } from '../../core/spec/addresses.ts';
import { compareAccess, entriesOnlyIn, writeAccess } from '../../core/spec/nics.ts';
import { existingNodeNames } from '../../core/state/groups.ts';
import { acceptLoopbackPorts } from '../../core/state/loopback-ports.ts';
import type { LabState } from '../../core/state/model.ts';
import { labServerAddresses } from '../../core/state/server-addresses.ts';
import { warning } from '../../core/warnings/catalog.ts';
import { filteredNodes, switchConfig } from '../inspect/network.ts';
import { readRefusals } from '../inspect/refusals.ts';
import { repairSwitch } from '../network/switch-repair.ts';
import { type LockRequest, withLock } from '../runtime/lock.ts';
import type { EnginePorts } from '../runtime/ports.ts';
import type { StepRunResult } from './run.ts';

/** The settings of a manifest's node that keep traffic inside the lab. */
export type Containment = Pick<
  ProvisionedHost,
  'name' | 'internet' | 'destinations' | 'serverAddresses' | 'loopbackPorts'
>;

interface Run extends LockRequest {
  /** All nodes of the manifest. */
  readonly nodes: readonly Containment[];
  /** The existing nodes on which the code will run. */
  readonly targets: readonly NodeName[];
}

/** The user's code must not reach a destination that the manifest denies, or the real server of a server address. */
export async function requireContained(ports: EnginePorts, state: LabState, run: Run): Promise<Result<unknown>> {
  const problem =
    findUnappliedAccess(state, run) ?? findUnappliedPorts(state, run) ?? findUnappliedAddresses(state, run);
  if (problem !== null) return fail(problem);
  // After an interrupted `up`, the switch can still have the previous settings.
  const usesSwitch = filteredNodes(state).length > 0 || labServerAddresses(state).length > 0;
  return usesSwitch ? repairSwitch(ports, { command: run.command, signal: run.signal }) : ok(undefined);
}

/** `provision` applies `vm_proxy`, so it also opens the proxy's port. `requireContained` must have passed. */
export async function openProxyPorts(
  ports: EnginePorts,
  state: LabState,
  { provisioning, targets, ...request }: Omit<Run, 'nodes'> & { readonly provisioning: Provisioning },
): Promise<Result<unknown>> {
  const loopbackPorts = loopbackPortsByNode(provisioning, ports.routing.addresses());
  const planned = { loopbackPorts, nodes: targets.map((name) => ({ name })) };
  if (isDeepStrictEqual(state.lab, acceptLoopbackPorts(state, planned).lab)) return ok(undefined);
  return withLock(ports, request, async (session) => {
    const committed = await session.commit((current) => acceptLoopbackPorts(current, planned));
    return committed.ok ? ports.labSwitch.connect(session, switchConfig(ports, session.state)) : committed;
  });
}

function findUnappliedAccess(state: LabState, { nodes, targets }: Run): Failure | null {
  const compared = nodes
    .filter(({ name }) => targets.includes(name))
    .map((wanted) => ({ name: wanted.name, wanted, actual: state.nodes[wanted.name]?.spec ?? {} }));
  const open = compared.filter(({ actual, wanted }) => compareAccess(actual, wanted) > 0);
  if (open.length > 0)
    return reloadRequired(open, ({ actual, wanted }) => ({
      kind: 'internet_closed',
      path: 'vm_internet',
      from: writeAccess(actual),
      to: writeAccess(wanted),
    }));
  const edited = compared
    .filter(({ actual, wanted }) => entriesOnlyIn(actual, wanted).length + entriesOnlyIn(wanted, actual).length > 0)
    .map(({ name }) => name);
  return edited.length > 0 ? failure('up_required', { nodes: edited, variable: 'vm_internet', scope: edited }) : null;
}

function findUnappliedPorts({ lab }: LabState, { nodes, targets }: Run): Failure | null {
  const edited = nodes
    .filter(({ name }) => targets.includes(name))
    .filter(({ name, loopbackPorts }) => String(loopbackPorts) !== String(lab?.applied[name]?.spec.loopbackPorts))
    .map(({ name }) => name);
  return edited.length > 0 ? failure('up_required', { nodes: edited, variable: 'vm_host_ports', scope: edited }) : null;
}

/** Any node can send to an address, so its holder need not be a target. An unapplied removal lets nothing out. */
function findUnappliedAddresses(state: LabState, { nodes, targets }: Run): Failure | null {
  const existing = existingNodeNames(state);
  const unapplied = nodes.filter((node) => {
    const applied = existing.includes(node.name)
      ? serverAddressesOf(state.lab?.applied[node.name]?.spec)
      : labServerAddresses(state);
    return serverAddressesOf(node).some((address) => !applied.includes(address));
  });
  if (unapplied.length === 0) return null;
  const holders = unapplied.filter(({ name }) => existing.includes(name));
  const unrouted = holders.filter(({ name }) => state.nodes[name]?.spec.defaultRoute === 'management');
  if (unrouted.length > 0)
    return reloadRequired(unrouted, ({ serverAddresses }) => ({
      kind: 'nic',
      path: 'vm_server_addresses',
      from: [],
      to: serverAddresses,
    }));
  // An `up` of any node accepts the addresses of the nodes that do not exist.
  const scope = holders.length > 0 ? holders.map(({ name }) => name) : targets;
  return failure('up_required', { nodes: unapplied.map(({ name }) => name), variable: 'vm_server_addresses', scope });
}

function reloadRequired<Node extends { readonly name: NodeName }>(
  nodes: readonly Node[],
  changeOf: (node: Node) => NodeChange,
): Failure {
  const names = nodes.map(({ name }) => name);
  const causes = nodes.map((node) => ({ name: node.name, changes: [changeOf(node)], isBlocked: false }));
  return failure('reload_required', { nodes: names, causes, next: [['reload', ...names]] });
}

/** A failed step names the refusals of its last attempt. Otherwise one warning counts those of all steps. */
export async function withRefusals(
  ports: EnginePorts,
  result: StepRunResult,
  startedAt: string,
): Promise<StepRunResult> {
  const refused = refusedSince(await readRefusals(ports, result.state, filteredNodes(result.state)), startedAt);
  if (refused.length === 0) return result;
  const recent = refusedSince(refused, result.lastRoundAt ?? startedAt);
  const failures = result.failures.map(
    (each): Failure => (each.reason === 'step_failed' && recent.length > 0 ? { ...each, refused: recent } : each),
  );
  if (!failures.some((each) => 'refused' in each)) {
    const hasFailed = failures.length > 0;
    ports.events.emit({
      kind: 'warning',
      node: null,
      warning: warning('destinations_refused', { refused, hasFailed }),
    });
  }
  return { ...result, failures, refused };
}
