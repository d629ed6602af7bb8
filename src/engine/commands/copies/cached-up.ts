// `up --cache`: creates an empty lab from the template with the most steps, and saves templates while it builds the rest.
import { mapValues } from '../../../core/base/schema.ts';
import type { WantedKey } from '../../../core/copy/template-key.ts';
import {
  chooseTemplate,
  explainRemainingSteps,
  findCacheObstacle,
  type Miss,
  type UsableTemplate,
} from '../../../core/copy/templates.ts';
import { failureTexts, markNothingChanged } from '../../../core/errors/catalog.ts';
import { type Failure, ok, type Result } from '../../../core/errors/result.ts';
import { appliedNode } from '../../../core/plan/desired.ts';
import type { Plan } from '../../../core/plan/model.ts';
import type { CacheReport, OperationReport } from '../../../core/report/reports.ts';
import type { LabState } from '../../../core/state/model.ts';
import { allInstances } from '../../../core/state/queries.ts';
import { findShareObstacle } from '../../inspect/saved-shares.ts';
import { finishCloudInit } from '../../provision/cloud-init.ts';
import { holdLock } from '../../runtime/lock.ts';
import type { EnginePorts, PlannedRequest } from '../../runtime/ports.ts';
import { converge, type Prefetch, previewConverge } from '../nodes/apply.ts';
import { createCopy } from './copy.ts';
import { destroy } from '../nodes/destroy.ts';
import { type CachedUpRequest, computeKey, hostInputs, type KeyedLab } from './cache-key.ts';
import { describeFailures, type Saving, TemplateSaver } from './template-saver.ts';

type Lookup = Omit<CacheReport, keyof Saving | 'checkpoints'>;

interface Build {
  readonly ports: EnginePorts;
  readonly request: PlannedRequest;
  readonly saver: TemplateSaver;
}

interface Creation {
  readonly lookup: Lookup;
  readonly report: Result<OperationReport>;
}

/** Has the result of `up`. A problem with the cache never fails the command. */
export async function convergeWithCache(
  ports: EnginePorts,
  request: CachedUpRequest,
  prefetch: Prefetch,
): Promise<Result<OperationReport>> {
  const skip = async (obstacle: Miss): Promise<Result<OperationReport>> => {
    const lookup: Lookup = { result: 'skipped', template: null, ...obstacle };
    if (obstacle.reason !== 'check_failed') announce(ports, lookup);
    return withCache(await converge(ports, request, prefetch), {
      ...lookup,
      saved: null,
      notSaved: null,
      checkpoints: [],
    });
  };
  const budget = ports.templates.budgetBytes();
  if (!budget.ok) return budget;
  if (!prefetch.state.ok) return converge(ports, request, prefetch);
  const obstacle =
    findCacheObstacle(prefetch.state.value, request) ?? (await findShareObstacle(ports, request.desired));
  if (obstacle !== null) return skip(obstacle);
  const templates = await ports.templates.list();
  if (!templates.ok) return skip({ reason: 'cache_unusable', message: describeFailures(templates.failures) });
  const preview = await previewConverge(ports, request, prefetch.state.value);
  if (!preview.ok) return preview;
  // `up` reports the failed check, or waits for the command that caused it.
  if (preview.value === null) return skip({ reason: 'check_failed', message: 'the lab is not ready to be created' });
  const { plan, findings } = preview.value;
  const lab: KeyedLab = { plan, images: findings.images, host: hostInputs(ports, findings.host) };
  const steps = await request.readSteps();
  const key = steps.ok ? await computeKey(ports, request, lab, steps.value) : steps;
  if (!key.ok) return markNothingChanged(key);

  const saver = new TemplateSaver(ports, { request, lab, key: key.value, budgetBytes: budget.value });
  const chosen = chooseTemplate(templates.value, key.value);
  const build = { ports, request, saver };
  const { lookup, report } =
    'reason' in chosen
      ? await createWithoutTemplate(build, chosen)
      : await createFromTemplate(build, {
          plan,
          template: chosen,
          rest: explainRemainingSteps(templates.value, key.value, chosen),
          key: key.value,
        });
  if (!report.ok) return report;
  const finished = lookup.result === 'hit' ? report.value : await finishCloudInit(ports, report.value, request.signal);
  let saving: Saving = { saved: null, notSaved: null };
  if (finished.status !== 'complete') saving = { saved: null, notSaved: 'up_failed' };
  else if (!hasCreatedAll(finished)) saving = { saved: null, notSaved: 'lab_changed' };
  else if (lookup.result !== 'hit') saving = await saver.saveFinishedLab();
  if (finished.status !== 'complete' && (lookup.template !== null || saver.checkpoints.length > 0)) {
    const text =
      'note: up continues this lab without the cache. To rebuild it from the cache, run purge, then up --cache';
    ports.events.emit({ kind: 'note', text });
  }
  return withCache(ok(finished), { ...lookup, ...saving, checkpoints: saver.checkpoints });
}

function hasCreatedAll({ nodes }: OperationReport): boolean {
  return nodes.every(({ action }) => action === 'created');
}

function withCache(report: Result<OperationReport>, cache: CacheReport): Result<OperationReport> {
  return report.ok ? ok({ ...report.value, cache }) : report;
}

