// The library's entry point. Each method checks its arguments and sends a request for an operation to a worker.
import type { ConnectionInventory } from '../core/ansible/connections.ts';
import type { OperationReport, StatusReport, WithWarningText } from '../core/report/reports.ts';
import { describeOldNode } from '../core/spec/node-version.ts';
import type { OperationName, RequestOf, ResultOf } from '../operations/call.ts';
import type { planJson } from '../ui/plan.ts';
import { type ArgumentName, checked, checkOptions, namedArguments, requiredFields } from './arguments.ts';
import { localError } from './error.ts';
import type * as Public from './public-api.ts';
import { type Call, openSession, type Session } from './session.ts';
import { callWorker } from './worker-client.ts';

export { PaddockError } from './error.ts';

/** The options of the methods that do more than their operation's spec says. */
const ownOptions: { readonly [Name in OperationName]?: readonly ArgumentName[] } = {
  exec: ['input', 'env', 'cwd', 'sudo'],
  'network log': ['source', 'lines'],
  'node log': ['source', 'lines'],
};

/** The results that differ from the operation's own. The compiler checks the public types against them. */
interface Rendered {
  plan: ReturnType<typeof planJson>;
  status: WithWarningText<StatusReport>;
  inventory: ConnectionInventory;
  /** The library always names a guest port. */
  port: Extract<ResultOf<'port'>, { readonly hostPort: number }>;
}

type JsonOf<Name extends OperationName> = Name extends keyof Rendered
  ? Rendered[Name]
  : ResultOf<Name> extends { readonly report: OperationReport }
    ? WithWarningText<OperationReport>
    : ResultOf<Name>;

/** The options that are not part of the request. */
type ContextOptions = Pick<Call, 'signal' | 'onEvent' | 'approve' | 'input'>;

export async function openLab(openOptions: Public.OpenOptions = {}): ReturnType<typeof Public.openLab> {
  const problem = describeOldNode(process.version);
  if (problem !== null) throw localError('tool_missing', problem);
  return labMethods(await openSession(openOptions));
}

export async function purgeMissing(options: Public.PurgeMissingOptions = {}): ReturnType<typeof Public.purgeMissing> {
  const problem = describeOldNode(process.version);
  if (problem !== null) throw localError('tool_missing', problem);
  const operation = 'purge --missing';
  checkOptions('purgeMissing', options, ['env'], operation);
  const { yes, parallel, approve, onEvent, signal = new AbortController().signal } = options;
  // The call needs no lab, so nothing may select one.
  const unset = { NODE_OPTIONS: undefined, PADDOCK_LAB: undefined, PADDOCK_REMOTE: undefined };
  const env = { ...process.env, ...options.env, ...unset };
  const call = { operation, request: { yes, parallel } } as const;
  const request = { call, cwd: '/', home: null, lab: null, remote: null };
  const result = await callWorker(request, { env, signal, approve, listeners: [onEvent] });
  return (result as JsonOf<typeof operation>).labs;
}

function labMethods(session: Session): Public.Lab {
  return {
    home: session.home,
    plan: method(session, 'plan'),
    status: method(session, 'status'),
    changes: method(session, 'changes'),
    up: method(session, 'up'),
    resize: async (options) => run(session, 'resize', options, { all: options?.nodes === undefined }),
    reload: method(session, 'reload'),
    recreate: method(session, 'recreate'),
    provision: method(session, 'provision'),
    ansiblePlaybook: async (args, options) =>
      run(session, 'run ansible', options, { program: 'ansible-playbook', args: checked('args', args) }),
    start: method(session, 'start'),
    stop: method(session, 'stop'),
    restart: method(session, 'restart'),
    suspend: method(session, 'suspend'),
    resume: method(session, 'resume'),
    destroy: method(session, 'destroy'),
    purge: method(session, 'purge'),
    inventory: method(session, 'inventory'),
    clone: (options) => cloneLab(session, options),
    node: (name) => nodeMethods(session, checked('node', name)),
    port: portMethod(session, null),
    snapshots: {
      save: method(session, 'snapshot save'),
      list: async (options) => (await run(session, 'snapshot list', options)).snapshots,
      restore: method(session, 'snapshot restore'),
      delete: method(session, 'snapshot delete'),
    },
    network: {
      partition: async (...args) => (await method(session, 'network partition')(...args)).faults,
      delay: async (...args) => (await method(session, 'network delay')(...args)).faults,
      heal: async (options) => (await run(session, 'network heal', options)).faults,
      refused: async (options) => (await run(session, 'network log', options)).refused,
    },
    faults: {
      disk: method(session, 'fault disk'),
      pause: method(session, 'fault pause'),
      heal: method(session, 'fault heal'),
    },
    dispose: () => session.dispose(),
    [Symbol.asyncDispose]: () => session.dispose(),
  };
}

