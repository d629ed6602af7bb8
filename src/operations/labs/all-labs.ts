// Operations that stop or purge several labs of this machine. A failure of one lab does not affect the others.
import { existsSync } from 'node:fs';
import pLimit from 'p-limit';
import { displaySize } from '../../core/base/text.ts';
import { commandLine } from '../../core/commands/lines.ts';
import { describeFailures, plainCommand } from '../../core/errors/catalog.ts';
import type { CommandFormatter } from '../../core/errors/classes.ts';
import { fail, type Failed, failure, type Failure, ok, type Result } from '../../core/errors/result.ts';
import type { Event } from '../../core/events.ts';
import { noLabName } from '../../core/state/paths.ts';
import { describeWarning } from '../../core/warnings/catalog.ts';
import { requireConfirmation } from '../../engine/runtime/confirmation.ts';
import { labRegistry } from '../../lab/compose.ts';
import type { OperationContext } from '../../lab/context.ts';
import { labAt, type LabPorts, type SelectedLab } from '../../lab/environment.ts';
import { isInPlace, isRemote, type KnownLab, readLabs } from '../../lab/selection/selection.ts';
import type { Doubt } from '../../ports/labs.ts';
import { finishCall } from '../finish-call.ts';
import type { CallContext, ChangeResult } from '../other-operations.ts';
import type { OptionsOf } from '../specs.ts';

/** Field names are public JSON keys. */
export interface LabOutcome extends Pick<SelectedLab, 'name' | 'home' | 'project'> {
  readonly diskBytes: number;
  readonly outcome: 'stopped' | 'unchanged' | 'purged' | 'planned' | 'skipped' | 'failed';
  /** Why the lab was skipped, or the reason code of its failure. */
  readonly reason: string | null;
  readonly message: string | null;
}

export interface LabsResult {
  readonly dryRun: boolean;
  readonly labs: readonly LabOutcome[];
  /** The text of a dry run of `purge`, which is also that of its question. */
  readonly lines?: readonly string[];
}

type Verdict = Pick<LabOutcome, 'outcome'> & Partial<Pick<LabOutcome, 'reason' | 'message'>>;
type Lab = Pick<SelectedLab, 'name' | 'home' | 'project' | 'identity'>;
type LabOpener = (lab: Lab) => OperationContext;

const maxParallelLabs = 16;

/** Covers the local labs that `list` shows. */
export async function stopAllLabs(
  request: OptionsOf<'stop --all-labs'>,
  context: CallContext,
): Promise<Result<LabsResult>> {
  const known = await readLabs(context.env, [context.cwd]);
  if (!known.ok) return known;
  const labs: Lab[] = [];
  for (const lab of [...known.value.all, ...(context.selected?.name === null ? [context.selected] : [])])
    if (!(await isRemote(lab)) && (await labRegistry.contents(lab.home)) === 'data') labs.push(lab);
  const shared = await sharedPorts(context);
  if (!shared.ok) return shared;
  const stop = async (lab: Lab, own: OperationContext): Promise<Verdict> => {
    if (!request.dryRun) return verdictOf(lab, await context.operations.stop(request, own), 'stopped');
    const preview = await context.operations['stop preview'](request, own);
    if (!preview.ok) return failed(lab, preview);
    const { lines } = preview.value;
    return lines.length === 0 ? { outcome: 'unchanged' } : { outcome: 'planned', message: lines.join('; ') };
  };
  const open = labOpener(context, shared.value);
  const outcomes = await inParallel(labs, async (lab) => describe(lab, await stop(lab, open(lab))));
  if (!request.dryRun) await finish('stop', labs.map(open), shared.value);
  return ok({ dryRun: request.dryRun, labs: outcomes });
}

