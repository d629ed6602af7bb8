// Checks that the host can provide what the nodes need: free ports, tools, images, memory and disk space. Read-only.
import { type Result, ok, fail } from '../../core/errors/result.ts';
import { givenUpDisks } from '../../core/plan/actions.ts';
import type { Plan } from '../../core/plan/model.ts';
import { automaticPort, type NodeSpec, type PortForward } from '../../core/spec/spec.ts';
import { chosenPorts, isMovable, onChosenPort } from '../../core/state/host-ports.ts';
import type { LabState, NodeRecord } from '../../core/state/model.ts';
import { withShares } from '../../core/state/nodes.ts';
import { hostPortKey, formatForward, activeForwards } from '../../core/state/queries.ts';
import { isStartDue } from '../../core/state/resize.ts';
import type { PreflightRequest, PreflightResult, PlannedReplacement, DiskToReattach } from '../preflight/findings.ts';
import { checkHumanMonitor, findPortConflicts, type ForwardRequest } from '../preflight/forwards.ts';
import { preflight } from '../preflight/preflight.ts';
import { disksToReattach } from '../preflight/storage.ts';
import type { OperationInputs } from '../runtime/context.ts';
import type { EnginePorts } from '../runtime/ports.ts';
import { addedDisksToReattach } from './added-disks.ts';
import { type NodeNeed, type Review, recordWithPendingResize } from './needs.ts';

/** The fields of a need that matter to the host. */
export type HostNeed = Pick<NodeNeed, 'name' | 'need' | 'record' | 'launched' | 'forwards'> & Partial<NodeNeed>;

export interface HostRequest {
  readonly state: LabState | null;
  readonly plan: Plan | null;
  readonly needs: readonly HostNeed[];
  /** The contents of the manifest's user-data files, by SHA-256. */
  readonly userData?: PreflightRequest['userData'];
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
  const { fatal, byNode: portConflicts } = await findPortConflicts(ports, forwardRequests(request));
  const forwards = new Map(needs.map((node) => [node.name, node.forwards]));
  const inputs = { forwards, portConflicts, userData };
  const required = preflightRequest(ports, request);
  if (required === null) {
    const tools = needs.some(({ need }) => need === 'set_up') ? ports.guest.requireTools() : ok(undefined);
    const failures = [...(tools.ok ? [] : tools.failures), ...fatal];
    return failures.length > 0 ? fail(...failures) : ok({ findings: null, inputs });
  }
  const unsupported = await checkHumanMonitor(ports, required.arch, needs.filter(mayLaunch));
  const findings = await preflight(ports, { ...required, userData, portConflicts: [...fatal, ...unsupported] });
  return findings.ok ? ok({ findings: findings.value, inputs: { ...inputs, host: findings.value.host } }) : findings;
}

/** Lists the forwards whose host ports must be free. In a plan, a port that one of the VMs holds can pass to another. */
function forwardRequests({ state, plan, needs, isAllOrNothing = false }: HostRequest): readonly ForwardRequest[] {
  const heldInPlan = new Set(plan === null ? [] : needs.flatMap((node) => transferablePorts(state, node)));
  const requests: ForwardRequest[] = [];
  for (const node of needs) {
    const { name, need, launched } = node;
    if (need === 'nothing') continue;
    const held = new Set([...heldPorts(node), ...heldInPlan]);
    const forwards = opensPorts(node) ? forwardsToCheck(state, node).filter((each) => !held.has(portKey(each))) : [];
    const isDisruptive = need === 'replace' || need === 'resize' || (need === 'restart' && launched === 'own');
    requests.push({ node: name, forwards, isDisruptive: isDisruptive || isAllOrNothing });
  }
  return requests;
}

