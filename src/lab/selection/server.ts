// Decides on which machine the selected lab is. Contacts no server and writes nothing.
import { createHash } from 'node:crypto';
import { hostname } from 'node:os';
import type { NextCommand } from '../../core/errors/classes.ts';
import { fail, failure, ok, type Result, usageError } from '../../core/errors/result.ts';
import type { RemoteRecord } from '../../core/remote/record.ts';
import { parseServer } from '../../core/remote/server.ts';
import { directories, labRegistry } from '../compose-state.ts';
import type { Env, LabLocation, SelectedLab } from '../environment.ts';
import { unusedLabName } from './lab-name.ts';
import { readLabs } from './records.ts';

/** In place of a server, names this machine. */
export const noServer = 'none';

interface Placement extends Pick<LabLocation, 'env'> {
  /** The server that the user named, or null to use that of the lab or its project. */
  readonly server: string | null;
  /** The command acts on a machine and not on the lab, so any server will do. */
  readonly ignoresLab?: boolean;
}

/** Reads `--remote`, or else PADDOCK_REMOTE. An empty variable is an error, because it would select a local lab. */
export function requestedServer(option: string | null, env: Env): Result<string | null> {
  const text = option ?? env['PADDOCK_REMOTE'];
  if (text === undefined) return ok(null);
  if (text !== '') return parseServer(text, option === null ? 'PADDOCK_REMOTE' : 'server');
  return usageError(`PADDOCK_REMOTE is set but empty; unset it, or set it to ${noServer} for this machine`);
}

/** Adds `remote` to a lab that is on a server, or that would be created there. */
export async function locateLab(lab: SelectedLab, placement: Placement): Promise<Result<SelectedLab>> {
  const read = await labRegistry.readRemote(lab.home);
  if (!read.ok) return read;
  const record = read.value;
  const server = placement.server ?? record?.server ?? (await serverOfProject(lab, placement.env));
  if (record?.server === server) return ok({ ...lab, remote: { ...record, isRecorded: true } });
  const elsewhere = (requested: string | null): Result<never> =>
    fail(failure('lab_on_other_machine', { lab: lab.name ?? lab.home, server: record?.server ?? null, requested }));
  if (server === noServer) return record === null ? ok(lab) : elsewhere(null);
  const exists = record === null ? (await labRegistry.contents(lab.home)) !== 'nothing' : record.inUse;
  if (exists && placement.ignoresLab !== true) return elsewhere(server);
  const name = await nameOnServer(lab, placement);
  return ok({ ...lab, remote: { server, name, inUse: false, isRecorded: false } });
}

/** Returns the records of this machine's other remote labs, by their local names. */
export async function otherRemoteLabs(env: Env, name: string | null): Promise<ReadonlyMap<string, RemoteRecord>> {
  const labs = await labRegistry.read(env);
  const records = new Map<string, RemoteRecord>();
  for (const lab of labs.ok ? labs.value : []) {
    const record = await labRegistry.readRemote(lab.home);
    if (lab.name !== name && record.ok && record.value !== null) records.set(lab.name, record.value);
  }
  return records;
}

/** The command that attaches a lab of a server. It adds `localName` if the lab's own name would select another lab. */
export async function attachCommandFor(
  env: Env,
  { server, name }: RemoteRecord,
  localName: string | null,
): Promise<NextCommand> {
  const labs = await labRegistry.read(env);
  const isTaken = name !== localName && labs.ok && labs.value.some((lab) => lab.name === name);
  const alias = isTaken ? ['--as', localName ?? (await unusedLabName(name, labs.value))] : [];
  return ['attach', name, '--remote', server, ...alias];
}

/** A new lab of a project runs where the project's lab does. */
async function serverOfProject({ home, newProject }: SelectedLab, env: Env): Promise<string> {
  if (newProject === undefined) return noServer;
  const labs = await readLabs(env);
  const first = labs.ok ? labs.value.mainOf(newProject) : undefined;
  if (first === undefined || (await labRegistry.contents(home)) !== 'nothing') return noServer;
  const record = await labRegistry.readRemote(first.home);
  return (record.ok ? record.value?.server : undefined) ?? noServer;
}

/**
 * Several machines may use one account, and each of them has its own lab directories. No two labs of
 * this machine get the same name, because two addresses may lead to one server.
 */
async function nameOnServer({ name, home }: SelectedLab, { env }: Placement): Promise<string> {
  if (name === null) {
    const place = createHash('sha256').update(`${hostname()} ${directories.realPath(home)}`);
    return `${(await unusedLabName(home, [])).slice(0, 31)}-${place.digest('hex').slice(0, 8)}`;
  }
  const taken = [...(await otherRemoteLabs(env, name)).values()];
  return taken.some((other) => other.name === name) ? unusedLabName(name, taken) : name;
}
