// Repairs the lab's service and its switch. Their configuration is derived from the state, so sending it again finishes an interrupted change.
import { ok, type Result } from '../../core/errors/result.ts';
import type { NodeReport, OperationReport } from '../../core/report/reports.ts';
import type { LabState } from '../../core/state/model.ts';
import { warning } from '../../core/warnings/catalog.ts';
import type { SwitchObservation } from '../../ports/network.ts';
import { switchConfig } from '../inspect/network.ts';
import { type LockRequest, withLock } from '../runtime/lock.ts';
import type { EnginePorts } from '../runtime/ports.ts';
import { repairService, resetLostConnections } from '../runtime/service-repair.ts';

/**
 * Runs a command that leaves nodes running, and adds repairs of the switch to its report. The first repair precedes the
 * command, because a VM that is blocked on a hung switch does not answer probes. Locks only if a repair is needed.
 */
export async function withSwitchRepair(
  ports: EnginePorts,
  request: LockRequest,
  run: () => Promise<Result<OperationReport>>,
): Promise<Result<OperationReport>> {
  const before = await repairSwitch(ports, request);
  if (!before.ok) return before;
  const result = await run();
  if (!result.ok || request.signal.aborted) return result;
  const report = result.value;
  const after = report.operationId === null ? before : await repairSwitch(ports, request);
  if (!after.ok) {
    const failures = after.failures.map((each) => ({ node: null, stage: 'network' as const, failure: each }));
    const status = report.status === 'complete' ? 'partial' : report.status;
    return ok({ ...report, status, failures: [...report.failures, ...failures] });
  }
  if (after.value.lacksHost)
    ports.events.emit({ kind: 'warning', node: null, warning: warning('host_not_connected', {}) });
  const broken = new Set([...before.value.broken, ...after.value.broken]);
  const hadNoGateway = new Set([...before.value.hadNoGateway, ...after.value.hadNoGateway]);
  const nodes = report.nodes.map((node): NodeReport => {
    if (!broken.has(node.name))
      return hadNoGateway.has(node.name) ? { ...node, repairs: [...node.repairs, 'reconnected to the gateway'] } : node;
    return after.value.remaining.includes(node.name)
      ? { ...node, warnings: [...node.warnings, warning('switch_not_connected', { node: node.name })] }
      : { ...node, repairs: [...node.repairs, 'reconnected to the network switch'] };
  });
  return ok({ ...report, nodes });
}

/** The nodes without a working link before and after a repair. */
interface Repair {
  readonly broken: readonly string[];
  readonly remaining: readonly string[];
  readonly hadNoGateway: readonly string[];
  /** The host should be connected, and still is not. */
  readonly lacksHost: boolean;
}

export async function repairSwitch(ports: EnginePorts, request: LockRequest): Promise<Result<Repair>> {
  const state = await readState(ports);
  const before = await inspectSwitch(ports, state);
  const served = state === null ? ok(undefined) : await repairService(ports, state, request);
  if (!served.ok) return served;
  const broken = before?.pending ?? [];
  const hadNoGateway = before?.gateway?.connected === false ? before.gateway.nodes : [];
  if (broken.length + hadNoGateway.length === 0 && before?.hostConnected !== false && !before?.isStale)
    return ok({ broken, hadNoGateway, remaining: [], lacksHost: false });
  const connected = await withLock(ports, request, async (session) => {
    const done = await ports.labSwitch.connect(session, switchConfig(ports, session.state), 'gateway');
    // A new service has done that already.
    const affected = before?.state === 'running' ? hadNoGateway.flatMap((name) => session.state.nodes[name] ?? []) : [];
    if (done.ok) await resetLostConnections(ports, session, affected);
    return done;
  });
  if (!connected.ok) return connected;
  const after = await inspectSwitch(ports, await readState(ports));
  return ok({ broken, hadNoGateway, remaining: after?.pending ?? [], lacksHost: after?.hostConnected === false });
}

async function readState({ store }: EnginePorts): Promise<LabState | null> {
  const state = await store.read();
  return state.ok ? state.value : null;
}

async function inspectSwitch(ports: EnginePorts, state: LabState | null): Promise<SwitchObservation | null> {
  if (state === null) return null;
  const config = switchConfig(ports, state);
  // A command that holds the lock may be about to connect its own nodes.
  return ports.labSwitch.inspect({ ...config, members: config.members.filter(({ isStarting }) => !isStarting) });
}
