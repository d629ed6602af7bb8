// Decides where each operation of a remote lab runs. Most run on the server; those below also work on this machine.
import { fail, type Failure, ok, type Result, usageError } from '../../core/errors/result.ts';
import { labRegistry } from '../../lab/compose.ts';
import type { OperationContext, RemoteCalls } from '../../lab/context.ts';
import type { Environment } from '../../lab/environment.ts';
import { removeKeys, retireConnection } from '../../lab/remote/adapters.ts';
import { connectTo } from '../../lab/remote/connection.ts';
import { recordRemoval, recordUse, type RemoteLab, requireOwnName, requireSameLab } from '../../lab/remote/lab.ts';
import type { EventSink } from '../../ports/host.ts';
import { installSshConfig } from '../access/connections.ts';
import { localOperations, type OperationName, type RequestOf, type ResultOf } from '../call.ts';
import { readSource } from '../image/source.ts';
import { type NameWith, specs } from '../specs.ts';
import { callServer } from './call.ts';
import { clone, importLab, up } from './creation.ts';
import { readInventory, readSshConfig, refreshSshConfig, runAnsibleHere, withRemoteGuests } from './guests.ts';
import { serveTunnel } from './tunnel.ts';

type ClientOperation<Name extends OperationName> = (
  lab: RemoteLab,
  request: RequestOf<Name>,
  context: OperationContext,
) => Promise<Result<ResultOf<Name>>>;

const clientOperations: { readonly [Name in OperationName]?: ClientOperation<Name> } = {
  up,
  clone,
  import: importLab,
  exec: inSession('exec'),
  session: inSession('session'),
  cp: inSession('cp'),
  git: inSession('git'),
  proxy: inSession('proxy'),
  tunnel: serveTunnel,
  inventory: readInventory,
  'run ansible': runAnsibleHere,
  'ssh-config': (lab, _request, context) => readSshConfig(lab, context, 'print'),
  'ssh-config install': (lab, request, context) =>
    installSshConfig(request, context, () => readSshConfig(lab, context, 'install')),
  async 'image import'(lab, request, context) {
    const source = readSource(request, context);
    return source.ok ? callServer(lab, 'image import', source.value, context) : source;
  },
  // A new login also sees the groups that the user has joined since the last one.
  async doctor(lab, request, context) {
    await retireConnection(lab.connection.access);
    return callServer(lab, 'doctor', request, context);
  },
} satisfies { readonly [Name in OperationName & NameWith<{ runsOn: 'both' }>]: ClientOperation<Name> };

export function openRemoteCalls(environment: Environment): RemoteCalls {
  const { selected } = environment;
  if (selected?.remote === undefined) throw new Error('the lab is not remote');
  const record = selected.remote;
  let events: Promise<EventSink> | undefined;
  const connection = connectTo(record.server, environment);
  const lab = { environment, selected, record, connection, events: () => (events ??= environment.openEvents()) };
  return {
    async run(name, request, context) {
      const result = await run(lab, name as OperationName, request as RequestOf<OperationName>, context);
      return result.ok ? result : fail(...result.failures.map((each) => withWayBack(lab, each)));
    },
    finish: (command, context) => finish(lab, command, context),
    close() {
      connection.close();
      return Promise.resolve();
    },
  };
}

async function run<Name extends OperationName>(
  lab: RemoteLab,
  name: Name,
  request: RequestOf<Name>,
  context: OperationContext,
): Promise<Result<ResultOf<Name> | null>> {
  if ('fromLab' in request && typeof request.fromLab === 'string')
    return usageError('a lab on a server cannot start from another lab. Omit --from');
  // A suggestion is not worth another attempt to connect.
  if (name === 'manifest path' && lab.connection.hasFailed) return ok({ file: null } as ResultOf<Name>);
  const own = await requireOwnLab(lab, name);
  if (!own.ok) return own;
  const onClient: ClientOperation<Name> | undefined = clientOperations[name];
  return onClient === undefined ? callServer(lab, name, request, context) : onClient(lab, request, context);
}

/** Fails if the lab on the server may not be the lab that the user means. */
async function requireOwnLab(lab: RemoteLab, name: OperationName): Promise<Result<unknown>> {
  const { selected, record } = lab;
  // The operations that create a lab check it themselves.
  const createsLab = name === 'import' || (name === 'up' && selected.remote?.isRecorded === true);
  if (specs[name].lab === 'unused' || createsLab) return ok(undefined);
  if (!record.inUse) {
    // A name that was derived from a directory does not clearly select a lab that another machine created.
    const isNamed = selected.selectedBy === 'name' && selected.name === record.name;
    return isNamed ? ok(undefined) : requireOwnName(lab);
  }
  const labId = await requireSameLab(lab);
  // `plan` and the queries behind its suggestions write nothing.
  const mayWrite = specs[name].changes !== 'nothing' || name === 'status';
  if (labId.ok && labId.value !== null && record.labId === undefined && mayWrite) await recordUse(lab, labId.value);
  return labId;
}

function inSession<Name extends 'exec' | 'session' | 'cp' | 'git' | 'proxy'>(name: Name): ClientOperation<Name> {
  return (lab, request, context) => withRemoteGuests(lab, context, (routed) => localOperations[name](request, routed));
}

/** After a mistyped `up --remote`, the project remembers a server that it never reached. */
function withWayBack({ selected, record, connection }: RemoteLab, each: Failure): Failure {
  const isUnused = selected.remote?.isRecorded === true && !record.inUse && !connection.hasOpened;
  return each.reason === 'remote_unreachable' && isUnused && selected.name !== null
    ? { ...each, unusedLab: selected.name }
    : each;
}

/** Opens no connection: without one, nothing is known about the lab. */
async function finish(lab: RemoteLab, command: string, context: OperationContext): Promise<readonly Failure[]> {
  const recorded = await labRegistry.readRemote(lab.selected.home);
  if (!lab.connection.isOpen || !recorded.ok || recorded.value?.inUse !== true) return [];
  const current = { ...lab, record: recorded.value };
  if (!(await requireSameLab(current)).ok) return [];
  const exists = command === 'purge' ? await lab.connection.askOpen('labExists', current.record.name) : ok(true);
  if (!exists.ok || exists.value) return refreshSshConfig(current, context);
  const results = [
    await localOperations['ssh-config remove']({}, context),
    await removeKeys(lab.selected.home),
    await recordRemoval(current),
  ];
  return results.flatMap((result) => (result.ok ? [] : result.failures));
}
