// Recovers an interrupted operation: probes the VM or file of each open step, then records a verdict for the step.
// The rules that turn evidence into verdicts are in core/recovery/verdicts.ts.
import stringify from 'fast-json-stable-stringify';
import pLimit from 'p-limit';
import { fail, failure, ok, type Result } from '../../core/errors/result.ts';
import { type ImageInfo, isSameBase } from '../../core/image/facts.ts';
import type { ActionKind, MutatingCommand } from '../../core/plan/actions.ts';
import type { FileStepKind } from '../../core/plan/step-kinds.ts';
import type { FoundNode } from '../../core/recovery/adopt.ts';
import { type Evidence, type FileEvidence, noEvidence, type StepEvidence } from '../../core/recovery/evidence.ts';
import {
  findInterruptedOperation,
  evidenceNeeded,
  intentOf,
  type InterruptedOperation,
  type ClassifiedStep,
  classifyStep,
  recoverOperation,
} from '../../core/recovery/verdicts.ts';
import type { NodeRecord, Operation, LabState, StepRecord } from '../../core/state/model.ts';
import type { NodeIdentity } from '../../core/state/orphans.ts';
import { labPaths } from '../../core/state/paths.ts';
import { findInstance, type InstanceRef } from '../../core/state/queries.ts';
import { encodeNodeFile, isSameNodeFile } from '../../core/state/serialize.ts';
import type { Hypervisor } from '../../ports/backend.ts';
import type { Clock, Processes } from '../../ports/host.ts';
import type { FileProbeResult, Layout, NodeFiles, StateStore } from '../../ports/state.ts';
import { observeWithRetry } from '../inspect/vms.ts';
import { vmTarget } from '../runtime/context.ts';
import type { StateSession } from '../runtime/state-session.ts';
import type { EnginePorts } from '../runtime/ports.ts';

const maxAttempts = 3;
/** The ports limit each probe to 10 seconds. */
const maxConcurrentProbes = 4;

interface FilePorts {
  readonly layout: Layout;
  readonly nodeFiles: Pick<NodeFiles, 'probe' | 'readHostKey'>;
  readonly hypervisor: Pick<Hypervisor, 'inspectImage'>;
}

/** Only read-only methods, so that gathering evidence cannot change anything. */
export interface EvidencePorts extends FilePorts {
  readonly hypervisor: Pick<Hypervisor, 'observe' | 'inspectImage'>;
  readonly clock: Pick<Clock, 'sleep'>;
}

interface VerdictPorts extends EvidencePorts {
  readonly processes: Pick<Processes, 'inspect'>;
  readonly clock: Pick<Clock, 'sleep' | 'now'>;
}

export type ResolvePorts = VerdictPorts & { readonly store: Pick<StateStore, 'archive' | 'operations'> };

interface ResolveOptions {
  readonly by: MutatingCommand | 'recover';
  /** True for nodes whose `manual` verdicts the user has overridden with `--accept`. */
  readonly accepts: (node: string) => boolean;
}

interface Resolution {
  readonly operation: Operation;
  readonly judged: readonly ClassifiedStep[];
  /** False if an unresolved step keeps the operation open. */
  readonly isClosed: boolean;
}

/**
 * Commits the verdicts on an interrupted operation, or returns null if there is none. Probes again if the state changes
 * in the meantime. The caller must hold the lock. Does not change any VM or node file.
 */
export async function resolveInterrupted(
  ports: ResolvePorts,
  session: StateSession,
  options: ResolveOptions,
): Promise<Result<Resolution | null>> {
  const archived = await findArchived(ports.store, session.state.operation);
  for (let attempt = 0; attempt < maxAttempts; attempt += 1) {
    const basis = session.state;
    const interrupted = findInterruptedOperation(basis);
    if (interrupted === null) return ok(null);
    const evidence = await gatherEvidence(ports, basis, interrupted);
    const judged = evaluateSteps(ports, basis, { interrupted, evidence, accepts: options.accepts });
    const resolved = await commitVerdicts(ports, session, { ...options, archived, basis, interrupted, judged });
    if (!resolved.ok || resolved.value !== 'stale') return resolved as Result<Resolution>;
  }
  return fail(failure('state_stale', { version: session.state.version }));
}

