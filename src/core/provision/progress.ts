// Decides which step a command runs next, and records how attempts ended.
import type { Instant, NodeName } from '../base/primitives.ts';
import { failure, type Failure } from '../errors/result.ts';
import { type LabState, type NodeRecord, recordEvent } from '../state/model.ts';
import { updateInstance } from '../state/nodes.ts';
import { recordedPower } from '../state/power.ts';
import { withAttempt, withProject, withResult } from '../state/provisioning.ts';
import type { StepAttempt, StepResult } from '../state/step-records.ts';
import { listTurns } from './blocks.ts';
import type { Provisioning, ProvisionStep } from './model.ts';
import type { HandlerOutcomes } from '../ansible/lost-handlers.ts';
import type { PlaybookReport } from '../ansible/playbook-report.ts';
import { planStep } from './status.ts';
import { runsOnControl } from './trees.ts';

/** They apply to a playbook step that the user has named. */
export interface ForcedOptions {
  /** Further arguments for Ansible, never empty. Such a run leaves the step's record unchanged. */
  readonly addedArguments?: readonly string[] | undefined;
  /** Ansible may use the user's terminal. */
  readonly terminal?: boolean | undefined;
}

/** The work that a command was asked to do. */
export interface Selection extends ForcedOptions {
  readonly provisioning: Provisioning;
  /** The steps to consider, in order. */
  readonly steps: readonly ProvisionStep[];
  readonly nodes: readonly NodeName[];
  /** The step that the user named. It runs whatever its status. */
  readonly forced: string | null;
}

/** An attempt with its nodes, as they were recorded when this command took it on. */
export interface Job extends ForcedOptions {
  readonly attempt: StepAttempt;
  readonly records: readonly NodeRecord[];
  /** Null if the attempt has already been started, by this command or an earlier one. */
  readonly step: ProvisionStep | null;
}

export interface JobOutcome {
  readonly job: Job;
  /** `absent`: nothing ran. `open`: the guest could not be asked, so the attempt stays recorded. */
  readonly status: StepResult['status'] | 'absent' | 'open' | 'rebooted';
  readonly failures: readonly Failure[];
  readonly playbook?: PlaybookReport;
  readonly handlers?: HandlerOutcomes;
}

/** The outcomes of the attempts that count for this command. */
export class Tally {
  readonly #outcomes = new Map<string, JobOutcome[]>();

  add(outcome: JobOutcome): void {
    const { attempt, records } = outcome.job;
    for (const { name } of records)
      this.#outcomes.set(`${name} ${attempt.step}`, [...this.of(attempt.step, name), outcome]);
  }

  of(step: string, node: NodeName): readonly JobOutcome[] {
    return this.#outcomes.get(`${node} ${step}`) ?? [];
  }
}

export type NextStep =
  | {
      readonly kind: 'run';
      readonly step: ProvisionStep;
      readonly records: readonly NodeRecord[];
      /** The step's serial block, or the step alone. */
      readonly group: readonly ProvisionStep[];
    }
  | { readonly kind: 'stop'; readonly failures: readonly Failure[] };

/** Returns the first step that is not finished on all selected nodes. No attempt may be open on them. */
export function findNextStep(state: LabState, selection: Selection, tally: Tally): NextStep {
  const manifestOrder = selection.provisioning.nodes.map(({ name }) => name);
  for (const { step, nodes, group } of listTurns(selection.steps, selection.nodes, manifestOrder)) {
    const { name } = step;
    const due: NodeRecord[] = [];
    const unknown: NodeName[] = [];
    const failures: Failure[] = [];
    for (const node of nodes) {
      const record = state.nodes[node];
      const plan = planStep(selection.provisioning, step, node, record);
      const outcomes = tally.of(name, node);
      const last = outcomes.at(-1);
      if (plan === null || (last?.status === 'done' && last.job.attempt.digest === plan.digest)) continue;
      if (record === undefined) return stop(notRunning(name, [node]));
      if (last?.status === 'unknown') unknown.push(node);
      else if (last?.status === 'absent' || (last?.status === 'failed' && outcomes.length > step.retries))
        failures.push(...last.failures);
      else if (plan.willRun || selection.forced === name) due.push(record);
      else if (plan.status === 'unknown') unknown.push(node);
    }
    if (unknown.length > 0) failures.push(failure('step_outcome_unknown', { step: name, nodes: unknown }));
    // The nodes of a playbook share one failure.
    if (failures.length > 0) return stop(...new Set(failures));
    const stopped = due.filter((record) => !isRunning(record)).map((record) => record.name);
    if (stopped.length > 0) return stop(notRunning(name, stopped));
    if (due.length > 0) return { kind: 'run', step, records: nextBatch(step, due), group };
  }
  return stop();
}

