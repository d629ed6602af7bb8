// Chooses the lab of a library call, runs its operation and builds the reply.
import type { Failure } from '../core/errors/result.ts';
import type { DisplayEvent, Event } from '../core/events.ts';
import { repeatedImage } from '../core/manifest/image-override.ts';
import type { Environment } from '../lab/environment.ts';
import { chooseLab } from '../lab/selection/selection.ts';
import { withLabAdvice } from '../operations/advice.ts';
import { finishCall } from '../operations/finish-call.ts';
import { openContext } from '../operations/open-context.ts';
import { perform, suggestionContext } from '../operations/perform.ts';
import { readsManifest, specs } from '../operations/specs.ts';
import type { OperationCall, WorkerReply, WorkerRequest } from '../operations/worker-protocol.ts';
import { commandFailureJson } from '../ui/errors.ts';
import { failedOutcomeJson, failureOptions, withLabDetails } from '../ui/outcomes.ts';
import { toDisplayEvent } from '../ui/warnings.ts';

type CallRequest = Omit<WorkerRequest, 'canApprove'>;

interface Client extends Pick<Environment, 'signal' | 'approver'> {
  readonly notify: (event: DisplayEvent) => Promise<unknown>;
}

export function runCall(request: CallRequest, client: Client): Promise<WorkerReply> {
  return request.call === null ? select(request) : run(request.call, request, client);
}

/** Selects the lab that `up` would use, and writes nothing. */
async function select({ cwd, home, lab, remote, file }: CallRequest): Promise<WorkerReply> {
  const query = { env: process.env, cwd, home, lab, remote, file: file ?? null };
  const choice = await chooseLab({ ...query, command: specs.up, dryRun: true });
  return choice.ok ? { kind: 'result', json: choice.value.lab } : failed(choice.failures);
}

async function run(
  call: OperationCall,
  request: CallRequest,
  { notify: send, ...client }: Client,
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
  const location = { ...client, env: process.env, cwd, home, streams: process };
  const notify = async (event: Event): Promise<void> => {
    await send(toDisplayEvent(event, repeated));
  };
  const choice = await chooseLab({
    ...location,
    command: specs[command],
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
  const caller = { ...context, commandOptions, color: false, verbose: false };
  try {
    const outcome = withLabDetails(await perform(command, call.request, caller), command, selected);
    for (const event of await finishCall(command, context)) await notify(event);
    if (outcome.kind === 'result') return { kind: 'result', json: outcome.json };
    const options =
      outcome.commandOptions ??
      (await failureOptions(outcome.failures, { ...suggestionContext(caller), readsManifest: needsManifest }));
    const failures = await withLabAdvice(outcome.failures, command, context);
    return { kind: 'failed', error: failedOutcomeJson({ ...outcome, failures }, options) };
  } finally {
    await context.remote?.close();
  }
}

export function failed(failures: readonly Failure[]): WorkerReply {
  return { kind: 'failed', error: commandFailureJson(failures, { file: null, home: null }) };
}
