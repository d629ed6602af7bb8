// Builds the context of a call on the chosen lab.
import { ok, type Result } from '../core/errors/result.ts';
import { compose, composeReadOnly, composeSshConfig } from '../lab/compose.ts';
import type { OperationContext, RemoteCalls } from '../lab/context.ts';
import type { Environment } from '../lab/environment.ts';

/** A failure to choose the lab is reported only if the operation asks for the lab's ports. */
export function openContext(choice: Result<unknown>, environment: Environment): OperationContext {
  const { env, cwd, signal } = environment;
  return {
    env,
    cwd,
    signal,
    environment,
    readOnlyPorts: () => (choice.ok ? composeReadOnly(environment) : choice),
    sshConfigPorts: () => (choice.ok ? composeSshConfig(environment) : choice),
    ports: () => (choice.ok ? compose(environment) : Promise.resolve(choice)),
    selected: environment.selected,
    ...(environment.selected?.remote !== undefined && { remote: lazyRemoteCalls(environment) }),
    contextOf: (selected, changes) => openContext(ok(null), { ...environment, ...changes, selected }),
  };
}

/** Keeps the client out of the start-up of local commands. */
function lazyRemoteCalls(environment: Environment): RemoteCalls {
  let calls: Promise<RemoteCalls> | undefined;
  const load = (): Promise<RemoteCalls> =>
    (calls ??= import('./remote/operations.ts').then(({ openRemoteCalls }) => openRemoteCalls(environment)));
  return {
    run: async (...args) => (await load()).run(...args),
    finish: async (...args) => (await load()).finish(...args),
    close: async () => (await calls)?.close(),
  };
}

export function describeException(error: unknown): { readonly problem: string; readonly stack: string } {
  if (!(error instanceof Error)) return { problem: String(error), stack: '' };
  const [line = ''] = error.message.split('\n');
  return { problem: line, stack: error.stack ?? '' };
}
