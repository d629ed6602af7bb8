// Turns the needs of nodes into a request for preflight: the instances to create, start, restart and resize.
import { givenUpDisks } from '../../core/plan/actions.ts';
import type { Plan } from '../../core/plan/model.ts';
import type { StepGrant } from '../../core/plan/steps.ts';
import type { NodeSpec } from '../../core/spec/spec.ts';
import type { LabState, NodeRecord } from '../../core/state/model.ts';
import { withShares } from '../../core/state/nodes.ts';
import { allInstances } from '../../core/state/queries.ts';
import { isStartDue } from '../../core/state/resize.ts';
import type { PlanCheckPorts, PreflightRequest } from '../preflight/findings.ts';
import { disksToReattach } from '../preflight/storage.ts';
import { addedDisksToReattach } from './added-disks.ts';
import { type Need, type NodeNeed, recordWithPendingResize } from './needs.ts';

/** A need without the observations that the host's checks ignore. A plan or a restore can supply it too. */
export type HostNeed = Omit<NodeNeed, 'grant' | 'evidence' | 'vm' | 'warnings'> & { readonly grant: StepGrant };

export interface Workload extends Partial<Pick<PreflightRequest, 'userData'>> {
  readonly state: LabState | null;
  readonly plan: Plan | null;
  readonly needs: readonly HostNeed[];
}

const needsWithPreflight: readonly Need[] = ['create', 'start', 'restart', 'replace', 'resize'];

/** Returns null if no VM is started or resized. */
export function preflightRequest(ports: PlanCheckPorts, workload: Workload): PreflightRequest | null {
  const { state, plan, userData = new Map() } = workload;
  const settings = plan ?? state?.lab ?? null;
  const nodes = workload.needs.filter(({ need }) => needsWithPreflight.includes(need));
  if (settings === null || nodes.length === 0) return null;
  const { envelope, runtime } = settings;
  const work: Work = { creates: [], replaces: [], disksToReattach: [], starts: [], restarts: [], resizes: [] };
  for (const node of nodes) {
    const { need, desired, record } = node;
    if (record !== null && need !== 'replace') addCurrentInstance(work, state, node, record);
    else if (desired !== null) addNewInstance(work, state, node, desired.spec);
  }
  // Even a stopped node must not trade working shares for shares that keep it from starting.
  const withNewShares = nodes.filter(({ grant }) => 'shares' in grant).map(({ name }) => name);
  const stoppedFirst = [...work.restarts, ...work.replaces].map(({ spec }) => spec.name);
  const specs = plan?.nodes.flatMap(({ desired }) => desired?.spec ?? []) ?? existingSpecs(state);
  return {
    ...work,
    arch: envelope.arch === 'native' ? ports.resources.arch() : envelope.arch,
    instances: state === null ? [] : allInstances(state),
    runtime,
    login: envelope,
    withOwnDns: nodes.filter(({ desired }) => desired?.hasOwnDns === true).map(({ name }) => name),
    withRequiredShares: [...withNewShares, ...stoppedFirst],
    sharesByNode: specs.map(({ name, shares }) => ({ node: name, shares })),
    portConflicts: [],
    userData,
  };
}

/** True if the node gets a new QEMU process. Any process that it has is stopped first. */
export function launchesVm({ need, grant, record, launched }: HostNeed): boolean {
  if (need === 'create' || need === 'start') return launched !== 'own';
  if (grant.kind !== 'resize') return need === 'restart' || need === 'replace';
  // A resize starts a stopped VM only if an earlier attempt has stopped it.
  return launched === 'none' ? record !== null && isStartDue(record) : grant.allowRestart;
}

type WorkList = 'creates' | 'replaces' | 'disksToReattach' | 'starts' | 'restarts' | 'resizes';
type Work = { readonly [List in WorkList]: PreflightRequest[List][number][] };

function addNewInstance(work: Work, state: LabState | null, node: HostNeed, spec: NodeSpec): void {
  const { record, grant, launched, others } = node;
  work.disksToReattach.push(...disksToReattach(spec, state, givenUpDisks(grant)));
  if (record !== null) work.replaces.push({ current: record, spec, launched: launched !== 'none' });
  // An unfinished replacement is checked like a partly created node.
  if (record !== null && others.replacement !== null) addLaunch(work, node, others.replacement);
  else work.creates.push(spec);
}

/** The instance is checked with the sizes and shares that the command gives it. */
function addCurrentInstance(work: Work, state: LabState | null, node: HostNeed, record: NodeRecord): void {
  const resized = recordWithPendingResize(node);
  const sized = resized ?? record;
  const instance = 'shares' in node.grant ? withShares(sized, node.grant.shares) : sized;
  work.disksToReattach.push(...addedDisksToReattach(state, node));
  if (resized !== null) work.resizes.push(instance);
  if (launchesVm(node)) addLaunch(work, node, instance);
}

function addLaunch(work: Work, { launched }: HostNeed, instance: NodeRecord): void {
  if (launched === 'none') work.starts.push(instance);
  else work.restarts.push(instance);
}

function existingSpecs(state: LabState | null): readonly NodeSpec[] {
  return Object.values(state?.nodes ?? {})
    .filter(({ phase }) => phase !== 'destroyed')
    .map(({ spec }) => spec);
}
