// Looks up the host ports that lead to a node. Never waits for the lock, and takes it only to start the lab's service again.
import type { NodeName } from '../../core/base/primitives.ts';
import { fail, failure, ok, type Result } from '../../core/errors/result.ts';
import { notRunning } from '../../core/plan/blockers.ts';
import { managementAddress, type PortForward, type Protocol } from '../../core/spec/spec.ts';
import { chosenPorts, isAutomatic, onChosenPort } from '../../core/state/host-ports.ts';
import type { NodeRecord } from '../../core/state/model.ts';
import { activeForwards, parseForward } from '../../core/state/queries.ts';
import { warning } from '../../core/warnings/catalog.ts';
import { findNode, findNodes } from '../../engine/guests/guests.ts';
import { autoForwards, findAutoPorts, warnAboutLostPorts } from '../../engine/inspect/forwards.ts';
import { vmTarget } from '../../engine/runtime/context.ts';
import type { EnginePorts } from '../../engine/runtime/ports.ts';
import { reviveService } from '../../engine/runtime/service-repair.ts';
import { awaitAutoPorts } from '../../engine/shares/watchers.ts';

interface PortQuery {
  readonly node: string | null;
  readonly signal: AbortSignal;
}

interface ForwardReport {
  readonly hostAddress: string;
  /** Null for an automatic forward that has never been open. */
  readonly hostPort: number | null;
  readonly guestAddress: string;
  readonly guestPort: number;
  readonly protocol: Protocol;
  /** Present if the forward is one of `vm_auto_ports`, and ends with its listener. */
  readonly session?: true;
}

interface NodeReport {
  readonly node: NodeName;
  /** If false, the ports are those that the next start will try. */
  readonly running: boolean;
}

export interface ForwardList extends NodeReport {
  readonly forwards: readonly ForwardReport[];
}

export interface PortReport extends NodeReport, ForwardReport {
  readonly hostPort: number;
}

export interface GuestPort {
  readonly guestPort: number;
  readonly protocol: Protocol;
}

export interface OpenForward extends PortForward {
  readonly node: NodeName;
}

/** Lists the forwards that the state records as open, and those of `vm_auto_ports`. `scope` is null for all nodes. */
export async function listOpenForwards(
  ports: EnginePorts,
  scope: readonly string[] | null,
): Promise<Result<readonly OpenForward[]>> {
  const lab = await findNodes(ports, { scope, command: 'tunnel' });
  if (!lab.ok) return lab;
  const forwardsOf = async (record: NodeRecord): Promise<readonly OpenForward[]> => {
    const forwards = [
      ...activeForwards(record).map(parseForward),
      ...(await autoForwards(ports, lab.value.lab, record)),
    ];
    return forwards.map((forward) => ({ ...forward, node: record.name }));
  };
  return ok((await Promise.all(lab.value.records.map(forwardsOf))).flat());
}

/** Lists a node's forwards by guest port. */
export async function listForwards(ports: EnginePorts, query: PortQuery): Promise<Result<ForwardList>> {
  const read = await readForwards(ports, query);
  if (!read.ok) return read;
  return read.value.automatic.ok ? ok(read.value.list) : read.value.automatic;
}

/** Of several forwards to the guest port, prefers that of `vm_auto_ports`, then that to the management address, then that from loopback. */
export async function findPort(
  ports: EnginePorts,
  query: PortQuery,
  { guestPort, protocol }: GuestPort,
): Promise<Result<PortReport>> {
  const read = await readForwards(ports, query);
  if (!read.ok) return read;
  const { forwards, ...about } = read.value.list;
  const forward = forwards.find((each) => each.guestPort === guestPort && each.protocol === protocol);
  if (forward === undefined) {
    if (!read.value.automatic.ok) return read.value.automatic;
    const hasOtherProtocol = forwards.some((each) => each.guestPort === guestPort);
    const fields = { node: about.node, isDefault: query.node === null, guestPort, protocol, hasOtherProtocol };
    return fail(failure('port_not_forwarded', fields));
  }
  const { hostPort } = forward;
  return hostPort === null ? fail(read.value.stopped) : ok({ ...about, ...forward, hostPort });
}

async function readForwards(ports: EnginePorts, { node, signal }: PortQuery) {
  const found = await findNode(ports, { node, command: 'port' });
  if (!found.ok) return found;
  const { state, lab, record, registration } = found.value;
  const { name } = record;
  const running = (await ports.hypervisor.observe(vmTarget(ports.layout, record))).kind !== 'not_running';
  const askedAtMs = Date.parse(ports.clock.now());
  if (running) await reviveService(ports, signal);
  const requested = lab.applied[name]?.ports ?? [];
  const chosen = chosenPorts(state, name, requested);
  const current = running
    ? activeForwards(record).map(parseForward)
    : requested.map((forward) => onChosenPort(forward, chosen));
  if (!running && current.length > 0)
    ports.events.emit({ kind: 'warning', node: name, warning: warning('forwards_not_open', { node: name }) });
  const declared = current.toSorted(compareByGuestPort).map(forwardReport);
  if (running) await awaitAutoPorts(ports, state, [record], signal);
  const automatic = running ? await findAutoPorts(ports, lab, record) : ok([]);
  const open = automatic.ok ? automatic.value : [];
  // A repair of the service has reported the later ones.
  warnAboutLostPorts(
    ports,
    name,
    open.filter(({ openedAtMs }) => openedAtMs < askedAtMs),
  );
  // A forward of `vm_auto_ports` is known to reach its listener.
  const forwards = [...open.map((each) => ({ ...forwardReport(each), session: true as const })), ...declared];
  const list = { node: name, running, forwards: forwards.sort((a, b) => a.guestPort - b.guestPort) };
  return ok({ list, automatic, stopped: notRunning(state, record, registration) });
}

function compareByGuestPort(left: PortForward, right: PortForward): number {
  const rank = ({ guestAddress, hostAddress }: PortForward): number =>
    (guestAddress === undefined ? 0 : 2) + (hostAddress === '127.0.0.1' ? 0 : 1);
  return left.guestPort - right.guestPort || rank(left) - rank(right) || left.hostPort - right.hostPort;
}

function forwardReport(forward: PortForward): ForwardReport {
  const { hostAddress, hostPort, guestAddress = managementAddress, guestPort, protocol = 'tcp' } = forward;
  return { hostAddress, hostPort: isAutomatic(forward) ? null : hostPort, guestAddress, guestPort, protocol };
}
