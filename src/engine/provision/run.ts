// Runs provisioning steps in order. A step can take hours, so the lock is held only between steps: one commit records
// how the last attempts ended and which attempts begin.
import pLimit from 'p-limit';
import { playedVm } from '../../core/ansible/lost-handlers.ts';
import { mergeReports } from '../../core/ansible/playbook-report.ts';
import type { Uuid } from '../../core/base/primitives.ts';
import { fail, failure, type Failure, ok, type Result } from '../../core/errors/result.ts';
import type { FailedUnitOnNode } from '../../core/guest/failed-units.ts';
import { findUnmountedDisks } from '../../core/guest/unmounted-disks.ts';
import type { Refusal } from '../../core/network/refusals.ts';
import { recordManifestChanges } from '../../core/provision/manifest-changes.ts';
import {
  beginJob,
  endJob,
  findNextStep,
  findOpenJobs,
  hasSameVm,
  isRunning,
  type Job,
  type JobOutcome,
  type NextStep,
  type Selection,
  Tally,
} from '../../core/provision/progress.ts';
import type { LabState, NodeRecord } from '../../core/state/model.ts';
import type { StepAttempt } from '../../core/state/step-records.ts';
import type { GuestInfo } from '../../ports/guest.ts';
import { withLock } from '../runtime/lock.ts';
import { defaultParallel } from '../runtime/parallel.ts';
import type { BetweenSteps, EnginePorts, RunOptions } from '../runtime/ports.ts';
import { StepClocks } from './clocks.ts';
import { type BootedGuests, waitForCloudInit } from './cloud-init.ts';
import { executeJob } from './job.ts';
import { trackHandlers } from './lost-handlers.ts';
import { RoundPayloads } from './payloads.ts';
import type { Secrets } from './preflight.ts';
import { findUnmountedShares } from '../shares/provision.ts';

const maxParallelJobs = 32;
const pollMs = 500;
const retryDelayMs = 5000;
/** No step runs for longer. */
const maxWaitMs = 24 * 3_600_000;
const neverAborted = new AbortController().signal;

export interface StepRun extends Selection, RunOptions {
  readonly command: string;
  readonly secrets: Secrets;
  readonly between?: BetweenSteps | undefined;
}

export interface StepRunResult {
  readonly state: LabState;
  readonly tally: Tally;
  readonly failures: readonly Failure[];
  /** When the last attempts began. */
  readonly lastRoundAt?: string | undefined;
  readonly refused?: readonly Refusal[];
  readonly failedUnits?: readonly FailedUnitOnNode[];
}

type Round =
  | { readonly kind: 'jobs'; readonly jobs: readonly Job[] }
  | { readonly kind: 'pause'; readonly step: string }
  | { readonly kind: 'wait'; readonly attempt: StepAttempt }
  | { readonly kind: 'cloud_init'; readonly records: readonly NodeRecord[] }
  | Extract<NextStep, { readonly kind: 'stop' }>;

/** Takes no lock if `initial` shows that there is nothing to do. */
export async function runSteps(ports: EnginePorts, initial: LabState, run: StepRun): Promise<StepRunResult> {
  const tally = new Tally();
  let state = initial;
  let lastRoundAt: string | undefined;
  let outcomes: readonly JobOutcome[] = [];
  const booted = new Map<Uuid, GuestInfo>();
  const clocks = new StepClocks(ports, run.signal);
  let round = planRound(ports, state, { run, tally, outcomes, booted });
  if (round.kind === 'stop' && recordManifestChanges(state, run) === state)
    return { state, tally, failures: round.failures };
  for (;;) {
    if (round.kind === 'cloud_init') {
      const askedAt = ports.clock.now();
      const answers = await waitForCloudInit(ports, round.records, run.signal);
      if (!answers.ok) return { state, tally, failures: answers.failures };
      for (const [uuid, info] of answers.value) booted.set(uuid, info);
      clocks.addAnswers(round.records, answers.value, askedAt);
    }
    const advanced = await advance(ports, { run, tally, outcomes, booted });
    if (!advanced.ok)
      return { state, tally, failures: [...outcomes.flatMap((each) => each.failures), ...advanced.failures] };
    ({ state, round } = advanced.value);
    outcomes = [];
    if (round.kind === 'cloud_init') continue;
    if (round.kind === 'stop') return { state, tally, failures: round.failures, lastRoundAt };
    if (round.kind === 'pause') {
      await run.between?.pause(round.step, state);
      continue;
    }
    if (round.kind === 'wait') {
      const waited = await waitForOwner(ports, round.attempt, run);
      if (!waited.ok) return { state, tally, failures: waited.failures };
      continue;
    }
    if (round.jobs.some((job) => isRetry(job, tally))) await ports.clock.sleep(retryDelayMs, run.signal);
    lastRoundAt = ports.clock.now();
    const context = { ports, run, state, clocks, payloads: new RoundPayloads(ports) };
    const limit = pLimit(run.parallel ?? parallelJobs(ports, round.jobs));
    outcomes = await Promise.all(round.jobs.map((job) => limit(executeJob, context, job)));
    await context.payloads.close();
    outcomes = await addLostHandlers(ports, state, outcomes);
    // The failure of an earlier command's attempt is history: this command runs the step again.
    for (const outcome of outcomes) if (outcome.job.step !== null || outcome.status === 'done') tally.add(outcome);
    const rebooted = outcomes.flatMap(({ job, status }) => (status === 'rebooted' ? job.records : []));
    for (const { uuid } of rebooted) booted.delete(uuid);
  }
}

