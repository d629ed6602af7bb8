// Runs a user's command or script on several nodes. Nothing here takes the lock.
import pLimit from 'p-limit';
import type { NodeName } from '../../core/base/primitives.ts';
import { fail, failure, type Failure, ok, type Result } from '../../core/errors/result.ts';
import { isClockOff } from '../../core/guest/results.ts';
import type { ProvisionCommand } from '../../core/guest/scripts.ts';
import { sshErrorStatus } from '../../core/guest/ssh.ts';
import type { ProvisionedNode, ProvisionReport } from '../../core/report/reports.ts';
import type { CaptureRequest, ConnectionFailure, GuestOutput, GuestTarget } from '../../ports/guest.ts';
import { catchUpClock } from '../inspect/clocks.ts';
import { checkAfterRun } from '../inspect/failed-units.ts';
import { waitForCloudInit } from '../provision/cloud-init.ts';
import type { EnginePorts } from '../runtime/ports.ts';
import type { NodeOutput } from './guest-access.ts';
import { findGuests, findNodes } from './guests.ts';

/** The exit status of a script that the guest killed at its timeout. */
const timeoutStatus = 124;
const defaultParallel = 32;
const defaultReportCharacters = 4 * 2 ** 20;

interface ParallelRequest {
  /** Node names, or null for all nodes. Nothing runs unless all of them are running. */
  readonly scope: readonly string[] | null;
  /** The maximum number of nodes at a time. Nodes start in manifest order. */
  readonly parallel?: number | undefined;
  /** The maximum number of output characters in the report, for all nodes together. */
  readonly maxOutputCharacters?: number;
  /** Receives output as it arrives. The guest's process is blocked until the promise resolves. */
  readonly onOutput?: (output: NodeOutput) => Promise<void>;
  readonly signal: AbortSignal;
}

export interface ProvisionRequest extends ParallelRequest, ProvisionCommand {
  readonly script: Uint8Array;
}

interface ExecRequest extends ParallelRequest {
  readonly argv: readonly string[];
  /** Adapts each target to the caller's session. */
  readonly prepare?: (target: GuestTarget) => Promise<Result<GuestTarget>>;
}

type NodeExit = Pick<ProvisionedNode, 'exitStatus' | 'timedOut' | 'failure'>;

type OutputHandler = CaptureRequest['onOutput'];

/** Runs a command on the selected nodes, without input, and reports each node's output and exit status. */
export function execOnNodes(ports: EnginePorts, request: ExecRequest): Promise<Result<ProvisionReport>> {
  const { argv, signal } = request;
  return runOnNodes(ports, { ...request, command: 'exec' }, async (target, onOutput) => {
    const prepared = (await request.prepare?.(target)) ?? ok(target);
    const exit = prepared.ok
      ? await runCommand(ports, prepared.value, { command: argv, stdin: 'none', signal, onOutput })
      : prepared;
    if (!exit.ok) return { exitStatus: null, timedOut: false, failure: exit.failures[0] ?? null };
    const exitStatus = exit.value;
    const problem = exitStatus === 0 ? null : failure('exec_failed', { node: target.name, exitStatus });
    return { exitStatus, timedOut: false, failure: problem };
  });
}

/** Runs a script on the selected nodes and reports each node's output and exit status. */
export async function provision(ports: EnginePorts, request: ProvisionRequest): Promise<Result<ProvisionReport>> {
  const report = await runOnNodes(ports, { ...request, command: 'provision' }, (target, onOutput) =>
    provisionNode(ports, request, target, onOutput),
  );
  if (!report.ok) return report;
  const nodes = await findNodes(ports, { scope: request.scope, command: 'provision' });
  const failedUnits = nodes.ok ? await checkAfterRun(ports, { changed: nodes.value.records }, request.signal) : [];
  return ok({ ...report.value, ...(failedUnits.length > 0 && { failedUnits }) });
}

async function runOnNodes(
  ports: EnginePorts,
  request: ParallelRequest & { readonly command: string },
  run: (target: GuestTarget, onOutput: OutputHandler) => Promise<NodeExit>,
): Promise<Result<ProvisionReport>> {
  const targets = await findGuests(ports, request);
  if (!targets.ok) return targets;
  const { parallel = defaultParallel, maxOutputCharacters = defaultReportCharacters } = request;
  const nodeCount = targets.value.length;
  const runOnNode = async (target: GuestTarget): Promise<ProvisionedNode> => {
    const tail = new OutputTail(Math.floor(maxOutputCharacters / (2 * nodeCount)));
    const exit = await run(target, async (output) => {
      tail.add(output);
      await request.onOutput?.({ ...output, node: target.name, nodeCount });
    });
    return { name: target.name, ...exit, ...tail.finish() };
  };
  const limit = pLimit(parallel);
  const nodes = await Promise.all(targets.value.map((target) => limit(runOnNode, target)));
  return ok({ status: overallStatus(nodes), nodes });
}

