// Chooses the lab of a library call, runs its operation and builds the reply.
import type { Environment } from '../api/environment.ts';
import { chooseLab, requireClaimable } from '../api/selection/lab-choice.ts';
import { withExistingNodes } from '../api/selection/missing-manifest.ts';
import { finishCall, openContext } from '../api/open-context.ts';
import { suggestedManifest } from '../api/operations.ts';
import { locateLab, requestedServer } from '../api/remote/locate.ts';
import { selectLab } from '../api/selection/select-lab.ts';
import type { OperationCall, WorkerReply, WorkerRequest } from '../api/worker-protocol.ts';
import { failure, type Failure, ok } from '../core/errors/result.ts';
import type { DisplayEvent, Event } from '../core/events.ts';
import { repeatedImage } from '../core/manifest/image-override.ts';
import { readsManifest } from '../core/traits.ts';
import { commandFailureJson } from '../ui/errors.ts';
import { failedOutcomeJson, failureOptions } from '../ui/outcomes.ts';
import { otherProjectOf, withLabDetails } from '../ui/results.ts';
import { toDisplayEvent } from '../ui/warnings.ts';
import { callOperation } from './calls.ts';

type CallRequest = Omit<WorkerRequest, 'canApprove'>;

interface Caller extends Pick<Environment, 'signal' | 'approver'> {
  readonly notify: (event: DisplayEvent) => Promise<unknown>;
}

export function runCall(request: CallRequest, caller: Caller): Promise<WorkerReply> {
  return request.call === null ? select(request) : run(request.call, request, caller);
}

/**
 * Selects the lab. Fails if PADDOCK_HOME overrides the requested lab, or if the lab belongs to another project. The CLI
 * mostly only warns in these cases, but a program would not notice a warning.
 */
async function select({ cwd, home, lab, remote, file }: CallRequest): Promise<WorkerReply> {
  const query = { env: process.env, cwd, home, lab, file: file ?? null, allowNew: true };
  const selected = await selectLab(query);
  if (!selected.ok) return failed(selected.failures);
  const { ignored } = selected.value;
  if (ignored?.nameFrom === '--lab') {
    const problem = `PADDOCK_HOME selects ${selected.value.home} instead of lab ${ignored.name}; unset it or omit the lab option`;
    return failed([failure('usage_error', { problem })]);
  }
  const own = selected.value.selectedBy === 'directory' ? await requireClaimable(selected.value, query) : ok(undefined);
  if (!own.ok) {
    const { name, project } = selected.value;
    const problem = `lab ${name ?? ''} belongs to ${project ?? ''}; pass lab: '.', another name or temporary: true`;
    return failed([failure('usage_error', { problem })]);
  }
  const server = requestedServer(remote, process.env);
  const located = server.ok ? await locateLab(selected.value, { ...query, server: server.value }) : server;
  return located.ok ? { kind: 'result', json: located.value } : failed(located.failures);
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
    labInferred: request.labInferred === true,
    remote,
    file,
    needsManifest,
    notify,
  });
  if (!choice.ok) return { kind: 'failed', error: commandFailureJson(choice.failures, repeated) };

  const otherProject = otherProjectOf(choice.value, repeated);
  const selected = choice.value.lab;
  const commandOptions = {
    ...repeated,
    home: selected.ignored?.home ?? repeated.home,
    lab: choice.value.labOption,
    otherProject,
  };
  const environment: Environment = {
    ...location,
    selected,
    keepsConnection: request.isShared === true,
    openEvents: () => Promise.resolve({ emit: (event) => void send(toDisplayEvent(event, commandOptions)) }),
  };
  const context = openContext(choice, environment);
  const view = { commandOptions, findManifest: () => suggestedManifest(context) };
  try {
    const outcome = withLabDetails(await callOperation(call, context, view), {
      command,
      lab: selected,
      otherProject,
    });
    for (const event of await finishCall(command, context)) await notify(event);
    if (outcome.kind === 'result') return { kind: 'result', json: outcome.json };
    const options =
      outcome.commandOptions ?? (await failureOptions(outcome.failures, { ...view, readsManifest: needsManifest }));
    const failures = await withExistingNodes(outcome.failures, command, context);
    return { kind: 'failed', error: failedOutcomeJson({ ...outcome, failures }, options) };
  } finally {
    await context.remote?.close();
  }
}

export function failed(failures: readonly Failure[]): WorkerReply {
  return { kind: 'failed', error: commandFailureJson(failures, { file: null, home: null }) };
}