/** `state` is from the start of the round. An open attempt is tracked by the command that learns its end. */
async function addLostHandlers(
  ports: EnginePorts,
  state: LabState,
  outcomes: readonly JobOutcome[],
): Promise<readonly JobOutcome[]> {
  const vms = Object.values(state.nodes).map(playedVm);
  const tracked: JobOutcome[] = [];
  for (const outcome of outcomes) {
    const { handlers, status, playbook = mergeReports([]) } = outcome;
    const hasEnded = handlers !== undefined && status !== 'open';
    const lostHandlers = hasEnded
      ? await trackHandlers(ports, { ...handlers, vms, hasSucceeded: status === 'done' })
      : [];
    tracked.push(lostHandlers.length === 0 ? outcome : { ...outcome, playbook: { ...playbook, lostHandlers } });
  }
  return tracked;
}

/** Emulated guests that reboot have the same limit as those that start. */
function parallelJobs({ resources }: EnginePorts, jobs: readonly Job[]): number {
  const rebootsEmulatedGuest = jobs.some(
    ({ attempt, records }) => attempt.reboot === 'due' && records.some(({ machine }) => machine?.accelerator === 'tcg'),
  );
  return rebootsEmulatedGuest ? defaultParallel(resources.cpus(), { isEmulated: true, boots: true }) : maxParallelJobs;
}

function isRetry({ step, records }: Job, tally: Tally): boolean {
  return step !== null && records.some(({ name }) => tally.of(step.name, name).at(-1)?.status === 'failed');
}

interface Progress {
  readonly run: StepRun;
  readonly tally: Tally;
  /** Of the last round. */
  readonly outcomes: readonly JobOutcome[];
  /** The instances in which cloud-init is known to have finished. */
  readonly booted: BootedGuests;
}

/** Commits the outcomes, together with the attempts of the next round. */
async function advance(ports: EnginePorts, progress: Progress): Promise<Result<{ state: LabState; round: Round }>> {
  const { run, outcomes } = progress;
  // Taking the lock of a purged lab would create its directory again.
  const read = await ports.store.read();
  if (!read.ok) return read;
  if (read.value === null) return fail(failure('no_deployment', { command: run.command }));
  const signal = outcomes.length > 0 ? neverAborted : run.signal;
  return withLock(ports, { command: run.command, signal, whenFull: 'delete_old_versions' }, async (session) => {
    const at = ports.clock.now();
    const recordOutcomes = (state: LabState): LabState =>
      recordManifestChanges(
        outcomes.reduce((next, outcome) => endJob(next, outcome, at), state),
        run,
      );
    const round = planRound(ports, recordOutcomes(session.state), progress);
    const jobs = round.kind === 'jobs' ? round.jobs : [];
    // Both calls are made in the same tick, so they share one commit.
    const [committed] = await Promise.all([
      session.commit((state) => jobs.reduce(beginJob, recordOutcomes(state))),
      session.release(),
    ]);
    return committed.ok ? ok({ state: committed.value, round }) : committed;
  });
}

function planRound(ports: EnginePorts, state: LabState, { run, tally, outcomes, booted }: Progress): Round {
  const unrecorded = outcomes.flatMap((outcome) => unrecordedFailures(state, outcome));
  if (run.signal.aborted || unrecorded.length > 0) {
    const others = outcomes.flatMap(({ status, failures }) => (status === 'open' ? [] : failures));
    return { kind: 'stop', failures: [...others, ...unrecorded] };
  }
  const owner = ports.processes.self();
  const busy = Object.values(state.nodes)
    .flatMap(({ provisioning }) => provisioning?.attempt ?? [])
    .find((attempt) => hasOtherOwner(ports, attempt));
  const open = findOpenJobs(state, run.nodes);
  const next = open.length > 0 ? null : findNextStep(state, run, tally);
  if (next?.kind === 'stop') return next;
  if (busy !== undefined) return { kind: 'wait', attempt: busy };
  if (next === null) return { kind: 'jobs', jobs: open.map((job) => ({ ...job, attempt: { ...job.attempt, owner } })) };
  // Inside a serial block, the nodes have finished different steps, so a pause can only precede it.
  const names = next.group.filter(({ digests }) => digests.size > 0).map((step) => step.name);
  const [name = next.step.name] = names;
  const hasBegun = names.some((step) => run.nodes.some((node) => tally.of(step, node).length > 0));
  if (hasBegun || run.between?.wantsPause(name) !== true) return newJobs(ports, state, next, { run, booted });
  const booting = Object.values(state.nodes).filter((record) => isRunning(record) && !booted.has(record.uuid));
  return booting.length > 0 ? { kind: 'cloud_init', records: booting } : { kind: 'pause', step: name };
}