export async function purgeMissingLabs(
  request: OptionsOf<'purge --missing'>,
  context: CallContext,
): Promise<Result<LabsResult>> {
  const command = 'purge --missing';
  const shared = await sharedPorts(context);
  if (!shared.ok) return shared;
  const open = labOpener(context, shared.value);
  const found = await reviewMissingLabs(context, open, request);
  if (!found.ok) return found;
  const listed = found.value.map(({ outcome }) => outcome);
  const lines = listed.map(questionLine);
  if (request.dryRun) return ok({ dryRun: true, labs: listed, lines });
  await shared.value.frozen.removeLeftovers();
  await shared.value.checkouts.removeLeftovers();
  if (found.value.every(({ planHash }) => planHash === null)) return ok({ dryRun: false, labs: listed });
  if (!request.yes) {
    const nonInteractiveCommand = commandLine(command, { ...request, yes: true });
    const question = { command, lines, expected: 'purge', nonInteractiveCommand };
    const approved = await requireConfirmation(shared.value, question);
    if (!approved.ok) return approved;
  }
  // While the question was open, a project may have returned, or a lab may have been attached or protected.
  const current = request.yes ? found : await reviewMissingLabs(context, open, request);
  if (!current.ok) return current;
  const labs = await inParallel(found.value, async ({ lab, outcome, planHash }): Promise<LabOutcome> => {
    if (planHash === null) return outcome;
    const now = current.value.find((each) => each.lab.name === lab.name && each.lab.project === lab.project);
    if (now === undefined) return { ...outcome, ...skipped(lab, 'not_missing') };
    if (now.planHash === null) return now.outcome;
    const purged = await context.operations.purge({ ...request, yes: true, expectPlan: planHash }, open(lab));
    return { ...outcome, ...verdictOf(lab, purged, 'purged') };
  });
  const purged = found.value.filter((_, index) => labs[index]?.outcome === 'purged').map(({ lab }) => open(lab));
  await finish('purge', purged, shared.value);
  return ok({ dryRun: false, labs });
}

interface Reviewed {
  readonly lab: KnownLab;
  readonly outcome: LabOutcome;
  /** Null unless the lab is to be purged. */
  readonly planHash: string | null;
}

async function reviewMissingLabs(
  { env, cwd, operations }: CallContext,
  open: LabOpener,
  { discardWork }: OptionsOf<'purge --missing'>,
): Promise<Result<Reviewed[]>> {
  const known = await readLabs(env, [cwd]);
  if (!known.ok) return known;
  const review = async (lab: KnownLab): Promise<Reviewed> => {
    const keep = async (verdict: Verdict) => ({ lab, outcome: await describe(lab, verdict), planHash: null });
    if (await isRemote(lab)) return keep(skipped(lab, 'remote'));
    const doubt = existsSync(lab.project ?? '') ? 'replaced' : labRegistry.doubtRemoval(env, lab);
    if (doubt !== null) return keep(skipped(lab, doubt));
    const preview = await operations['purge preview']({ yes: true, discardWork }, open(lab));
    if (!preview.ok) {
      const isProtected = preview.failures.some(
        ({ reason }) => reason === 'node_protected' || reason === 'work_not_fetched',
      );
      return keep(isProtected ? skipped(lab, 'protected') : failed(lab, preview));
    }
    const { destruction, planHash } = preview.value;
    const isPersistent = destruction.nodes.some(({ disks }) => disks.some(({ persistent }) => persistent));
    if (isPersistent || destruction.retained.length > 0) return keep(skipped(lab, 'persistent_disk'));
    return { ...(await keep({ outcome: 'planned' })), planHash };
  };
  const missing = known.value.all.filter((lab) => lab.project !== null && !isInPlace(lab));
  return ok(await inParallel(missing, review));
}

const skipCauses: Record<Doubt | 'replaced' | 'remote' | 'protected' | 'persistent_disk' | 'not_missing', string> = {
  unproven: 'nothing proves that its project was deleted',
  repository_missing: 'the repository of its worktree is missing too',
  still_listed: 'Git still lists its worktree',
  moved: 'its worktree still exists at another path',
  replaced: 'another directory is at the path of its project',
  remote: 'it is on a server',
  protected: 'it has a protected node, or work that was not fetched',
  persistent_disk: 'it has a persistent or retained disk',
  not_missing: 'it no longer belongs to a missing project',
};