/** A crash between archiving and closing an operation leaves it open in the state, with its outcome in the archive. */
async function findArchived(store: Pick<StateStore, 'operations'>, open: Operation | null): Promise<Operation | null> {
  const archive = open === null ? null : await store.operations();
  if (archive?.ok !== true) return null;
  return archive.value.operations.find(({ operation }) => operation.id === open?.id)?.operation ?? null;
}

interface Verdicts extends ResolveOptions {
  /** The archived copy of the operation, if the crash came after it was archived. */
  readonly archived: Operation | null;
  /** The state for which the evidence was gathered. */
  readonly basis: LabState;
  readonly interrupted: InterruptedOperation;
  readonly judged: readonly ClassifiedStep[];
}

async function commitVerdicts(
  { store, clock }: ResolvePorts,
  session: StateSession,
  { basis, interrupted, judged, by, archived }: Verdicts,
): Promise<Result<Resolution | 'stale'>> {
  const outcome = { judged, at: clock.now(), by, archived };
  const { closed } = recoverOperation(basis, outcome);
  // Archive first, so that a crash before the commit leaves the operation open instead of losing it.
  if (closed !== null) await store.archive(closed, { whenFull: 'delete_old_versions', owner: session.token });
  const check = { isStale: false };
  const committed = await session.commit((state) => {
    check.isStale = evidenceFingerprint(state, interrupted) !== evidenceFingerprint(basis, interrupted);
    return check.isStale ? state : recoverOperation(state, outcome).state;
  });
  if (!committed.ok) return committed;
  return ok(check.isStale ? 'stale' : { operation: interrupted.operation, judged, isClosed: closed !== null });
}

/** Serializes the parts of the state that the evidence depends on. */
function evidenceFingerprint(state: LabState, { open }: InterruptedOperation): string {
  const nodes = [...new Set(open.map((step) => step.action.node))].map((name) => state.nodes[name] ?? null);
  return stringify([state.operation, state.lab, state.replacements, ...nodes]);
}

interface VerdictInputs {
  readonly interrupted: InterruptedOperation;
  readonly evidence: ReadonlyMap<string, StepEvidence>;
  readonly accepts: (node: string) => boolean;
}

/** Returns the verdict on each open step, with the process of any VM to adopt. */
export function evaluateSteps(
  ports: Pick<VerdictPorts, 'processes'>,
  state: LabState,
  { interrupted, evidence, accepts }: VerdictInputs,
): readonly ClassifiedStep[] {
  const { operation, open } = interrupted;
  return open.map((step) => {
    const observed = evidence.get(step.id) ?? noEvidence;
    const intent = intentOf(state, operation, step);
    const verdict = classifyStep({ kind: step.action.kind, state: step.state }, { evidence: observed, intent });
    const classified = attachProcess(ports, { step, evidence: observed, verdict, found: null, accepted: false });
    if (classified.verdict !== 'manual' || !accepts(step.action.node)) return classified;
    return { ...classified, verdict: 'lost', accepted: true };
  });
}

/** A VM can be adopted only if its process identity is readable. */
function attachProcess({ processes }: Pick<VerdictPorts, 'processes'>, classified: ClassifiedStep): ClassifiedStep {
  const { verdict, evidence } = classified;
  if (verdict !== 'adopt' || evidence.about !== 'vm' || evidence.seen.kind !== 'running') return classified;
  const { pid, paused } = evidence.seen;
  const process = pid === null ? null : processes.inspect(pid);
  if (process?.kind !== 'present') return { ...classified, verdict: 'manual' };
  return { ...classified, found: { identity: process.identity, paused } };
}

/** True if the user must decide the outcome of the step. */
export function isUndecided({ verdict, evidence }: ClassifiedStep): boolean {
  return verdict === 'manual' || (verdict === 'retry' && evidence.seen.kind === 'unknown');
}

