// Calls an operation where its lab is. Every request and result is plain data that survives JSON; the rest is in the context.
import type { Result } from '../core/errors/result.ts';
import type { OperationContext } from '../lab/context.ts';
import type { ValueOf } from './implement.ts';
import type { CallContext } from './other-operations.ts';
import { type Family, type Joined, specs } from './specs.ts';

/** A command loads only its own family. */
const families = {
  access: () => import('./access/work.ts'),
  apply: () => import('./apply/work.ts'),
  copies: () => import('./copies/work.ts'),
  disk: () => import('./disk/work.ts'),
  fault: () => import('./fault/work.ts'),
  help: () => import('./help/work.ts'),
  host: () => import('./host/work.ts'),
  image: () => import('./image/work.ts'),
  init: () => import('./init/work.ts'),
  inspect: () => import('./inspect/work.ts'),
  labs: () => import('./labs/work.ts'),
  network: () => import('./network/work.ts'),
  nodes: () => import('./nodes/work.ts'),
  snapshot: () => import('./snapshot/work.ts'),
} satisfies Record<Family, unknown>;

type Work = Joined<Awaited<ReturnType<(typeof families)[Family]>>['work']>;

export type OperationName = keyof Work;
export type RequestOf<Name extends OperationName> = Parameters<Work[Name]>[0] & object;
export type ResultOf<Name extends OperationName> = ValueOf<Work[Name]>;

/** The mapped type lets a caller that is generic in the name keep the request and the result together. */
type Operations<Context = OperationContext> = {
  readonly [Name in OperationName]: (request: RequestOf<Name>, context: Context) => Promise<Result<ResultOf<Name>>>;
};

/** Runs each operation on this machine, whatever the context says. */
export const localOperations = callingThrough(runLocally);

/** Runs each operation where the lab is. */
export const operations = callingThrough((name, request, context) =>
  context.remote === undefined || specs[name].runsOn === 'client'
    ? runLocally(name, request, context)
    : context.remote.run(name, request, context),
);

async function runLocally(name: OperationName, request: never, context: OperationContext): Promise<Result<unknown>> {
  const { work } = await families[specs[name].family]();
  return (work as Operations<CallContext>)[name](request, { ...context, operations });
}

function callingThrough(run: typeof runLocally): Operations {
  const names = Object.keys(specs) as OperationName[];
  return Object.fromEntries(
    names.map((name) => [name, (request: never, context: OperationContext) => run(name, request, context)]),
  ) as Operations;
}