function skipped({ name }: KnownLab, reason: keyof typeof skipCauses): Verdict {
  const [attach, purge] = [plainCommand(['attach', name, 'DIRECTORY']), plainCommand(['purge', '--lab', name])];
  const advice = reason === 'not_missing' ? '' : `. To use it in a project, run ${attach}. To delete it, run ${purge}`;
  return { outcome: 'skipped', reason, message: skipCauses[reason] + advice };
}

function questionLine({ name, project, diskBytes, outcome, message }: LabOutcome): string {
  const lab = `lab ${name ?? ''} (${project ?? ''}, ${displaySize(diskBytes)})`;
  return outcome === 'planned' ? `delete ${lab} with all of its disks` : `keep ${lab}: ${message ?? ''}`;
}

function verdictOf(lab: Lab, change: Result<ChangeResult>, done: 'stopped' | 'purged'): Verdict {
  if (!change.ok) return failed(lab, change);
  const { status, steps, failures } = change.value.report;
  const warnings = change.value.report.nodes.flatMap(({ name, warnings: own }) =>
    own.map((each) => `${name}: ${describeWarning(each, commandIn(lab)).message}`),
  );
  const outcome = done === 'stopped' && steps.length === 0 ? 'unchanged' : done;
  if (status === 'complete') return { outcome, message: warnings.join('; ') || null };
  const causes: Failure[] = failures.map((each) => each.failure);
  if (causes.length === 0) causes.push(failure('interrupted', { command: done === 'stopped' ? 'stop' : 'purge' }));
  return failed(lab, fail(...causes));
}

function commandIn({ name, home }: Lab): CommandFormatter {
  return (words) => plainCommand([...(name === null ? ['--home', home] : ['--lab', name]), ...words]);
}

function failed(lab: Lab, { failures }: Failed): Verdict {
  const message = describeFailures(failures, commandIn(lab));
  return { outcome: 'failed', reason: failures[0]?.reason ?? null, message };
}

async function describe({ name, home, project }: Lab, verdict: Verdict): Promise<LabOutcome> {
  const { outcome, reason = null, message = null } = verdict;
  return { name, home, project, diskBytes: await labRegistry.diskUsageBytes(home), outcome, reason, message };
}

function inParallel<Item, T>(items: readonly Item[], run: (item: Item) => Promise<T>): Promise<T[]> {
  const limit = pLimit(maxParallelLabs);
  return Promise.all(items.map((item) => limit(run, item)));
}

type SharedPorts = Pick<LabPorts, 'events' | 'approver' | 'frozen' | 'checkouts'>;

/** The selected lab may be remote, and takes no part. */
function sharedPorts(context: OperationContext): Promise<Result<SharedPorts>> {
  return context.contextOf(labAt(labRegistry.directoryOf(context.env, noLabName))).ports();
}

/** Several labs have the same node names, so only their messages are shown. No lab reads the caller's manifest. */
function labOpener(context: OperationContext, { events }: SharedPorts): LabOpener {
  return (lab) => {
    const { name, home } = lab;
    const emit = (event: Event): void => {
      const about = { lab: name, home: name === null ? home : null };
      if (event.kind === 'warning') events.emit({ ...event, about });
      if (event.kind === 'note') events.emit({ ...event, text: `${name ?? home}: ${event.text}` });
      if (event.kind === 'waiting') events.emit({ ...event, node: null, what: `${event.what} (lab ${name ?? home})` });
    };
    // The manifest in the working directory says nothing about this lab, but the repository there may have its work.
    const changes = { cwd: home, fetchDirectory: context.cwd, openEvents: () => Promise.resolve({ emit }) };
    return context.contextOf({ ...lab, selectedBy: 'name', manifest: null }, changes);
  };
}

/** One at a time, because the labs share the SSH configuration and edit each other's records. */
async function finish(
  command: 'stop' | 'purge',
  labs: readonly OperationContext[],
  { events }: SharedPorts,
): Promise<void> {
  for (const lab of labs) for (const event of await finishCall(command, lab)) events.emit(event);
}