function announce({ events }: EnginePorts, lookup: Lookup): Lookup {
  const { result, message } = lookup;
  events.emit({ kind: 'note', text: `cache ${result === 'prefix' ? 'hit' : result}: ${message}` });
  return lookup;
}

async function createWithoutTemplate({ ports, request, saver }: Build, miss: Miss): Promise<Creation> {
  const lookup = announce(ports, { result: 'miss', template: null, ...miss });
  // Another command may have created the lab, and changed it since.
  const betweenSteps = (report: OperationReport) => (hasCreatedAll(report) ? saver.checkpointsAfter(null) : undefined);
  return { lookup, report: await converge(ports, { ...request, betweenSteps }) };
}

interface Start {
  readonly plan: Plan;
  readonly template: UsableTemplate;
  /** Why no template has the remaining steps. */
  readonly rest: Miss | null;
  readonly key: WantedKey;
}

async function createFromTemplate(build: Build, { plan, template, rest, key }: Start): Promise<Creation> {
  const { ports, request, saver } = build;
  const { id, directory, record } = template;
  const [done, wanted] = [record.key.steps.length, key.steps.length];
  const lookup = announce(ports, {
    result: done === wanted ? 'hit' : 'prefix',
    template: id,
    reason: null,
    message: `starting from template ${id}${rest === null ? '' : `, which has ${done} of ${wanted} steps; ${rest.message}`}`,
  });
  await ports.templates.markUsed(directory);
  const unusable = (failures: readonly Failure[]): Miss => ({
    reason: 'template_unusable',
    message: `template ${id} cannot be used: ${describeFailures(failures)}`,
  });
  // Forwards and protection are not in the key, so they must come from this manifest.
  const nodes = record.frozen.nodes.map((node) => {
    const desired = plan.nodes.find(({ name }) => name === node.applied.spec.name)?.desired ?? null;
    return desired === null ? node : { ...node, applied: appliedNode(desired) };
  });
  const { signal, parallel } = request;
  const frozen = { ...record.frozen, nodes };
  const copied = await createCopy(ports, { command: 'up', frozen, directory, fixedPorts: 'keep', signal, parallel });
  if (!copied.ok) {
    if (signal.aborted) return { lookup, report: copied };
    const { failures } = copied;
    const isTaken = failures.some(({ reason }) => reason === 'lab_not_empty');
    const taken: Miss = { reason: 'lab_has_nodes', message: 'another command has created the lab' };
    return createWithoutTemplate(build, isTaken ? taken : unusable(failures));
  }

  const created = await ports.store.read();
  // The expected plan was that of the empty lab, and has been checked.
  const report = await converge(ports, {
    ...request,
    expectPlan: null,
    betweenSteps: () => saver.checkpointsAfter(record),
  });
  const faults = signal.aborted ? [] : startFailures(report).filter(mayComeFromTemplate);
  if (faults.length === 0) return { lookup, report: report.ok ? ok(asCreated(report.value)) : report };
  await ports.templates.remove(directory);
  const discarded = created.ok && (await discardCopy(ports, created.value, request));
  return discarded ? createWithoutTemplate(build, unusable(faults)) : { lookup, report };
}

/** Empty once the steps have begun. */
function startFailures(report: Result<OperationReport>): readonly Failure[] {
  if (!report.ok) return report.failures;
  const { failures } = report.value;
  return failures.some(({ stage }) => stage === 'provision') ? [] : failures.map(({ failure }) => failure);
}

/** A busy port or a full disk would fail a new lab too. */
function mayComeFromTemplate({ reason }: Failure): boolean {
  return failureTexts[reason].class === 'integrity' || failureTexts[reason].class === 'runtime';
}

function asCreated(report: OperationReport): OperationReport {
  const nodes = report.nodes.map((node): OperationReport['nodes'][number] =>
    node.action === 'failed' ? node : { ...node, outcome: 'create', action: 'created' },
  );
  return { ...report, nodes };
}

/**
 * Rolls back a creation that never finished. The lab was empty, so its disks hold only the data of the template.
 * Refuses if another command has added or replaced a node since `created`.
 */
async function discardCopy(
  ports: EnginePorts,
  created: LabState | null,
  { signal, parallel }: PlannedRequest,
): Promise<boolean> {
  const identify = (state: LabState | null): string =>
    JSON.stringify(state && [allInstances(state).map(({ uuid }) => uuid), state.retained]);
  const discarded = await holdLock(ports, { command: 'up', signal }, async (locked): Promise<Result<boolean>> => {
    const { state } = locked.heldLock;
    const { lab } = state;
    if (lab === null || identify(state) !== identify(created)) return ok(false);
    const applied = mapValues(lab.applied, (node) => ({ ...node, protect: false }));
    const unprotected = await locked.heldLock.commit((current) => ({ ...current, lab: { ...lab, applied } }));
    if (!unprotected.ok) return unprotected;
    const everything = { scope: null, force: true, yes: true, deletePersistent: true, expectPlan: null };
    // This command created the nodes, so it does not matter how the lab was selected.
    const discardGuard: EnginePorts['discardGuard'] = () => Promise.resolve(ok(undefined));
    const destroyed = await destroy({ ...locked, discardGuard }, { ...everything, signal, parallel });
    return ok(destroyed.ok && destroyed.value.status === 'complete');
  });
  return discarded.ok && discarded.value;
}
