// `up` and `recreate` with the cache: creates the new nodes from a template, and saves templates while it builds the rest.
import type { NodeName } from '../../../core/base/primitives.ts';
import { commandLine } from '../../../core/commands/lines.ts';
import { describeBooted, mayComeFromTemplate } from '../../../core/copy/cache-scope.ts';
import type { FrozenLab } from '../../../core/copy/model.ts';
import { findCacheObstacle, type Miss } from '../../../core/copy/templates.ts';
import { type Failure, ok, type Result } from '../../../core/errors/result.ts';
import { givenUpDisks } from '../../../core/plan/actions.ts';
import type { CacheReport, OperationReport } from '../../../core/report/reports.ts';
import type { Warning } from '../../../core/warnings/catalog.ts';
import { needsNewInstance } from '../../../engine/assess/needs.ts';
import { converge, type Prefetch, type PreparedPlan } from '../../../engine/converge/converge.ts';
import { finishCloudInit } from '../../../engine/provision/cloud-init.ts';
import type { BetweenSteps, EnginePorts } from '../../../engine/runtime/ports.ts';
import { type CachedUpRequest, hostInputs } from './key.ts';
import { type CacheLookup, decideCache, findCandidates, linkTemplate, unusableTemplate } from './lookup.ts';
import { copyProvisionLogs } from './template-logs.ts';
import { type Saving, TemplateSaver } from './template-saver.ts';
import { bootInsteadOfCopies } from './unusable-copy.ts';

/** Has the result of the command without the cache. A problem with the cache never fails it. */
export async function convergeWithCache(
  ports: EnginePorts,
  request: CachedUpRequest,
  prefetch: Prefetch,
): Promise<Result<OperationReport>> {
  const budget = ports.templates.budgetBytes();
  if (!budget.ok) return budget;
  const build = new CachedBuild(ports, request, budget.value);
  const obstacle =
    request.command === 'up' && prefetch.state.ok ? findCacheObstacle(prefetch.state.value, request) : null;
  return obstacle === null ? build.run(prefetch) : build.runWithoutCache(obstacle, prefetch);
}

const labWasCreated: Miss = { reason: 'lab_has_nodes', message: 'another command has created the lab' };

class CachedBuild {
  readonly #ports: EnginePorts;
  readonly #request: CachedUpRequest;
  readonly #budgetBytes: number;
  /** Stays as it is if the command finds nothing to do. */
  #lookup: CacheLookup = { result: 'miss', ...labWasCreated, start: null };
  #prepared: PreparedPlan | null = null;
  #booted: NonNullable<CacheReport['booted']> = [];
  /** Null unless the command builds the whole lab. */
  #saver: TemplateSaver | null = null;
  /** The directory of a template whose nodes failed. Until a plain boot works, the host may be the cause. */
  #suspectTemplate: string | null = null;
  /** The warning that followed the last step. */
  #lockedOut: Extract<Warning, { reason: 'guest_locked_out' }> | null = null;

  constructor(ports: EnginePorts, request: CachedUpRequest, budgetBytes: number) {
    const emit: EnginePorts['events']['emit'] = (event) => {
      if (event.kind === 'warning' && event.warning.reason === 'guest_locked_out') this.#lockedOut = event.warning;
      ports.events.emit(event);
    };
    this.#ports = { ...ports, events: { emit } };
    this.#request = request;
    this.#budgetBytes = budgetBytes;
  }