/** Explains an attempt that stays open although this command has finished with it. */
function unrecordedFailures(state: LabState, { job, status, failures }: JobOutcome): readonly Failure[] {
  if (status === 'open') return failures;
  const nodes = job.records.filter((record) => !hasSameVm(state, record)).map(({ name }) => name);
  const problem = 'another command replaced its VM';
  return nodes.length === 0 ? [] : [failure('step_unfinished', { step: job.attempt.step, nodes, problem })];
}

function newJobs(
  ports: EnginePorts,
  state: LabState,
  { step, records }: Extract<NextStep, { kind: 'run' }>,
  { run, booted }: Pick<Progress, 'run' | 'booted'>,
): Round {
  const { action } = step;
  const control = state.nodes[state.lab?.control ?? ''];
  const isOnControl = action.kind === 'playbook' && action.runOn === 'control';
  if (isOnControl && (control === undefined || !isRunning(control))) {
    const blocked = {
      step: step.name,
      nodes: records.map(({ name }) => name),
      problem: 'the control node is not running',
    };
    return { kind: 'stop', failures: [failure('step_blocked', blocked)] };
  }
  const guests = new Set(isOnControl && control !== undefined ? [...records, control] : records);
  const booting = [...guests].filter(({ uuid }) => !booted.has(uuid));
  if (booting.length > 0) return { kind: 'cloud_init', records: booting };
  // The guest settings need no mount, and the repair of a mount may need their proxy.
  const unmounted = (action.kind === 'settings' ? [] : [...guests]).flatMap((record) => [
    ...findUnmountedDisks(record, ports.identifiers.sha256, booted.get(record.uuid)?.mounts),
    ...findUnmountedShares(ports, state, { step, record, booted }),
  ]);
  if (unmounted.length > 0) return { kind: 'stop', failures: unmounted };
  const groups = action.kind === 'playbook' ? [records] : records.map((record) => [record]);
  const { addedArguments, terminal } = run;
  const options = action.kind === 'playbook' && run.forced === step.name ? { addedArguments, terminal } : {};
  const jobs = groups.map((group): Job => {
    const [first] = group;
    const playbookSite = isOnControl ? control : undefined;
    const attempt: StepAttempt = {
      id: ports.identifiers.uuid(),
      step: step.name,
      digest: (first && step.digests.get(first.name)) ?? '',
      runsIn: (action.kind === 'playbook' ? playbookSite : first)?.uuid ?? null,
      reboot: step.reboot ? 'after' : 'no',
      owner: ports.processes.self(),
    };
    return { attempt, records: group, step, ...options };
  });
  return { kind: 'jobs', jobs };
}

/** An owner that cannot be checked counts as gone. That is safe, because following an attempt never starts it. */
function hasOtherOwner({ processes }: EnginePorts, { owner }: StepAttempt): boolean {
  return owner.pid !== processes.self().pid && processes.checkLiveness(owner) === 'alive';
}

async function waitForOwner(ports: EnginePorts, attempt: StepAttempt, run: StepRun): Promise<Result<void>> {
  const { pid } = attempt.owner;
  const what = `another command (pid ${pid}), which is running step ${attempt.step}`;
  ports.events.emit({ kind: 'waiting', node: null, what, timeoutMs: maxWaitMs });
  const since = ports.clock.now();
  for (let waitedMs = 0; waitedMs < maxWaitMs; waitedMs += pollMs) {
    await ports.clock.sleep(pollMs, run.signal);
    const read = await ports.store.read();
    if (!read.ok) return read;
    const isBusy = Object.values(read.value?.nodes ?? {}).some((node) => node.provisioning?.attempt?.owner.pid === pid);
    if (run.signal.aborted || !isBusy || !hasOtherOwner(ports, attempt)) return ok(undefined);
  }
  return fail(failure('deployment_busy', { command: 'provision', pid, since, waitedMs: maxWaitMs }));
}