async function cloneLab(session: Session, options: Public.CloneOptions = {}): Promise<Public.Lab> {
  checkOptions('clone', options, ['disposeOnExit'], 'clone');
  const { disposeOnExit, signal, onEvent, ...fields } = options;
  const clone = await session.openTemporary({ disposeOnExit });
  try {
    const request = { ...fields, target: { home: clone.home } };
    await session.call({ operation: 'clone', request, signal, onEvent, target: clone });
    return labMethods(clone);
  } catch (error) {
    await clone.dispose().catch(() => undefined);
    throw error;
  }
}

function nodeMethods(session: Session, node: string): Public.LabNode {
  const copy = async (direction: RequestOf<'cp'>['direction'], from: string, to: string, options?: ContextOptions) => {
    const paths = { direction, node, sources: [checked('path', from)], destination: checked('path', to) };
    await run(session, 'cp', options, paths);
  };
  return {
    async exec(argv, options) {
      const { exitStatus, stdout, stderr, truncated } = await run(session, 'exec', options, {
        node,
        argv: checked('argv', argv),
        env: guestVariables(options?.env ?? {}),
      });
      return { exitCode: exitStatus, stdout, stderr, truncated };
    },
    async logs(options) {
      if (options?.source === 'network') return (await run(session, 'network log', options, { nodes: [node] })).text;
      return (await run(session, 'node log', options, { node })).text;
    },
    port: portMethod(session, node),
    upload: (hostPath, guestPath, options) => copy('to_node', hostPath, guestPath, options),
    download: (guestPath, hostPath, options) => copy('from_node', guestPath, hostPath, options),
  };
}

function portMethod(session: Session, node: string | null): Public.LabNode['port'] {
  return async (guestPort, options) => {
    const request = { node, guestPort: String(checked('guestPort', guestPort)) };
    return (await run(session, 'port', options, request)).hostPort;
  };
}

/** JSON would drop an undefined value. */
function guestVariables(env: NonNullable<Public.ExecOptions['env']>): RequestOf<'exec'>['env'] {
  const entries = Object.entries(checked('env', env));
  return Object.fromEntries(entries.map(([name, value]) => [checked('variable', name), value ?? null]));
}

/** The method takes the required arguments of its operation, and then the options. */
function method<Name extends OperationName>(session: Session, operation: Name) {
  const count = requiredFields(operation).length;
  return async (...args: readonly unknown[]): Promise<JsonOf<Name>> =>
    run(session, operation, args[count] as ContextOptions, namedArguments(operation, args) as RequestOf<Name>);
}

/** The request consists of `args` and the options that are data. */
async function run<Name extends OperationName>(
  session: Session,
  operation: Name,
  options: ContextOptions = {},
  args?: RequestOf<Name>,
): Promise<JsonOf<Name>> {
  checkOptions(
    operation === 'run ansible' ? 'ansiblePlaybook' : operation,
    options,
    ownOptions[operation] ?? [],
    operation,
  );
  const { signal, onEvent, approve, input, ...fields } = options;
  const request = { ...fields, ...args };
  return (await session.call({ operation, request, signal, onEvent, approve, input })) as JsonOf<Name>;
}
