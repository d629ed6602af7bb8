// Saves the templates of one `up --cache`: checkpoints between its steps, and the finished lab.
import { displaySize } from '../../../core/base/text.ts';
import {
  chooseEvictions,
  chooseRefuted,
  isCheckpointWorthwhile,
  spaceForCheckpoint,
} from '../../../core/copy/checkpoints.ts';
import { withoutLostHandlers } from '../../../core/copy/model.ts';
import { findShareWrite } from '../../../core/copy/shares.ts';
import { isDescribedBy, templateId, type TemplateKey, type WantedKey } from '../../../core/copy/template-key.ts';
import type { TemplateRecord } from '../../../core/copy/templates.ts';
import { describeFailures } from '../../../core/errors/catalog.ts';
import { describeLockoutCause } from '../../../core/errors/lockout.ts';
import { type Failure, ok, type Result } from '../../../core/errors/result.ts';
import type { Lockout } from '../../../core/guest/lockout.ts';
import { isBuiltInStep } from '../../../core/provision/model.ts';
import { isRunning } from '../../../core/provision/progress.ts';
import type { CacheReport } from '../../../core/report/reports.ts';
import type { LabState, NodeRecord } from '../../../core/state/model.ts';
import { warning } from '../../../core/warnings/catalog.ts';
import { freezeLab } from '../../../engine/copies/freeze.ts';
import { askGuest } from '../../../engine/inspect/ask-guest.ts';
import { probeGuests } from '../../../engine/inspect/guests.ts';
import { findRefusal } from '../../../engine/inspect/lockout.ts';
import { filteredNodes } from '../../../engine/inspect/network.ts';
import { readAllRefusals } from '../../../engine/inspect/refusals.ts';
import { findMemoryBlockers } from '../../../engine/preflight/saved-vm.ts';
import { guestTarget } from '../../../engine/runtime/context.ts';
import type { BetweenSteps, EnginePorts } from '../../../engine/runtime/ports.ts';
import { settleShares } from '../../../engine/shares/saved-memory.ts';
import { type CachedUpRequest, computeKey, type KeyedLab } from './key.ts';
import { copyProvisionLogs } from './template-logs.ts';

/** A login to an emulated guest on a busy host can take over a minute, and a lost template costs more. */
const patienceMs = 180_000;
const sshErrorStatus = 255;

export type Saving = Pick<CacheReport, 'saved' | 'notSaved'>;

interface Refusal {
  readonly reason: NonNullable<CacheReport['notSaved']>;
  readonly problem: string;
}

interface Build {
  readonly request: CachedUpRequest;
  readonly lab: KeyedLab;
  /** As computed before the first step. */
  readonly key: WantedKey;
  readonly budgetBytes: number;
}

/** The last point from which a later build could start, or at which a save was tried. */
interface Mark {
  readonly steps: number;
  readonly atMs: number;
  readonly saveMs: number;
}

function lockoutRefusal(node: string, lockout: Lockout): Refusal {
  return { reason: 'guest_modified', problem: `a copy of ${node} could not start: ${describeLockoutCause(lockout)}` };
}

export class TemplateSaver {
  readonly checkpoints: { id: string; steps: number }[] = [];
  readonly #ports: EnginePorts;
  readonly #build: Build;
  /** The size of the last template. The next is at least about as large. */
  #lastBytes = 0;
  #lastProblem = '';
  /** The number of steps that are known not to have written to a share, or -1 before that is known of the boot. */
  #cleanSteps = -1;
  /** Once set, it rules out all later templates of this build. */
  #shareWrite: Refusal | null = null;
  /** When the steps began after the template that the nodes came from. Null if they have booted. */
  #start: Mark | null = null;
  /** Those of the template from which the build has started. */
  #earlierRefusals: TemplateRecord['refused'];

  constructor(ports: EnginePorts, build: Build) {
    this.#ports = ports;
    this.#build = build;
  }

