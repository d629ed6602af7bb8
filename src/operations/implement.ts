// Turns the functions of a family into operations, which complete and check their requests as the specs say.
import { ok, type Result, usageError } from '../core/errors/result.ts';
import type { OperationReport } from '../core/report/reports.ts';
import { readingStateOnce, withPorts } from '../lab/context.ts';
import type { LabPorts } from '../lab/environment.ts';
import { selectNode, selectNodes } from '../lab/node-selection.ts';
import type { CallContext, ChangeResult } from './other-operations.ts';
import {
  type CallName,
  completeRequest,
  findProblem,
  type InputOf,
  type LabRequest,
  type OptionsOf,
  specs,
} from './specs.ts';

type Plain = {
  readonly [Name in CallName]?: (request: OptionsOf<Name>, context: CallContext) => Promise<Result<unknown>>;
};

type InLab<Value> = {
  readonly [Name in CallName]?: (
    ports: LabPorts,
    request: LabRequest<Name>,
    context: CallContext,
  ) => Promise<Result<Value>>;
};

export type ValueOf<Work> = Work extends (...args: never[]) => infer Outcome
  ? Extract<Awaited<Outcome>, { readonly ok: true; readonly value: unknown }>['value']
  : never;

/** `Value` replaces the values of the table's functions. */
type Operations<Table, Value = never> = {
  readonly [Name in keyof Table & CallName]: (
    request: InputOf<Name>,
    context: CallContext,
  ) => Promise<Result<[Value] extends [never] ? ValueOf<Table[Name]> : Value>>;
};

type Request = Readonly<Record<string, unknown>> & Pick<Partial<OptionsOf<'start'>>, 'nodes'>;
type LabWork<Value> = (ports: LabPorts, request: Request, context: CallContext) => Promise<Result<Value>>;

/** For functions that build the ports they need. */
export function plain<Table extends Plain>(table: Table): Operations<Table> {
  return implement(table, (_name, work: NonNullable<Plain['history']>) => work);
}

/** For functions that take every port of the lab, and a request whose node names are resolved. */
export function inLab<Table extends InLab<unknown>>(table: Table): Operations<Table> {
  return implement(table, withLab<unknown>);
}

/** Like `inLab`, for functions that run transitions. */
export function changingLab<Table extends InLab<OperationReport>>(table: Table): Operations<Table, ChangeResult> {
  return implement(table, (name, work: LabWork<OperationReport>) =>
    withLab(name, async (ports, request, context) => {
      const report = await work(ports, request, context);
      return report.ok ? ok({ report: report.value, scope: request['scope'] }) : report;
    }),
  );
}

/** The specs have typed both sides of the table, so its entries need no types here. */
function implement(
  table: object,
  adapt: (name: CallName, work: never) => (request: Request, context: CallContext) => Promise<Result<unknown>>,
): never {
  const entries = (Object.entries(table) as [CallName, never][]).map(([name, work]) => {
    const { fields } = specs[name];
    const run = async (input: never, context: CallContext): Promise<Result<unknown>> => {
      const request: Record<string, unknown> = completeRequest(name, input);
      if (fields['dryRun']?.selects === 'preview') {
        if (request['dryRun'] === true && !name.endsWith(' preview'))
          throw new Error(`a dry run must not call ${name}`);
        // A preview fails with the same suggestions as its operation.
        delete request['dryRun'];
      }
      const problem = findProblem(name, request);
      return problem === null ? adapt(name, work)(request, context) : usageError(problem);
    };
    return [name, run];
  });
  return Object.fromEntries(entries) as never;
}

function withLab<Value>(name: CallName, work: LabWork<Value>) {
  const { changes, fields, reportedAs: command = name } = specs[name];
  const names = fields['node']?.names;
  return async ({ nodes, ...request }: Request, caller: CallContext): Promise<Result<Value>> => {
    const context = changes === 'nothing' || changes === 'guest' ? readingStateOnce(caller) : caller;
    const scope = await selectNodes({ nodes }, context);
    if (!scope.ok) return scope;
    const resolved = { ...request, scope: scope.value, signal: context.signal };
    if (names === undefined || typeof request['node'] !== 'string')
      return withPorts(context, (ports) => work(ports, resolved, context));
    const node = await selectNode({ name: request['node'], command, ownsDisk: names === 'disk owner' }, context);
    if (!node.ok) return node;
    return withPorts(context, (ports) => work(ports, { ...resolved, node: node.value, scope: [node.value] }, context));
  };
}
