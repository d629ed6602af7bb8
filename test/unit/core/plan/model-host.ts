import type { ResolvedLab } from '../../../../src/core/manifest/model.ts';
import type { NodeName } from '../../../../src/core/base/primitives.ts';
import type { Action, Authorized, Grant } from '../../../../src/core/plan/actions.ts';
import { authorizeState } from '../../../../src/core/plan/authorize-state.ts';
import { authorize } from '../../../../src/core/plan/authorize.ts';
import type { Plan, PlannedCommand, PlanNode } from '../../../../src/core/plan/model.ts';
import { stepActions, type StepGrant } from '../../../../src/core/plan/steps.ts';
import type { NodeSpec } from '../../../../src/core/spec/spec.ts';
import { commitApplied } from '../../../../src/core/plan/desired.ts';
import type { NodeRecord, LabState } from '../../../../src/core/state/model.ts';
import { mapResources, type ResourceKind, type ResourceState } from '../../../../src/core/state/resources.ts';
import { converged, planOf, recordOf, uuidOf } from './model-lab.ts';

/** Simulates a power failure when the action budget runs out. */
export class Interrupted extends Error {}

/** A host backed only by lab state. Every action succeeds until the action budget runs out. */
export class ModelHost {
  state: LabState;
  readonly done: Action['kind'][] = [];
  private budget: number;
  private lives = 0;

  constructor(state: LabState, budget = Infinity) {
    this.state = state;
    this.budget = budget;
  }

  /** Restores the power. */
  resume(): void {
    this.budget = Infinity;
  }

  /** Runs a command. Throws if it is refused, because suggested commands must be permitted. */
  run(words: readonly string[], desired: ResolvedLab): void {
    const [command, ...names] = words;
    const scope = names.length === 0 ? null : names;
    if (command === 'destroy') {
      this.destroy(scope);
      return;
    }
    const plan = planOf(desired, this.state, { scope });
    const granted = authorize({ command: command as PlannedCommand, plan });
    if (!granted.ok) throw new Error(`${words.join(' ')}: ${JSON.stringify(granted.failures)}`);
    const lab = this.state.lab ?? { ...emptyDeployment(desired), control: plan.control };
    this.state = { ...this.state, lab };
    for (const grant of granted.value) this.perform(grant, plan);
    this.state = commitApplied(
      this.state,
      plan,
      granted.value.flatMap(({ node }) => node ?? []),
    );
  }

  private perform(grant: Authorized<Grant>, plan: Plan): void {
    const node = plan.nodes.find(({ name }) => name === grant.node);
    if (node === undefined || node.desired === null)
      throw new Error(`a grant for ${grant.node}, which no manifest wants`);
    const { spec } = node.desired;
    const labSettings = { envelope: plan.envelope, runtime: plan.runtime };
    if (grant.kind === 'create') this.create(grant, spec, labSettings);
    else if (grant.kind === 'converge') this.act(grant, node.name);
    else this.replace(grant, node, { spec, labSettings });
  }

  /** The model treats each of these grants as a single action. */
  private replace(grant: Grant, node: PlanNode, { spec, labSettings }: Pick<NodeRecord, 'spec' | 'labSettings'>): void {
    this.spend(grant.kind === 'resize' ? 'set_up_guest' : 'create_root_disk');
    this.put(recordOf(spec, { labSettings, uuid: grant.kind === 'resize' ? uuidIn(node) : this.freshUuid(spec.name) }));
  }

  private create(grant: Authorized<Grant>, spec: NodeSpec, labSettings: NodeRecord['labSettings']): void {
    const before = this.state.nodes[spec.name];
    if (before === undefined || before.phase === 'destroyed') {
      this.put(recordOf(spec, { labSettings, phase: 'creating', state: 'pending', uuid: this.freshUuid(spec.name) }));
    }
    this.act(grant, spec.name);
  }

