// `up --cache`: creates an empty lab from a template if one fits, and saves a newly provisioned lab as a template.
import { mapValues } from '../../../core/base/schema.ts';
import {
  isDescribedBy,
  type PlaybookInputs,
  templateId,
  type TemplateKey,
  templateKey,
} from '../../../core/copy/template-key.ts';
import { chooseTemplate, findCacheObstacle, type Miss, type UsableTemplate } from '../../../core/copy/templates.ts';
import { describeFailure, failureTexts, markNothingChanged } from '../../../core/errors/catalog.ts';
import { type Failure, ok, type Result } from '../../../core/errors/result.ts';
import { appliedNode } from '../../../core/plan/desired.ts';
import type { Plan } from '../../../core/plan/model.ts';
import type { Provisioning } from '../../../core/provision/model.ts';
import type { CacheReport, OperationReport } from '../../../core/report/reports.ts';
import type { LabState } from '../../../core/state/model.ts';
import { allInstances } from '../../../core/state/queries.ts';
import { warning } from '../../../core/warnings/catalog.ts';
import type { PreflightResult } from '../../preflight/findings.ts';
import { finishCloudInit } from '../../provision/cloud-init.ts';
import { checkSteps } from '../../provision/preflight.ts';
import { holdLock } from '../../runtime/lock.ts';
import type { EnginePorts, PlannedRequest } from '../../runtime/ports.ts';
import { converge, type Prefetch, previewConverge } from '../nodes/apply.ts';
import { createCopy } from './copy.ts';
import { destroy } from '../nodes/destroy.ts';
import { freezeLab } from './freeze.ts';
import { allowedProvisionSteps } from '../guests/provision.ts';

export interface CachedUpRequest extends PlannedRequest {
  /** Reads the files of the steps as they are at the time of the call. */
  readonly readSteps: () => Promise<Result<StepFiles>>;
}

export interface StepFiles {
  readonly provisioning: Provisioning;
  /** By step name. Lacks the playbooks that declare no inputs. */
  readonly playbooks: ReadonlyMap<string, PlaybookInputs>;
}

/** The checked plan that creates the lab. */
interface NewLab {
  readonly plan: Plan;
  readonly findings: PreflightResult;
}

type Lookup = Omit<CacheReport, 'saved' | 'notSaved'>;
type Saving = Pick<CacheReport, 'saved' | 'notSaved'>;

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
    return withCache(await converge(ports, request, prefetch), { ...lookup, saved: null, notSaved: null });
  };
  if (!prefetch.state.ok) return converge(ports, request, prefetch);
  const obstacle = findCacheObstacle(prefetch.state.value, request);
  if (obstacle !== null) return skip(obstacle);
  const templates = await ports.templates.list();
  if (!templates.ok) return skip({ reason: 'cache_unusable', message: describe(templates.failures) });
  const preview = await previewConverge(ports, request, prefetch.state.value);
  if (!preview.ok) return preview;
  // `up` reports the failed check, or waits for the command that caused it.
  if (preview.value === null) return skip({ reason: 'check_failed', message: 'the lab is not ready to be created' });
  const lab = preview.value;
  const steps = await request.readSteps();
  const key = steps.ok ? await computeKey(ports, request, lab, steps.value) : steps;
  if (!key.ok) return markNothingChanged(key);

  const chosen = chooseTemplate(templates.value, key.value);
  const { lookup, report } =
    'reason' in chosen
      ? await createWithoutTemplate(ports, request, chosen)
      : await createFromTemplate(ports, request, { plan: lab.plan, template: chosen, key: key.value });
  if (!report.ok) return report;
  const finished = lookup.result === 'hit' ? report.value : await finishCloudInit(ports, report.value, request.signal);
  const { status, nodes } = finished;
  let saving: Saving = { saved: null, notSaved: null };
  if (status !== 'complete') saving = { saved: null, notSaved: 'up_failed' };
  else if (nodes.some(({ action }) => action !== 'created')) saving = { saved: null, notSaved: 'lab_changed' };
  else if (lookup.result !== 'hit') saving = await saveTemplate(ports, request, lab, key.value);
  return withCache(ok(finished), { ...lookup, ...saving });
}

function withCache(report: Result<OperationReport>, cache: CacheReport): Result<OperationReport> {
  return report.ok ? ok({ ...report.value, cache }) : report;
}

function announce({ events }: EnginePorts, lookup: Lookup): Lookup {
  const { result, message } = lookup;
  events.emit({ kind: 'note', text: `cache ${result === 'prefix' ? 'hit' : result}: ${message}` });
  return lookup;
}

function describe(failures: readonly Failure[]): string {
  return failures.map((each) => describeFailure(each).message).join('; ');
}

