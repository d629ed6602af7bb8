// Chooses the lab of a library call, runs its operation and builds the reply.
import type { Environment } from '../api/environment.ts';
import { chooseLab } from '../api/selection/lab-choice.ts';
import { withLabAdvice } from '../api/selection/advice.ts';
import { finishCall } from '../api/finish-call.ts';
import { openContext } from '../api/open-context.ts';
import { suggestedManifest } from '../api/operations.ts';
import type { OperationCall, WorkerReply, WorkerRequest } from '../api/worker-protocol.ts';
import type { Failure } from '../core/errors/result.ts';
import type { DisplayEvent, Event } from '../core/events.ts';
import { repeatedImage } from '../core/manifest/image-override.ts';
import { readsManifest } from '../core/traits.ts';
import { commandFailureJson } from '../ui/errors.ts';
import { failedOutcomeJson, failureOptions } from '../ui/outcomes.ts';
import { withLabDetails } from '../ui/results.ts';
import { toDisplayEvent } from '../ui/warnings.ts';
import { callOperation } from './calls.ts';

type CallRequest = Omit<WorkerRequest, 'canApprove'>;

interface Caller extends Pick<Environment, 'signal' | 'approver'> {
  readonly notify: (event: DisplayEvent) => Promise<unknown>;
}

export function runCall(request: CallRequest, caller: Caller): Promise<WorkerReply> {
  return request.call === null ? select(request) : run(request.call, request, caller);
}

/** Selects the lab that `up` would use, and writes nothing. */
async function select({ cwd, home, lab, remote, file }: CallRequest): Promise<WorkerReply> {
  const query = { env: process.env, cwd, home, lab, remote, file: file ?? null };
  const choice = await chooseLab({ ...query, command: 'up', dryRun: true });
  return choice.ok ? { kind: 'result', json: choice.value.lab } : failed(choice.failures);
}

async function run(
  call: OperationCall,
  request: CallRequest,
  { notify: send, ...caller }: Caller,
): Promise<WorkerReply> {
  const { home, lab, remote, cwd, file = null } = request;
  const command = call.operation;
  const needsManifest = readsManifest(command);
  // The user's shell may not have the PADDOCK_HOME of this call.
  const repeated = {
    file,
    home: home ?? process.env['PADDOCK_HOME'] ?? null,
    image: needsManifest ? repeatedImage(process.env) : undefined,
  };
  const location = { ...caller, env: process.env, cwd, home, streams: process };
  const notify = async (event: Event): Promise<void> => {
    await send(toDisplayEvent(event, repeated));
  };
  const choice = await chooseLab({
    ...location,
    command,
    lab,
    opened: request.opened,
    remote,
    file,
    needsManifest,
    notify,
  });
  if (!choice.ok) return { kind: 'failed', error: commandFailureJson(choice.failures, repeated) };

  const selected = choice.value.lab;
  const commandOptions = { ...repeated, lab: choice.value.labOption };
  const environment: Environment = {
    ...location,
    selected,
    keepsConnection: request.isShared === true,
    openEvents: () => Promise.resolve({ emit: (event) => void send(toDisplayEvent(event, commandOptions)) }),
  };
  const context = openContext(choice, environment);
  const view = { commandOptions, findManifest: () => suggestedManifest(context) };
  try {
    const outcome = withLabDetails(await callOperation(call, context, view), command, selected);
    for (const event of await finishCall(command, context)) await notify(event);
    if (outcome.kind === 'result') return { kind: 'result', json: outcome.json };
    const options =
      outcome.commandOptions ?? (await failureOptions(outcome.failures, { ...view, readsManifest: needsManifest }));
    const failures = await withLabAdvice(outcome.failures, command, context);
    return { kind: 'failed', error: failedOutcomeJson({ ...outcome, failures }, options) };
  } finally {
    await context.remote?.close();
  }
}

export function failed(failures: readonly Failure[]): WorkerReply {
  return { kind: 'failed', error: commandFailureJson(failures, { file: null, home: null }) };
}
