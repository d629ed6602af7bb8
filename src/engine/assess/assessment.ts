// The assessment of every command that creates, starts, changes, stops or deletes nodes: from grants to needs, and
// from needs to an operation.
import type { FrozenLab } from '../../core/copy/model.ts';
import { markNothingChanged } from '../../core/errors/catalog.ts';
import { type Result, ok } from '../../core/errors/result.ts';
import { plannedLab } from '../../core/guest/setup.ts';
import type { Grant } from '../../core/plan/actions.ts';
import type { OperationReport } from '../../core/report/reports.ts';
import type { LabState } from '../../core/state/model.ts';
import { warnIfMonitorUnavailable } from '../inspect/vms.ts';
import type { StateSession } from '../runtime/state-session.ts';
import { type OperationPlan, type OperationOutcome, executeOperation } from '../runtime/operation.ts';
import type { EnginePorts, RunOptions } from '../runtime/ports.ts';
import { startWatchers } from '../shares/watchers.ts';
import { storeBaseImages, storeMissingBaseImages } from '../steps/base-images.ts';
import { assessHost, type HostRequest, type Assessment } from './host.ts';
import { type Probing, type NodeNeed, type Review, decideNeeds } from './needs.ts';
import { allocateInstances, additionsOf } from './new-instances.ts';
import { assessedReport } from './outcome.ts';
import { chooseNodesToPark } from './parking.ts';
import { type PhaseOptions, planPhases } from './phases.ts';

export interface AssessmentRequest extends Probing, Pick<HostRequest, 'userData'> {
  /** Lets a command change or refuse the needs before the host is checked for them. */
  readonly adjust: (needs: readonly NodeNeed[]) => Promise<Result<readonly NodeNeed[]>>;
}

/**
 * Runs all read-only checks of the VMs and the host. The `snapshot` and `disk` commands check their own data instead,
 * and a restore shares only the host checks.
 */
export async function assess<R extends Review>(
  ports: EnginePorts,
  review: R,
  request: AssessmentRequest,
): Promise<Result<R & Assessment>> {
  const decided = await decideNeeds(ports, review, request);
  const needs = decided.ok ? await request.adjust(decided.value) : decided;
  if (!needs.ok) return needs;
  const host = await assessHost(ports, { ...review, ...request, needs: needs.value });
  return host.ok ? ok({ ...review, needs: needs.value, ...host.value }) : host;
}

/** The part of an operation that depends on the command instead of the nodes. */
interface CommandPart extends Pick<OperationPlan, 'savedManifest' | 'onOpen' | 'onClose'>, PhaseOptions, RunOptions {
  readonly header: Omit<OperationPlan['header'], 'scope'>;
  /** The new instances that are copies. */
  readonly template?: FrozenLab | null;
}

/** Records and runs the operation that meets the needs. The caller must hold the lock. */
export async function executeAssessment(
  ports: EnginePorts,
  session: StateSession,
  assessment: Assessment,
  command: CommandPart,
): Promise<Result<OperationOutcome>> {
  const { needs, plan, grants } = assessment;
  const { state } = session;
  for (const { name, need, evidence } of needs)
    if (plan === null && need !== 'nothing') warnIfMonitorUnavailable(ports, name, evidence);
  const stored = await storeBaseImages(ports, assessment.findings);
  if (!stored.ok) return markNothingChanged(stored);
  if (!grants.some(deletesData)) await storeMissingBaseImages(ports, state);
  const instances = await allocateInstances(ports, state, assessment, command.template);
  if (!instances.ok) return instances;
  // A resize applies only sizes. Peers, names and roles keep their applied values.
  const lab = plan === null || command.header.command === 'resize' ? null : plannedLab(plan, state);
  const nodesToPark = await chooseNodesToPark(ports, assessment, instances.value);
  const operation: OperationPlan = {
    ...command,
    ...planPhases(ports, { ...assessment, state, nodesToPark }, instances.value, command),
    header: { ...command.header, scope: needs.map(({ name }) => name) },
    inputs: { ...assessment.inputs, lab },
    additions: await additionsOf(ports, assessment, instances.value),
  };
  return executeOperation(ports, session, operation, command);
}

/** Returns the report of a command that has nothing to do, or null if it needs an operation. */
export async function reportIfNoop(
  ports: EnginePorts,
  assessment: Assessment,
  state: LabState,
): Promise<OperationReport | null> {
  const { grants, needs } = assessment;
  // A grant without a node, such as purging the lab directory, always has work to do.
  if (grants.some(({ node }) => node === null) || needs.some(({ need }) => need !== 'nothing')) return null;
  await storeMissingBaseImages(ports, state);
  await startWatchers(ports, state);
  return assessedReport(assessment, state, null);
}

function deletesData({ kind }: Grant): boolean {
  return kind === 'destroy' || kind === 'delete_retained' || kind === 'purge';
}