async function provisionNode(
  ports: EnginePorts,
  { script, sudo, timeoutSeconds, signal }: ProvisionRequest,
  target: GuestTarget,
  onOutput: OutputHandler,
): Promise<NodeExit> {
  const { guest, clock, store } = ports;
  const node = target.name;
  if (target.unprotected) return { exitStatus: null, timedOut: false, failure: target.unprotected.failure };
  // A guest that does not answer is not waited for. The login of the script reports it.
  const checked = await guest.check(target, signal);
  if (checked.ok && (checked.value.isCloudInitRunning || isClockOff(checked.value))) {
    const state = await store.read();
    const records = state.ok ? [state.value?.nodes[node] ?? []].flat() : [];
    const waited = await waitForCloudInit(ports, records, signal);
    if (!waited.ok) return { exitStatus: null, timedOut: false, failure: waited.failures[0] ?? null };
    await Promise.all(records.map((record) => catchUpClock(ports, record, { signal })));
  }
  const startMs = clock.monotonicMs();
  const exit = await guest.provision(target, { script, sudo, timeoutSeconds, signal, onOutput });
  // A script can exit with the timeout status by itself, so the elapsed time is checked too.
  const timedOut = exit.ok
    ? exit.value === timeoutStatus && clock.monotonicMs() - startMs >= timeoutSeconds * 1000
    : exit.failures.some((error) => error.reason === 'command_failed' && error.command.timedOut);
  return {
    exitStatus: exit.ok && !timedOut ? exit.value : null,
    timedOut,
    failure: timedOut ? failure('script_timed_out', { node, seconds: timeoutSeconds }) : scriptFailure(node, exit),
  };
}

function scriptFailure(node: NodeName, exit: Result<number>): Failure | null {
  if (!exit.ok) return exit.failures[0] ?? null;
  return exit.value === 0 ? null : failure('script_failed', { node, exitStatus: exit.value });
}

function overallStatus(nodes: readonly ProvisionedNode[]): ProvisionReport['status'] {
  const failures = nodes.flatMap((node) => node.failure ?? []);
  if (failures.length === 0) return 'complete';
  if (failures.some((error) => error.reason === 'interrupted')) return 'cancelled';
  return failures.length < nodes.length ? 'partial' : 'error';
}

export interface CapturedOutput {
  readonly node: string;
  readonly argv: readonly string[];
  readonly exitStatus: number;
  readonly stdout: string;
  readonly stderr: string;
  /** True if the beginning of either stream was dropped. */
  readonly truncated: boolean;
}

/** Tells a command's own exit status 255 from a failed login and from a connection that was lost on the way. */
export async function runCommand(
  { guest }: Pick<EnginePorts, 'guest'>,
  target: GuestTarget,
  request: CaptureRequest,
): Promise<Result<number>> {
  const reported = new Set<ConnectionFailure>();
  const exit = await guest.capture(target, {
    ...request,
    isJob: true,
    onConnectionFailure: (kind) => reported.add(kind),
  });
  if (!exit.ok || exit.value !== sshErrorStatus) return exit;
  if (reported.has('lost')) return connectionLost(target, 'the connection ended');
  const reachable = await guest.check(target);
  if (reachable.ok) return exit;
  const silent = reachable.failures.find((each) => each.reason === 'guest_not_ready');
  return silent === undefined || reported.has('no_login') ? reachable : connectionLost(target, silent.lastError);
}

function connectionLost({ name: node }: GuestTarget, lastError: string): Result<never> {
  const lost = failure('guest_not_ready', { node, waitedMs: null, lastError, connectionLost: true });
  return fail({ ...lost, left: 'unknown' });
}

/** Keeps the last `maxLength` characters of each output stream. */
export class OutputTail {
  readonly #maxLength: number;
  readonly #output = { stdout: '', stderr: '', truncated: false };

  constructor(maxLength: number) {
    this.#maxLength = maxLength;
  }

  add({ from, text }: GuestOutput): void {
    this.#output[from] += text;
    // Waiting for twice the limit avoids copying the text for every chunk.
    if (this.#output[from].length > 2 * this.#maxLength) this.#truncate(from);
  }

  finish(): Pick<CapturedOutput, 'stdout' | 'stderr' | 'truncated'> {
    this.#truncate('stdout');
    this.#truncate('stderr');
    return this.#output;
  }

  #truncate(stream: GuestOutput['from']): void {
    const excess = this.#output[stream].length - this.#maxLength;
    if (excess <= 0) return;
    this.#output[stream] = this.#output[stream].slice(excess);
    this.#output.truncated = true;
  }
}
export const maxCapturedCharacters = 2 ** 20;

/** Runs a command in a guest and captures its output. An unreachable guest is a failure, not an exit status. */
export async function captureCommand(
  { guest }: Pick<EnginePorts, 'guest'>,
  target: GuestTarget,
  { argv, ...request }: { readonly argv: readonly string[] } & Pick<CaptureRequest, 'stdin' | 'signal'>,
): Promise<Result<CapturedOutput>> {
  const tail = new OutputTail(maxCapturedCharacters);
  const onOutput = (output: GuestOutput): Promise<void> => {
    tail.add(output);
    return Promise.resolve();
  };
  const exit = await runCommand({ guest }, target, { ...request, command: argv, onOutput });
  return exit.ok ? ok({ node: target.name, argv, exitStatus: exit.value, ...tail.finish() }) : exit;
}