  async runWithoutCache(obstacle: Miss, prefetch: Prefetch): Promise<Result<OperationReport>> {
    this.#skip(obstacle);
    const report = await converge(this.#ports, this.#request, prefetch);
    return report.ok ? ok(this.#withCache(report.value, { saved: null, notSaved: null })) : report;
  }

  async run(prefetch: Prefetch): Promise<Result<OperationReport>> {
    const request = { ...this.#request, betweenSteps: (applied: OperationReport) => this.#beforeSteps(applied) };
    let report = await converge(this.#ports, { ...request, chooseTemplate: (each) => this.#choose(each) }, prefetch);
    const { start } = this.#lookup;
    if (!report.ok) return report;
    const faults = start === null || request.signal.aborted ? [] : templateFaults(report.value, start.nodes);
    if (start !== null && this.#prepared !== null && faults.length > 0) {
      const onBoot = (): void => {
        this.#suspectTemplate = start.template.directory;
        this.#announce(unusableTemplate(start.template, faults));
      };
      report = (await bootInsteadOfCopies(this.#ports, request, { prepared: this.#prepared, start, onBoot })) ?? report;
    }
    return report.ok ? ok(await this.#finish(report.value)) : report;
  }

  /** Precedes every save, because a new template can take the directory of the deleted template. */
  async #beforeSteps(report: OperationReport): Promise<BetweenSteps | undefined> {
    const { start } = this.#lookup;
    if (report.status === 'complete' && this.#suspectTemplate !== null)
      await this.#ports.templates.remove(this.#suspectTemplate);
    if (report.status === 'complete' && start !== null) {
      const { template, nodes } = start;
      await copyProvisionLogs(this.#ports, { direction: 'restore', directory: template.directory, nodes });
      const { policy, steps = [] } = this.#request.provisioning ?? {};
      const cached = steps.filter(({ name }) => template.record.key.steps.some((step) => step.name === name));
      if (policy !== undefined && cached.some(({ action }) => action.kind === 'playbook'))
        this.#note(
          'note: the cached playbooks ran with the same vm_ansible. The provision log lists any tasks that they did not rehearse',
        );
    }
    return hasBuiltAll(report) ? this.#saver?.checkpointsAfter(start?.template.record ?? null) : undefined;
  }

  async #choose(prepared: PreparedPlan): Promise<Result<FrozenLab | null>> {
    const { state, plan, needs, findings } = prepared;
    const request = this.#request;
    if (request.command === 'up' && findCacheObstacle(state, request) !== null) {
      this.#announce(this.#lookup);
      return ok(null);
    }
    const newNodes = new Map(needs.filter(needsNewInstance).map(({ name, grant }) => [name, givenUpDisks(grant)]));
    const candidates = await findCandidates(this.#ports, state, { ...request, newNodes });
    if (!candidates.ok) return candidates;
    if ('reason' in candidates.value) return this.#skip(candidates.value);
    const { scope } = candidates.value;
    if (findings === null) throw new Error('a node is created only after preflight');
    const lab = { plan, images: findings.images, host: hostInputs(this.#ports, findings.host) };
    const decision = await decideCache(this.#ports, request, lab, candidates.value);
    if (!decision.ok) return decision;
    const lookup = await linkTemplate(this.#ports, decision.value, scope);
    const { key } = decision.value;
    if (scope.isWholeLab)
      this.#saver = new TemplateSaver(this.#ports, { request, lab, key, budgetBytes: this.#budgetBytes });
    [this.#prepared, this.#booted] = [prepared, scope.booted];
    this.#announce(lookup);
    if (scope.booted.length > 0) this.#note(`note: ${describeBooted(scope.booted)}`);
    return ok(lookup.start?.frozen ?? null);
  }

  async #finish(report: OperationReport): Promise<OperationReport> {
    const saver = this.#saver;
    const { result, reason } = this.#lookup;
    const needsSave = saver !== null && result !== 'hit';
    // The wait for cloud-init needs a login, and its failure would fail the command.
    if (needsSave && this.#lockedOut !== null && report.status === 'complete')
      return this.#withCache(report, saver.refuseLockedOutLab(this.#lockedOut.node, this.#lockedOut.lockout));
    const skipped = needsSave && report.status === 'complete' ? await saver.skipQuickRebuild() : null;
    if (skipped !== null) return this.#withCache(report, skipped);
    const finished = needsSave ? await finishCloudInit(this.#ports, report, this.#request.signal) : report;
    let saving: Saving = { saved: null, notSaved: null };
    if (result === 'skipped') return this.#withCache(finished, saving);
    if (finished.status !== 'complete') saving = { saved: null, notSaved: 'up_failed' };
    else if (reason === 'lab_has_nodes' || !hasBuiltAll(finished)) saving = { saved: null, notSaved: 'lab_changed' };
    else if (saver === null) saving = { saved: null, notSaved: 'part_of_lab' };
    else if (needsSave) saving = await saver.saveFinishedLab();
    const rebuild = this.#rebuildCommand(finished);
    if (rebuild !== null) {
      const disks = rebuild.includes('--delete-persistent')
        ? ', and deletes the persistent disks that this build made'
        : '';
      this.#note(`note: recreate starts again from the cache${disks}. To continue this lab instead, run up`);
    }
    return this.#withCache(finished, saving, rebuild);
  }

  /** Null unless a step has failed, and a template would shorten the next build. */
  #rebuildCommand({ status, failures, retained }: OperationReport): readonly string[] | null {
    const { scope, desired, deletePersistent, parallel } = this.#request;
    const nodes = this.#prepared?.needs.flatMap((node) => node.desired ?? []) ?? [];
    const hasTemplate = this.#lookup.start !== null || (this.#saver?.checkpoints.length ?? 0) > 0;
    const hasFailedStep = status === 'error' && failures.some(({ stage }) => stage === 'provision');
    if (desired === null || !hasTemplate || !hasFailedStep || nodes.some(({ protect }) => protect)) return null;
    // The disks of a whole build hold nothing but its results. Older disks must stay, unless the user gave them up.
    const hasOnlyNewDisks = this.#saver !== null && retained.length === 0;
    const hasPersistent = nodes.some(({ spec }) => spec.disks.some(({ persistent }) => persistent));
    const deletes = hasPersistent && (deletePersistent === true || hasOnlyNewDisks);
    return commandLine('recreate', { cache: true, deletePersistent: deletes, parallel, scope });
  }

  #withCache(report: OperationReport, saving: Saving, rebuild: readonly string[] | null = null): OperationReport {
    const { start, ...lookup } = this.#lookup;
    const cache: CacheReport = {
      ...lookup,
      template: start?.template.id ?? null,
      ...saving,
      checkpoints: this.#saver?.checkpoints ?? [],
      ...(this.#booted.length > 0 && { booted: this.#booted }),
      ...(rebuild !== null && { rebuildCommand: rebuild }),
    };
    return { ...report, cache };
  }

  #skip(obstacle: Miss): Result<null> {
    this.#announce({ result: 'skipped', ...obstacle, start: null });
    return ok(null);
  }

  #announce(lookup: CacheLookup): void {
    this.#lookup = lookup;
    this.#note(`cache ${lookup.result === 'prefix' ? 'hit' : lookup.result}: ${lookup.message}`);
  }

  #note(text: string): void {
    this.#ports.events.emit({ kind: 'note', text });
  }
}

function hasBuiltAll({ nodes }: OperationReport): boolean {
  return nodes.every(({ action }) => action === 'created' || action === 'recreated');
}

/** Empty once the steps have begun. */
function templateFaults({ failures }: OperationReport, copies: readonly NodeName[]): readonly Failure[] {
  if (failures.some(({ stage }) => stage === 'provision')) return [];
  // The old instance is to blame for a failed stop or pause.
  const ofCopies = failures.filter(
    ({ node, stage }) => node !== null && copies.includes(node) && stage !== 'stop_vm' && stage !== 'park_vm',
  );
  return ofCopies.map(({ failure }) => failure).filter(mayComeFromTemplate);
}