  /** Call it when the nodes are ready. `origin` is the template that they came from, or null if they have booted. */
  checkpointsAfter(origin: TemplateRecord | null): BetweenSteps {
    const { clock } = this.#ports;
    const { key, budgetBytes } = this.#build;
    const stepsBefore = (name: string): number => key.steps.findIndex((step) => step.name === name);
    this.#cleanSteps = origin?.key.steps.length ?? -1;
    this.#earlierRefusals = origin?.refused ?? [];
    this.#start = origin && {
      steps: origin.key.steps.length,
      atMs: clock.monotonicMs(),
      saveMs: origin.saveMs ?? 0,
    };
    let mark = this.#start;
    return {
      wantsPause(step) {
        const done = stepsBefore(step);
        if (budgetBytes === 0 || done <= (mark?.steps ?? -1) || done > key.lastResumePoint) return false;
        const isLast = done === key.lastResumePoint;
        return mark === null || isCheckpointWorthwhile(clock.monotonicMs() - mark.atMs, mark.saveMs, { isLast });
      },
      pause: async (step, state) => {
        const startMs = clock.monotonicMs();
        const isSaved = await this.#saveCheckpoint(state, stepsBefore(step));
        const atMs = clock.monotonicMs();
        mark = { steps: stepsBefore(step), atMs, saveMs: Math.max(atMs - startMs, isSaved ? 0 : (mark?.saveMs ?? 0)) };
      },
    };
  }

  /**
   * Call it after the last step. A rebuild is usually followed by another edit, so it does not save steps that are
   * quicker to repeat. Returns null if the lab should be saved.
   */
  async skipQuickRebuild(): Promise<Saving | null> {
    const { key, request } = this.#build;
    const start = this.#start;
    if (request.command !== 'recreate' || start === null) return null;
    if (this.#ports.clock.monotonicMs() - start.atMs >= start.saveMs) return null;
    // A write to a share also rules out the templates of earlier builds.
    const refusal = await this.#checkKey(key);
    return refusal === null ? { saved: null, notSaved: 'quick_steps' } : this.#refuse(refusal);
  }

  async saveFinishedLab(): Promise<Saving> {
    const { events } = this.#ports;
    const saved = await this.#save(this.#build.key.steps.length, 'finished');
    if (typeof saved === 'string') {
      events.emit({ kind: 'note', text: `saved the lab as template ${saved}` });
      return { saved, notSaved: null };
    }
    return this.#refuse(saved);
  }

  refuseLockedOutLab(node: string, lockout: Lockout): Saving {
    return this.#refuse(lockoutRefusal(node, lockout));
  }

  #refuse({ reason, problem }: Refusal): Saving {
    this.#ports.events.emit({ kind: 'warning', node: null, warning: warning('template_not_saved', { problem }) });
    return { saved: null, notSaved: reason };
  }

  async #saveCheckpoint(state: LabState, steps: number): Promise<boolean> {
    const { events } = this.#ports;
    const { key, request } = this.#build;
    const where = steps === 0 ? 'the boot' : `step ${key.steps[steps - 1]?.name ?? ''}`;
    const saved = (await this.#checkSpace(state)) ?? (await this.#save(steps, 'checkpoint'));
    if (typeof saved === 'string') {
      this.checkpoints.push({ id: saved, steps });
      events.emit({ kind: 'note', text: `saved checkpoint ${saved} after ${where}` });
      return true;
    }
    if (saved.problem !== this.#lastProblem && !request.signal.aborted)
      events.emit({ kind: 'note', text: `note: no checkpoint after ${where}: ${saved.problem}` });
    this.#lastProblem = saved.problem;
    return false;
  }

  async #checkSpace(state: LabState): Promise<Refusal | null> {
    const { layout, resources } = this.#ports;
    const { budgetBytes } = this.#build;
    const refuse = (problem: string): Refusal => ({ reason: 'save_failed', problem });
    if (this.#lastBytes > budgetBytes) return refuse(`it would exceed the budget of ${displaySize(budgetBytes)}`);
    const running = Object.values(state.nodes);
    for (const directory of [layout.home, layout.cache]) {
      const space = await resources.diskSpace(directory);
      if (!space.ok) return refuse(describeFailures(space.failures));
      const { freeBytes, mountPoint } = space.value;
      if (freeBytes < spaceForCheckpoint(running, this.#lastBytes)) return refuse(`${mountPoint} is low on free space`);
    }
    return null;
  }

  /** Guest setup reverts some changes in a lab that starts from a template, which then differs from a fresh build. */
  async #checkGuests(): Promise<Refusal | null> {
    const state = await this.#ports.store.read();
    if (!state.ok) return { reason: 'save_failed', problem: describeFailures(state.failures) };
    const running = Object.values(state.value?.nodes ?? {}).filter(isRunning);
    const { signal } = this.#build.request;
    const refusals = await Promise.all(running.map((record) => this.#checkAccess(record)));
    const refusal = refusals.find((each) => each !== null);
    if (refusal !== undefined) return refusal;
    const answers = await probeGuests(this.#ports, { state: state.value, running, signal, patienceMs });
    for (const record of running) {
      const { name, uuid } = record;
      const { problem = null, undone: [change] = [] } = answers.get(uuid) ?? {};
      if (problem !== null) return { reason: 'save_failed', problem: `${name} cannot be checked: ${problem}` };
      if (change !== undefined) {
        const what = change.reason === 'mount_missing' ? `unmounted ${change.path}` : "edited Paddock's own entries";
        return { reason: 'guest_modified', problem: `a step has ${what} on ${name}, which a copy would undo` };
      }
      if (record.spec.shares.length === 0) continue;
      // A freeze would silently leave out the memory.
      const blockers = await findMemoryBlockers(this.#ports, record);
      const blocker = blockers.ok
        ? (blockers.value[0] ?? (await settleShares(this.#ports, record)))
        : describeFailures(blockers.failures);
      if (blocker !== null) return { reason: 'save_failed', problem: `${name} cannot be saved: ${blocker}` };
    }
    return null;
  }

  /** A copy needs a new login and sudo to replace the keys of its template. */
  async #checkAccess(record: NodeRecord): Promise<Refusal | null> {
    const lockout = await findRefusal(this.#ports, record, this.#build.request.signal);
    if (lockout !== null) return lockoutRefusal(record.name, lockout);
    // sudo can also be missing or broken.
    const target = guestTarget(record);
    if (!target.ok) return null;
    const { status, detail } = await askGuest(this.#ports, target.value, { command: ['sudo', '-n', 'true'] });
    // The probe of the guest is more patient, and decides about a guest that does not answer.
    if (status === 0 || status === null || status === sshErrorStatus) return null;
    return {
      reason: 'guest_modified',
      problem: `sudo fails on ${record.name} (${detail}), and a copy needs it to start`,
    };
  }

  /** Saves the lab as a template of its first `steps` steps, and returns the ID. */
  async #save(steps: number, kind: 'checkpoint' | 'finished'): Promise<string | Refusal> {
    const { clock, identifiers, templates } = this.#ports;
    const key = { inputs: this.#build.key.inputs, steps: this.#build.key.steps.slice(0, steps) };
    const refusal = (await this.#checkKey(key)) ?? (await this.#checkGuests());
    if (refusal !== null) return refusal;
    const failed = (failures: readonly Failure[]): Refusal => ({
      reason: 'save_failed',
      problem: describeFailures(failures),
    });
    const staged = await templates.stage();
    if (!staged.ok) return failed(staged.failures);
    const [directory, startMs] = [staged.value, clock.monotonicMs()];
    try {
      const { signal, parallel } = this.#build.request;
      const whole = { snapshot: null, scope: null, contents: 'memory' } as const;
      const frozen = await freezeLab(this.#quietPorts(), { command: 'up', ...whole, directory, signal, parallel });
      await this.#correctClocks();
      if (!frozen.ok) return failed(frozen.failures);
      // The guests have since flushed their caches, and ran until the freeze.
      const late = this.#build.key.shares.length > 0 ? await this.#checkInputs(key) : null;
      if (late !== null) return late;
      this.#cleanSteps = steps;
      if (!isDescribedBy(frozen.value, key))
        return { reason: 'lab_changed', problem: 'another command has changed the lab' };
      const refused = await this.#readRefusals();
      if (!refused.ok) return failed(refused.failures);
      const passwords = await this.#savePasswords(key);
      if (!passwords.ok) return failed(passwords.failures);
      const nodes = frozen.value.nodes.map(({ applied }) => applied.spec.name);
      await copyProvisionLogs(this.#ports, { direction: 'save', directory, nodes });
      const id = templateId(key, identifiers.sha256);
      const published = await templates.publish(directory, id, {
        createdAt: clock.now(),
        key,
        frozen: withoutLostHandlers(frozen.value),
        ...(refused.value.length > 0 && { refused: refused.value }),
        ...(passwords.value !== null && { passwords: passwords.value }),
        saveMs: Math.round(clock.monotonicMs() - startMs),
        ...(kind === 'checkpoint' && { checkpoint: true }),
      });
      if (!published.ok) return failed(published.failures);
      await this.#evict(id);
      return id;
    } finally {
      await templates.remove(directory);
    }
  }

  /** A template without a playbook fits a lab with any passwords. */
  async #savePasswords({ steps }: TemplateKey): Promise<Result<string | null>> {
    const hasPlaybook = this.#build.request.provisioning?.steps.some(
      ({ name, action }) =>
        action.kind === 'playbook' && action.runOn === 'host' && steps.some((step) => step.name === name),
    );
    return hasPlaybook === true ? this.#ports.stepHost.savePasswords() : ok(null);
  }

  async #readRefusals(): Promise<Result<NonNullable<TemplateRecord['refused']>>> {
    const state = await this.#ports.store.read();
    if (!state.ok) return state;
    const own = await readAllRefusals(this.#ports, state.value === null ? [] : filteredNodes(state.value));
    return ok([...(this.#earlierRefusals ?? []), ...own.map(({ node, destination }) => ({ node, destination }))]);
  }

  /** The steps of a temporary snapshot would read as if the user's snapshots were being changed. */
  #quietPorts(): EnginePorts {
    const { events } = this.#ports;
    events.emit({ kind: 'note', text: 'saving the lab to the cache' });
    const emit: typeof events.emit = (event) => {
      if (event.kind === 'warning' || event.kind === 'waiting' || event.kind === 'note') events.emit(event);
    };
    return { ...this.#ports, events: { emit } };
  }

  async #checkKey(key: TemplateKey): Promise<Refusal | null> {
    return this.#shareWrite ?? this.#checkDeclarations(key) ?? (await this.#checkInputs(key));
  }

  #checkDeclarations({ steps }: TemplateKey): Refusal | null {
    const share = this.#build.key.shares.find(({ inputs }) => inputs === null);
    if (share === undefined || steps.every(({ name }) => isBuiltInStep(name))) return null;
    const problem = `the share ${share.guest} has no inputs. List the files in it that steps read, or set inputs: []`;
    return { reason: 'undeclared_inputs', problem };
  }

  /** A copy and a playbook read their files when they run, which may be long after the key was computed. */
  async #checkInputs(key: TemplateKey): Promise<Refusal | null> {
    const { request, lab } = this.#build;
    const files = await request.readSteps();
    if (!files.ok) return { reason: 'lab_changed', problem: describeFailures(files.failures) };
    const { provisioning, playbooks, shares = [] } = files.value;
    const write = findShareWrite(this.#build.key.shares, shares);
    if (write !== null) return this.#refuseAfterWrite(key, write);
    const undeclared = provisioning.steps.find(
      ({ name, action }) =>
        action.kind === 'playbook' && !playbooks.has(name) && key.steps.some((step) => step.name === name),
    );
    if (undeclared !== undefined) {
      const problem = `step ${undeclared.name} is a playbook. List the files that it reads in inputs`;
      return { reason: 'undeclared_inputs', problem };
    }
    const current = await computeKey(this.#ports, request, lab, files.value);
    if (current.ok && JSON.stringify(current.value.steps.slice(0, key.steps.length)) === JSON.stringify(key.steps))
      return null;
    return { reason: 'lab_changed', problem: 'a file or secret of a step changed while the steps ran' };
  }

  async #refuseAfterWrite(key: TemplateKey, problem: string): Promise<Refusal> {
    const { templates } = this.#ports;
    this.#shareWrite = { reason: 'share_modified', problem };
    const listed = await templates.list();
    for (const { directory } of listed.ok ? chooseRefuted(listed.value, key, this.#cleanSteps) : [])
      await templates.remove(directory);
    return this.#shareWrite;
  }

  /** The guests' clocks stop while their memory is written. */
  async #correctClocks(): Promise<void> {
    const { signal } = this.#build.request;
    const state = await this.#ports.store.read();
    if (!state.ok || signal.aborted) return;
    await probeGuests(this.#ports, { state: state.value, running: Object.values(state.value?.nodes ?? {}), signal });
  }

  async #evict(savedId: string): Promise<void> {
    const { templates } = this.#ports;
    const listed = await templates.list();
    if (!listed.ok) return;
    this.#lastBytes = listed.value.find(({ id }) => id === savedId)?.bytes ?? 0;
    for (const { directory } of chooseEvictions(listed.value, this.#build.budgetBytes))
      await templates.remove(directory);
  }
}