/** Formats a verdict as `STEP was running, its VM is unknown (REASON): manual`. */
export function describeVerdict({ step, verdict, evidence }: ClassifiedStep): string {
  const subject = evidence.about === 'vm' ? 'VM' : 'file';
  const reason =
    'why' in evidence.seen ? ` (${evidence.seen.why})` : 'detail' in evidence.seen ? ` (${evidence.seen.detail})` : '';
  const observation =
    evidence.about === 'nothing' || evidence.about === 'owner'
      ? ''
      : `, its ${subject} is ${evidence.seen.kind}${reason}`;
  return `${step.id} was ${step.state}${observation}: ${verdict}`;
}

/** Probes the open steps and returns the evidence by step ID. Each VM is probed once. Blocks no other command. */
export async function gatherEvidence(
  ports: EvidencePorts,
  state: LabState,
  { open }: InterruptedOperation,
): Promise<ReadonlyMap<string, StepEvidence>> {
  const limit = pLimit(maxConcurrentProbes);
  const vmProbes = new Map<string, Promise<Evidence | null>>();
  const probeVm = (step: StepRecord): Promise<Evidence | null> => {
    const { uuid } = step.action;
    const pending = vmProbes.get(uuid) ?? limit(() => observeInstance(ports, state, step.action));
    vmProbes.set(uuid, pending);
    return pending;
  };
  const probe = async (step: StepRecord): Promise<StepEvidence> => {
    switch (evidenceNeeded(step)) {
      case 'nothing':
        return noEvidence;
      case 'file':
        return limit(async () => ({ about: 'file' as const, seen: await fileEvidence(ports, state, step) }));
      case 'vm': {
        const seen = await probeVm(step);
        return seen === null ? noEvidence : { about: 'vm', seen };
      }
    }
  };
  return new Map(await Promise.all(open.map(async (step) => [step.id, await probe(step)] as const)));
}

/** Returns null if the instance is not in the state. */
async function observeInstance(ports: EvidencePorts, state: LabState, instance: InstanceRef): Promise<Evidence | null> {
  const record = findInstance(state, instance);
  if (record === undefined) return null;
  return observeWithRetry(ports, vmTarget(ports.layout, record));
}

interface ProbeContext {
  readonly ports: FilePorts;
  readonly state: LabState;
  readonly step: StepRecord;
  /** Null if the step's instance is not in the state. */
  readonly record: NodeRecord | null;
}

type FileProbe = (context: ProbeContext) => Promise<FileEvidence>;

/** Probes the file that a step creates or removes. */
function fileEvidence(ports: FilePorts, state: LabState, step: StepRecord): Promise<FileEvidence> {
  const record = findInstance(state, step.action) ?? null;
  const probe: FileProbe | undefined = fileProbes[step.action.kind];
  if (probe === undefined) throw new Error(`${step.action.kind} is not a file step`);
  return probe({ ports, state, step, record });
}

const fileProbes: { readonly [K in ActionKind]?: FileProbe } = {
  write_node_record: probeNodeFile,
  create_host_key: probeHostKey,
  create_root_disk: (context) =>
    probeImage(context, labPaths.rootDisk(nodeDirectory(context)), (record) => ({
      sizeBytes: record.spec.rootDiskBytes,
      base: record.origin?.rootLayer ?? record.image?.path ?? null,
    })),
  create_data_disk: (context) =>
    probeImage(context, labPaths.dataDisk(diskUuidOf(context)), (record) => ({
      sizeBytes: record.spec.disks.find((disk) => disk.id === diskIdOf(context))?.sizeBytes ?? 0,
      base: record.origin?.dataLayers[diskIdOf(context) ?? ''] ?? null,
    })),
  write_seed: (context) => probeAtomicFile(context, labPaths.seed(nodeDirectory(context))),
  create_firmware_vars: (context) => probeAtomicFile(context, labPaths.firmwareVars(nodeDirectory(context))),
  remove_root_disk: (context) => probeRemoval(context, [labPaths.rootDisk(nodeDirectory(context))]),
  remove_data_disk: (context) => probeRemoval(context, [labPaths.dataDisk(diskUuidOf(context))]),
  remove_retained_disk: (context) => probeRemoval(context, [labPaths.dataDisk(diskUuidOf(context))]),
  remove_seed: (context) => probeRemoval(context, [labPaths.seed(nodeDirectory(context))]),
  remove_firmware_vars: (context) => probeRemoval(context, [labPaths.firmwareVars(nodeDirectory(context))]),
  remove_host_key: (context) => {
    const key = labPaths.hostKey(context.step.action.uuid);
    return probeRemoval(context, [key, `${key}.pub`]);
  },
  remove_node_record: (context) => probeRemoval(context, [nodeDirectory(context)]),
  remove_other_life: (context) => probeRemoval(context, [nodeDirectory(context)]),
} satisfies Record<FileStepKind, FileProbe>;

