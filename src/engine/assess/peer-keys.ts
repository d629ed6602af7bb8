// Plans the last step of a creation, which sends the new host keys to the control node.
import type { NodeName } from '../../core/base/primitives.ts';
import { knowsPeer, pendingGuestUpdates } from '../../core/guest/pending.ts';
import { effectiveControlNode, peerUpdateTiming } from '../../core/plan/desired.ts';
import { peerUpdateActions } from '../../core/plan/steps.ts';
import type { LabState, NodeRecord } from '../../core/state/model.ts';
import { createSteps } from '../../core/state/operations.ts';
import { withSshPort } from '../../core/state/ssh-ports.ts';
import { warning } from '../../core/warnings/catalog.ts';
import type { NodeRun } from '../runtime/effects.ts';
import type { EnginePorts } from '../runtime/ports.ts';
import { announceFailures } from '../runtime/report.ts';
import type { Task } from '../runtime/scheduler.ts';
import type { Assessment } from './host.ts';
import type { NodeNeed } from './needs.ts';
import type { NewInstances } from './new-instances.ts';

/**
 * Returns no task if the step is not needed. A stopped control node causes a warning and receives the keys at its next
 * start.
 */
export function peerKeyTasks(
  ports: EnginePorts,
  { state, plan, needs, grants }: Assessment,
  instances: NewInstances,
): readonly Task[] {
  if (plan === null || state === null || state.lab === null) return [];
  const name = effectiveControlNode(plan, state.lab);
  if (name === null) return [];
  const controlNeed = needs.find((node) => node.name === name);
  const control =
    controlNeed?.need === 'replace' ? (controlNeed.others.replacement ?? instances.get(name)) : state.nodes[name];
  if (control === undefined) return [];
  const runsSetup = controlNeed !== undefined && controlNeed.need !== 'nothing' && controlNeed.need !== 'forward';
  // A node that gains the role holds no keys until its setup runs.
  if (!runsSetup && state.lab.control !== name) return [];
  // Setup already delivers the keys of new nodes. Only replaced nodes change their keys after that.
  const peers = needs
    .filter((node) => node.name !== name && (runsSetup ? node.need === 'replace' : !knowsHostKey(control, node)))
    .map((node) => node.name);
  const steps = createSteps(peerUpdateActions(grants, { control, peers }));
  const delivery = runsSetup ? 'now' : peerUpdateTiming(control, state.lab);
  if (steps.length > 0 && delivery === 'stopped')
    ports.events.emit({ kind: 'warning', node: name, warning: warning('control_node_stopped', { peers }) });
  if (steps.length === 0 || delivery !== 'now') return [];
  const onEnd = (run: NodeRun, after: LabState): void => {
    if (run.stage === 'introduce_peers') announceFailures(ports, name, run.failures);
    // Without other work, no result has been reported for the node yet.
    else if (controlNeed === undefined) announceKeys(ports, after, name);
  };
  return [{ node: name, steps, onEnd, when: (current) => isSetUp(current, control) }];
}

/** A replaced node gets a new key, and a partly created node may not have a key yet. */
function knowsHostKey(control: NodeRecord, { need, record, desired }: NodeNeed): boolean {
  if (need === 'replace' || record === null) return false;
  const hasKey = typeof record.hostKey.outputs.publicKey === 'string';
  const planned = desired === null || need === 'resize' ? record : withSshPort(record, desired.spec);
  return (hasKey || need !== 'create') && knowsPeer(control, planned);
}

function isSetUp({ nodes }: LabState, { name, uuid }: NodeRecord): boolean {
  const current = nodes[name];
  return current?.uuid === uuid && current.phase === 'committed' && current.guestSetup.state === 'complete';
}

function announceKeys({ events }: EnginePorts, state: LabState, node: NodeName): void {
  const record = state.nodes[node];
  const isPending = record !== undefined && pendingGuestUpdates(record, state).includes('peer_keys');
  events.emit({
    kind: 'node_finished',
    node,
    result: 'unchanged',
    detail: isPending ? null : 'peer host keys are up to date',
  });
}