  private destroy(scope: readonly string[] | null): void {
    const request = {
      command: 'destroy',
      state: this.state,
      scope,
      force: false,
      deletePersistent: false,
    } as const;
    const granted = authorizeState(request);
    if (!granted.ok) throw new Error(`destroy: ${JSON.stringify(granted.failures)}`);
    for (const grant of granted.value) {
      if (grant.node === null) continue;
      this.put({ ...this.record(grant.node), phase: 'destroying' });
      this.act(grant, grant.node);
    }
  }

  private act(grant: Authorized<Grant>, name: NodeName): void {
    const record = this.record(name);
    const vm = record.vm.state === 'complete' ? 'running' : 'not_running';
    for (const action of stepActions(grant as Authorized<StepGrant>, { record, vm, guest: 'not_asked' })) {
      this.spend(action.kind);
      this.put(after(this.record(name), action));
      if (action.kind === 'remove_node_record') this.state = withoutApplied(this.state, name);
    }
  }

  private spend(kind: Action['kind']): void {
    if (this.budget === 0) throw new Interrupted();
    this.budget -= 1;
    this.done.push(kind);
  }

  private record(name: string): NodeRecord {
    const record = this.state.nodes[name];
    if (record === undefined) throw new Error(`no record of ${name}`);
    return record;
  }

  private put(record: NodeRecord): void {
    this.state = { ...this.state, nodes: { ...this.state.nodes, [record.name]: record } };
  }

  private freshUuid(name: string): NodeRecord['uuid'] {
    this.lives += 1;
    return uuidOf(`${name}, life ${this.lives}`);
  }
}

function uuidIn(node: PlanNode): NodeRecord['uuid'] {
  if (node.committed === null) throw new Error(`${node.name} does not exist`);
  return node.committed.uuid;
}

function emptyDeployment(desired: ResolvedLab): NonNullable<LabState['lab']> {
  const { lab } = converged(desired);
  if (lab === null) throw new Error('no deployment');
  return { ...lab, applied: {} };
}

const partOf: { readonly [K in Action['kind']]?: ResourceKind } = {
  write_node_record: 'node_record',
  create_host_key: 'host_key',
  create_root_disk: 'root_disk',
  create_data_disk: 'data_disk',
  write_seed: 'seed',
  start_vm: 'vm',
  set_up_guest: 'guest',
  stop_vm: 'vm',
  remove_root_disk: 'root_disk',
  remove_data_disk: 'data_disk',
  retain_data_disk: 'data_disk',
  remove_seed: 'seed',
  remove_host_key: 'host_key',
  remove_node_record: 'node_record',
};

function after(record: NodeRecord, action: Action): NodeRecord {
  const disk = 'disk' in action ? action.disk : null;
  const state = stateAfter(action.kind);
  const changed = mapResources(record, (resource) =>
    resource.kind === partOf[action.kind] && resource.disk === disk ? { ...resource, state } : resource,
  );
  return { ...changed, phase: phaseAfter(record.phase, action.kind) };
}

function stateAfter(kind: Action['kind']): ResourceState {
  if (kind === 'retain_data_disk') return 'retained';
  return kind.startsWith('remove_') || kind === 'stop_vm' ? 'destroyed' : 'complete';
}

function phaseAfter(phase: NodeRecord['phase'], kind: Action['kind']): NodeRecord['phase'] {
  if (kind === 'remove_node_record') return 'destroyed';
  return kind === 'start_vm' ? 'committed' : phase;
}

function withoutApplied(state: LabState, name: string): LabState {
  const { lab } = state;
  const living = Object.values(state.nodes).some(({ phase }) => phase !== 'destroyed');
  if (lab === null || !living) return { ...state, lab: null };
  const applied = Object.fromEntries(Object.entries(lab.applied).filter(([key]) => key !== name));
  const [first] = Object.values(applied).sort((a, b) => a.order - b.order);
  const control = lab.control === name ? (first?.spec.name ?? null) : lab.control;
  return { ...state, lab: { ...lab, applied, control } };
}