async function probeNodeFile({ ports, state, record }: ProbeContext): Promise<FileEvidence> {
  if (record === null || state.lab === null) return foreignFile('its node is not in the state');
  const entry = await probePath(ports, labPaths.nodeRecord(record.folder));
  if (entry.kind !== 'file') return nonFileEvidence(entry);
  if (isSameNodeFile(entry.text, encodeNodeFile(record, state.lab.id))) return { kind: 'right', outputs: {} };
  // Never roll this file back, because it establishes who owns the whole directory.
  return foreignFile('it does not match the state');
}

async function probeHostKey({ ports, step, record }: ProbeContext): Promise<FileEvidence> {
  const key = labPaths.hostKey(step.action.uuid);
  const entries = [await probePath(ports, key), await probePath(ports, `${key}.pub`)];
  if (entries.every((entry) => entry.kind === 'absent')) return { kind: 'absent' };
  const nonFile = entries.find((entry) => entry.kind !== 'file');
  if (nonFile !== undefined)
    return nonFile.kind === 'absent' ? invalidFile('the key pair is incomplete', record) : nonFileEvidence(nonFile);
  const pair = await ports.nodeFiles.readHostKey(ports.layout.absolute(key));
  if (!pair.ok) return { kind: 'unknown', why: 'probe_unavailable', detail: 'the key cannot be read' };
  return { kind: 'right', outputs: { publicKey: pair.value.publicKey } };
}

async function probeImage(
  { ports, record }: ProbeContext,
  relative: string,
  expected: (record: NodeRecord) => { readonly sizeBytes: number; readonly base: string | null },
): Promise<FileEvidence> {
  if (record === null) return foreignFile('its node is not in the state');
  const entry = await probePath(ports, relative);
  if (entry.kind !== 'file') return nonFileEvidence(entry);
  const info = await ports.hypervisor.inspectImage(ports.layout.absolute(relative));
  if (!info.ok) return { kind: 'unknown', why: 'probe_unavailable', detail: `${relative} cannot be inspected` };
  const problem = imageProblem(info.value, expected(record));
  if (problem !== null) return invalidFile(problem, record);
  return { kind: 'right', outputs: { virtualSizeBytes: info.value.virtualSizeBytes } };
}

function imageProblem(
  info: ImageInfo,
  expected: { readonly sizeBytes: number; readonly base: string | null },
): string | null {
  if (info.format !== 'qcow2') return `it is ${info.format}`;
  if (info.corrupt) return 'it is marked corrupt';
  if (info.externalDataFile !== null) return `it uses the external data file ${info.externalDataFile}`;
  if (info.virtualSizeBytes !== expected.sizeBytes) return `it has ${info.virtualSizeBytes} bytes`;
  return isSameBase(info.backingFile, expected.base) ? null : `its backing file is ${info.backingFile ?? 'not set'}`;
}

/**
 * Probes a file that is renamed into place when complete. Unless the node is being created, the file could be from an
 * earlier operation, so it counts as absent.
 */
async function probeAtomicFile({ ports, record }: ProbeContext, relative: string): Promise<FileEvidence> {
  const entry = await probePath(ports, relative);
  if (entry.kind !== 'file') return nonFileEvidence(entry);
  return record?.phase === 'creating' ? { kind: 'right', outputs: { sizeBytes: entry.sizeBytes } } : { kind: 'absent' };
}