async function computeKey(
  ports: EnginePorts,
  request: PlannedRequest,
  { plan, findings }: NewLab,
  { provisioning, playbooks }: StepFiles,
): Promise<Result<TemplateKey>> {
  const secrets = await checkSteps(ports, provisioning, []);
  if (!secrets.ok) return secrets;
  const { features, accelerator } = findings.host;
  const host = {
    'the Paddock version': ports.version,
    'the QEMU version': `${features.version} ${features.machines[0] ?? ''}`,
    'the UEFI firmware': features.firmwares[0]?.code ?? '',
    'the accelerator': accelerator.accelerator,
    // An accelerated guest has seen the features of the host's CPU.
    'the host CPU or kernel':
      accelerator.accelerator === 'tcg' ? ports.resources.arch() : ports.resources.cpuIdentity(),
    'the host user': String(ports.resources.uid()),
  };
  const nodes = plan.nodes.flatMap(({ name, desired }) =>
    desired === null ? [] : { spec: desired.spec, imageDigest: findings.images.get(name)?.digest ?? '' },
  );
  const { envelope, runtime } = plan;
  const steps = allowedProvisionSteps({ ...request, provisioning });
  const { groups } = provisioning;
  const { byStep, inherited } = secrets.value;
  return ok(
    templateKey(
      { envelope, runtime, nodes, groups, host, steps, secrets: byStep, inheritedSecrets: inherited, playbooks },
      { sha256: ports.identifiers.sha256, digestSecret: ports.templates.digestSecret },
    ),
  );
}

async function createWithoutTemplate(ports: EnginePorts, request: PlannedRequest, miss: Miss): Promise<Creation> {
  const lookup = announce(ports, { result: 'miss', template: null, ...miss });
  return { lookup, report: await converge(ports, request) };
}

async function createFromTemplate(
  ports: EnginePorts,
  request: PlannedRequest,
  { plan, template, key }: { readonly plan: Plan; readonly template: UsableTemplate; readonly key: TemplateKey },
): Promise<Creation> {
  const { id, directory, record } = template;
  const [done, wanted] = [record.key.steps.length, key.steps.length];
  const lookup = announce(ports, {
    result: done === wanted ? 'hit' : 'prefix',
    template: id,
    reason: null,
    message: `starting from template ${id}${done === wanted ? '' : `, which has ${done} of ${wanted} steps`}`,
  });
  const unusable = (failures: readonly Failure[]): Miss => ({
    reason: 'template_unusable',
    message: `template ${id} cannot be used: ${describe(failures)}`,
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
    return createWithoutTemplate(ports, request, isTaken ? taken : unusable(failures));
  }

  const created = await ports.store.read();
  // The expected plan was that of the empty lab, and has been checked.
  const report = await converge(ports, { ...request, expectPlan: null });
  const faults = signal.aborted ? [] : startFailures(report).filter(mayComeFromTemplate);
  if (faults.length === 0) return { lookup, report: report.ok ? ok(asCreated(report.value)) : report };
  await ports.templates.remove(directory);
  const discarded = created.ok && (await discardCopy(ports, created.value, request));
  return discarded ? createWithoutTemplate(ports, request, unusable(faults)) : { lookup, report };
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
    const destroyed = await destroy(locked, { ...everything, signal, parallel });
    return ok(destroyed.ok && destroyed.value.status === 'complete');
  });
  return discarded.ok && discarded.value;
}

async function saveTemplate(
  ports: EnginePorts,
  request: CachedUpRequest,
  lab: NewLab,
  key: TemplateKey,
): Promise<Saving> {
  const { events, identifiers, templates } = ports;
  const decline = (notSaved: Saving['notSaved'], problem: string): Saving => {
    events.emit({ kind: 'warning', node: null, warning: warning('template_not_saved', { problem }) });
    return { saved: null, notSaved };
  };
  const steps = await request.readSteps();
  if (!steps.ok) return decline('lab_changed', describe(steps.failures));
  const undeclared = allowedProvisionSteps(request).find(
    ({ name, action, digests }) => action.kind === 'playbook' && digests.size > 0 && !steps.value.playbooks.has(name),
  );
  if (undeclared !== undefined)
    return decline(
      'undeclared_inputs',
      `step ${undeclared.name} is a playbook. List the files that it reads in inputs`,
    );
  // A copy and a playbook read their files when they run, which may be long after the key was computed.
  const current = await computeKey(ports, request, lab, steps.value);
  if (!current.ok || JSON.stringify(current.value) !== JSON.stringify(key))
    return decline('lab_changed', 'a file or secret of a step changed while the steps ran');

  const staged = await templates.stage();
  if (!staged.ok) return decline('save_failed', describe(staged.failures));
  const directory = staged.value;
  try {
    const { signal, parallel } = request;
    const whole = { snapshot: null, scope: null, contents: 'memory' } as const;
    const frozen = await freezeLab(ports, { command: 'up', ...whole, directory, signal, parallel });
    if (!frozen.ok) return decline('save_failed', describe(frozen.failures));
    if (!isDescribedBy(frozen.value, key)) return decline('lab_changed', 'another command has changed the lab');
    const id = templateId(key, identifiers.sha256);
    const published = await templates.publish(directory, id, {
      createdAt: ports.clock.now(),
      key,
      frozen: frozen.value,
    });
    if (!published.ok) return decline('save_failed', describe(published.failures));
    events.emit({ kind: 'note', text: `saved the lab as template ${id}` });
    return { saved: id, notSaved: null };
  } finally {
    await templates.remove(directory);
  }
}