/** A serial step takes its first node in manifest order, whatever the order of the selection. */
function nextBatch({ serial, digests }: ProvisionStep, due: readonly NodeRecord[]): readonly NodeRecord[] {
  if (serial !== true) return due;
  return [...digests.keys()].flatMap((node) => due.find(({ name }) => name === node) ?? []).slice(0, 1);
}

function stop(...failures: readonly Failure[]): NextStep {
  return { kind: 'stop', failures };
}

function notRunning(step: string, nodes: readonly NodeName[]): Failure {
  return failure('step_blocked', { step, nodes, problem: 'the VM is not running' });
}

export function isRunning(record: NodeRecord): boolean {
  return record.phase === 'committed' && record.restoring === undefined && recordedPower(record) === 'running';
}

/** True if the node still has the VM process that it had in `earlier`. A restore, for one, replaces the process. */
export function hasSameVm(state: LabState | null, earlier: NodeRecord): boolean {
  const current = state?.nodes[earlier.name];
  return current?.uuid === earlier.uuid && current.process?.pid === earlier.process?.pid;
}

/** Groups the recorded attempts of the nodes. */
export function findOpenJobs(state: LabState, nodes: readonly NodeName[]): readonly Job[] {
  const jobs = new Map<string, Job>();
  for (const record of nodes.flatMap((name) => state.nodes[name] ?? [])) {
    const attempt = record.provisioning?.attempt;
    if (attempt === undefined) continue;
    // Each node reboots by itself.
    const key = attempt.reboot === 'due' ? record.name : attempt.id;
    jobs.set(key, { attempt, records: [...(jobs.get(key)?.records ?? []), record], step: null });
  }
  return [...jobs.values()];
}

export function beginJob(state: LabState, { attempt, records, step, addedArguments }: Job): LabState {
  // Without a recorded attempt, no result is recorded either.
  const begin = (record: NodeRecord): NodeRecord => (addedArguments ? record : withAttempt(record, attempt));
  const begun = records.reduce((next, { name, uuid }) => updateInstance({ node: name, uuid }, begin)(next), state);
  if (step === null || !runsOnControl(step)) return begun;
  const site = Object.values(state.nodes).find(({ uuid }) => uuid === attempt.runsIn);
  return site === undefined ? begun : updateInstance({ node: site.name, uuid: site.uuid }, withProject)(begun);
}

/** Ignores a node whose VM has been replaced since the attempt began, because the outcome describes the old VM. */
export function endJob(state: LabState, { job, status }: JobOutcome, at: Instant): LabState {
  const { attempt } = job;
  const { step, digest } = attempt;
  let next = state;
  for (const record of job.records) {
    const { name: node, uuid } = record;
    if (status === 'open' || !hasSameVm(state, record) || state.nodes[node]?.provisioning?.attempt?.id !== attempt.id)
      continue;
    const remaining = status === 'done' && attempt.reboot === 'after' ? ({ ...attempt, reboot: 'due' } as const) : null;
    next = updateInstance({ node, uuid }, (current) => withAttempt(current, remaining))(next);
    if (status !== 'absent' && status !== 'rebooted') next = recordResult(next, record, { step, digest, status, at });
  }
  return next;
}

export function recordResult(
  state: LabState,
  { name: node, uuid }: NodeRecord,
  result: StepResult,
  how: string = result.status,
): LabState {
  const { step, status, at } = result;
  return recordEvent(updateInstance({ node, uuid }, (current) => withResult(current, result))(state), {
    key: `provision/${state.version}/${node}/${step}`,
    at,
    kind: `provision.${status}`,
    node,
    operationId: null,
    text: `step ${step}: ${how}`,
  });
}