/** Any port will do for a movable forward, so only its address is checked. */
function forwardsToCheck(state: LabState | null, { name, forwards }: HostNeed): readonly PortForward[] {
  const chosen = chosenPorts(state, name, forwards);
  const movable = forwards.filter((forward) => isMovable(forward, chosen));
  const byAddress = new Map(movable.map((forward) => [forward.hostAddress, { ...forward, hostPort: automaticPort }]));
  return [...forwards.filter((forward) => !isMovable(forward, chosen)), ...byAddress.values()];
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

function opensPorts(node: HostNeed): boolean {
  const { need, launched } = node;
  // An instance left by a recreate holds the node's ports. It is stopped or resumed before they are needed.
  if (launched === 'other') return false;
  if (need === 'create' || need === 'start') return launched === 'none';
  return need === 'restart' || need === 'replace' || mayRestart(node) || node.changesForwards === true;
}

function mayLaunch(node: HostNeed): boolean {
  const { need, launched } = node;
  if (need === 'create' || need === 'start') return launched !== 'own';
  return need === 'restart' || need === 'replace' || mayRestart(node);
}

function mayRestart({ need, grant }: HostNeed): boolean {
  return need === 'resize' && grant?.kind === 'resize' && grant.allowRestart;
}

/** Returns null if no VM is started or resized. */
function preflightRequest(
  ports: EnginePorts,
  { state, plan, needs }: HostRequest,
): Omit<PreflightRequest, 'portConflicts' | 'userData'> | null {
  const settings = plan ?? state?.lab ?? null;
  const launching = needs.filter(({ need }) => ['create', 'start', 'restart', 'replace', 'resize'].includes(need));
  if (settings === null || launching.length === 0) return null;
  const { envelope, runtime } = settings;
  const work: Work = { creates: [], replaces: [], disksToReattach: [], starts: [], restarts: [], resizes: [] };
  for (const node of launching) addWork(work, node, state);
  const specs = plan?.nodes.flatMap(({ desired }) => desired?.spec ?? []) ?? existingSpecs(state);
  return {
    ...work,
    arch: envelope.arch === 'native' ? ports.resources.arch() : envelope.arch,
    labId: state?.lab?.id ?? null,
    runtime,
    login: envelope,
    withOwnDns: needs.filter(({ desired }) => desired?.hasOwnDns === true).map(({ name }) => name),
    sharesByNode: specs.map(({ name, shares }) => ({ node: name, shares })),
  };
}

function existingSpecs(state: LabState | null): readonly NodeSpec[] {
  return Object.values(state?.nodes ?? {})
    .filter(({ phase }) => phase !== 'destroyed')
    .map(({ spec }) => spec);
}

/** `PreflightRequest` describes the lists. */
interface Work {
  readonly creates: NodeSpec[];
  readonly replaces: PlannedReplacement[];
  readonly disksToReattach: DiskToReattach[];
  readonly starts: NodeRecord[];
  readonly restarts: NodeRecord[];
  readonly resizes: NodeRecord[];
}

function addWork(work: Work, node: HostNeed, state: LabState | null): void {
  const { need, record, desired = null, grant, launched } = node;
  const addLaunch = (instance: NodeRecord, { startsIfStopped = true, stopsFirst = true }): void => {
    if (launched === 'none' && startsIfStopped) work.starts.push(instance);
    if (launched !== 'none' && stopsFirst) work.restarts.push(instance);
  };
  if (desired !== null && (record === null || need === 'replace')) {
    const replacement = record === null ? null : (node.others?.replacement ?? null);
    work.disksToReattach.push(...disksToReattach(desired.spec, state, givenUpDisks(grant)));
    if (record !== null) work.replaces.push({ current: record, spec: desired.spec, launched: launched !== 'none' });
    // An unfinished replacement is checked like a partly created node.
    if (replacement === null) work.creates.push(desired.spec);
    else addLaunch(replacement, {});
    return;
  }
  if (record === null) return;
  work.disksToReattach.push(...addedDisksToReattach(state, node));
  const resized = recordWithPendingResize(node);
  const sized = resized ?? record;
  const instance = grant !== undefined && 'shares' in grant ? withShares(sized, grant.shares) : sized;
  if (resized !== null) work.resizes.push(instance);
  if (need === 'resize') addLaunch(instance, { startsIfStopped: isStartDue(instance), stopsFirst: mayRestart(node) });
  else addLaunch(instance, { stopsFirst: need === 'restart' || launched === 'other' });
}
