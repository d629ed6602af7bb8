// Checks that the host can provide what the nodes need: free ports, tools, images, memory and disk space. Read-only.
import { type Result, ok, fail } from '../../core/errors/result.ts';
import { automaticPort, type PortForward } from '../../core/spec/spec.ts';
import { chosenPorts, isMovable, onChosenPort } from '../../core/state/host-ports.ts';
import type { LabState } from '../../core/state/model.ts';
import { hostPortKey, formatForward, activeForwards } from '../../core/state/queries.ts';
import type { PreflightResult } from '../preflight/findings.ts';
import { checkHumanMonitor, findPortConflicts, type ForwardRequest } from '../preflight/forwards.ts';
import { preflight } from '../preflight/preflight.ts';
import type { OperationInputs } from '../runtime/context.ts';
import type { EnginePorts } from '../runtime/ports.ts';
import { findYieldingForwards } from './host-ports.ts';
import type { NodeNeed, Review } from './needs.ts';
import { type HostNeed, launchesVm, preflightRequest, type Workload } from './workload.ts';

export interface HostRequest extends Workload {
  /** A busy port refuses the whole command, instead of failing only its node. */
  readonly isAllOrNothing?: boolean;
}

export interface HostAssessment {
  /** Null if no VM is started or resized. */
  readonly findings: PreflightResult | null;
  readonly inputs: OperationInputs;
}

/** A command that has passed every check. */
export interface Assessment extends Review, HostAssessment {
  readonly needs: readonly NodeNeed[];
}

export async function assessHost(ports: EnginePorts, request: HostRequest): Promise<Result<HostAssessment>> {
  const { needs, userData = new Map() } = request;
  const { fatal, byNode: portConflicts } = await findPortConflicts(ports, await forwardRequests(ports, request));
  const forwards = new Map(needs.map((node) => [node.name, node.forwards]));
  const inputs = { forwards, portConflicts, userData };
  const required = preflightRequest(ports, request);
  if (required === null) {
    const tools = needs.some(({ need }) => need === 'set_up') ? ports.guest.requireTools() : ok(undefined);
    const failures = [...(tools.ok ? [] : tools.failures), ...fatal];
    return failures.length > 0 ? fail(...failures) : ok({ findings: null, inputs });
  }
  const unsupported = await checkHumanMonitor(ports, required.arch, needs.filter(launchesVm));
  const findings = await preflight(ports, { ...required, portConflicts: [...fatal, ...unsupported] });
  return findings.ok ? ok({ findings: findings.value, inputs: { ...inputs, host: findings.value.host } }) : findings;
}

/** Lists the forwards whose host ports must be free. In a plan, a port that one of the VMs holds can pass to another. */
async function forwardRequests(
  ports: EnginePorts,
  { state, plan, needs, isAllOrNothing = false }: HostRequest,
): Promise<readonly ForwardRequest[]> {
  const heldInPlan = new Set(plan === null ? [] : needs.flatMap((node) => transferablePorts(state, node)));
  const service = needs.some((node) => node.forwards.length > 0 && opensPorts(node))
    ? await ports.labService.inspect()
    : null;
  const yielding = service?.state === 'running' ? service.autoHostPorts : [];
  const requests: ForwardRequest[] = [];
  for (const node of needs) {
    const { name, need, launched } = node;
    if (need === 'nothing') continue;
    const held = new Set([...heldPorts(node), ...heldInPlan]);
    const wanted = opensPorts(node) ? await forwardsToCheck(ports, state, node) : [];
    const forwards = wanted.filter(
      (each) => !held.has(portKey(each)) && (each.protocol === 'udp' || !yielding.includes(each.hostPort)),
    );
    const isDisruptive = need === 'replace' || need === 'resize' || (need === 'restart' && launched === 'own');
    requests.push({ node: name, forwards, isDisruptive: isDisruptive || isAllOrNothing });
  }
  return requests;
}

/** Any port will do for a movable forward, so only its address is checked. */
async function forwardsToCheck(
  ports: EnginePorts,
  state: LabState | null,
  node: HostNeed,
): Promise<readonly PortForward[]> {
  const { name, forwards } = node;
  const chosen = chosenPorts(state, name, forwards);
  const yielding = await findYieldingForwards(ports, state, node);
  const mayMove = (forward: PortForward): boolean => isMovable(forward, chosen) || yielding.has(forward);
  const movable = forwards.filter(mayMove);
  const byAddress = new Map(movable.map((forward) => [forward.hostAddress, { ...forward, hostPort: automaticPort }]));
  return [...forwards.filter((forward) => !mayMove(forward)), ...byAddress.values()];
}

/** A running VM does not give up the port of a movable forward that it keeps. */
function transferablePorts(state: LabState | null, node: HostNeed): readonly string[] {
  const chosen = chosenPorts(state, node.name, node.forwards);
  const movable = node.forwards.filter((forward) => isMovable(forward, chosen));
  const kept = new Set(movable.map((forward) => portKey(onChosenPort(forward, chosen))));
  return heldPorts(node).filter((port) => !kept.has(port));
}

function portKey(forward: PortForward): string {
  return hostPortKey(formatForward(forward));
}

/** Ignores the bind address, because a VM releases a port on one address before it binds it on another. */
function heldPorts({ launched, record, workingForwards = [] }: HostNeed): readonly string[] {
  return launched === 'own' && record !== null ? [...activeForwards(record), ...workingForwards].map(hostPortKey) : [];
}

/** An instance left by a recreate holds the node's ports. It is stopped or resumed before they are needed. */
function opensPorts(node: HostNeed): boolean {
  return node.launched !== 'other' && (launchesVm(node) || node.changesForwards);
}