/** A removal is complete only when the temporary `.new` files are gone too. `right` means that a file remains. */
async function probeRemoval({ ports }: ProbeContext, paths: readonly string[]): Promise<FileEvidence> {
  for (const name of paths.flatMap((path) => [path, `${path}.new`])) {
    const entry = await probePath(ports, name);
    if (entry.kind === 'unreadable') return { kind: 'unknown', why: 'probe_unavailable', detail: entry.detail };
    if (entry.kind !== 'absent') return { kind: 'right', outputs: {} };
  }
  return { kind: 'absent' };
}

function probePath({ nodeFiles, layout }: FilePorts, relative: string): Promise<FileProbeResult> {
  return nodeFiles.probe(layout.absolute(relative));
}

function nonFileEvidence(entry: Exclude<FileProbeResult, { readonly kind: 'file' }>): FileEvidence {
  if (entry.kind === 'absent') return { kind: 'absent' };
  if (entry.kind === 'unreadable') return { kind: 'unknown', why: 'probe_unavailable', detail: entry.detail };
  return foreignFile(`it is a ${entry.what}`);
}

/**
 * An invalid file is attributed to the interrupted operation only while its node is being created. In any other phase,
 * Paddock cannot tell what wrote the file.
 */
function invalidFile(detail: string, record: NodeRecord | null): Extract<FileEvidence, { readonly kind: 'wrong' }> {
  return { kind: 'wrong', detail, madeBy: record?.phase === 'creating' ? 'this_creation' : 'somebody' };
}

function foreignFile(detail: string): FileEvidence {
  return { kind: 'wrong', detail, madeBy: 'somebody' };
}

function nodeDirectory({ record, step }: ProbeContext): string {
  return record?.folder ?? labPaths.nodeFolder(step.action.node, step.action.uuid);
}

function diskUuidOf({ step }: ProbeContext) {
  if (!('diskUuid' in step.action)) throw new Error(`${step.id} has no disk UUID`);
  return step.action.diskUuid;
}

function diskIdOf({ step }: ProbeContext): string | null {
  return 'disk' in step.action ? step.action.disk : null;
}

export type VmProbePorts = Pick<EnginePorts, 'layout' | 'processes'> & {
  readonly hypervisor: Pick<EnginePorts['hypervisor'], 'observe' | 'listVms'>;
};

/** Probes the VM of a node that is not in the state. If the result is inconclusive, returns the reason. */
export async function probeUntrackedVm(
  { layout, hypervisor, processes }: VmProbePorts,
  directory: string,
  { uuid, name }: Pick<NodeIdentity, 'uuid' | 'name'>,
): Promise<Pick<FoundNode, 'vm' | 'probeProblem'>> {
  const rootDisk = layout.absolute(labPaths.rootDisk(directory));
  const evidence = await hypervisor.observe({ uuid, name, sockets: layout.sockets(uuid), process: null, rootDisk });
  if (evidence.kind === 'unknown' && evidence.why !== 'other_home') return { vm: null, probeProblem: evidence.detail };
  if (evidence.kind !== 'running') return { vm: null, probeProblem: null };
  const process = evidence.pid === null ? null : processes.inspect(evidence.pid);
  if (process?.kind !== 'present')
    return { vm: null, probeProblem: 'the VM is running, but its process cannot be read' };
  const { identity } = process;
  const accelerator = hypervisor.listVms().find((vm) => vm.identity.pid === identity.pid)?.accelerator ?? null;
  return { vm: { identity, paused: evidence.paused, accelerator }, probeProblem: null };
}

/** Acquiring the lock truncates oversized logs. This disables it for commands that must change only the state. */
export function withoutLogTruncation<P extends Pick<EnginePorts, 'home'>>(ports: P): P {
  return { ...ports, home: { ...ports.home, truncateLogs: () => Promise.resolve(ok(undefined)) } };
}
