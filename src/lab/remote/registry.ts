// `attach` and `forget` for remote labs. Both need the server's word that the lab exists, or that it is gone.
import type { Uuid } from '../../core/base/primitives.ts';
import { fail, failure, ok, type Result, usageError } from '../../core/errors/result.ts';
import { isReplaced, remoteLabsDirectory, type RemoteRecord, usedRecord } from '../../core/remote/record.ts';
import type { RegisteredLab } from '../../ports/labs.ts';
import { labRegistry } from '../compose.ts';
import type { Environment } from '../environment.ts';
import { noServer, otherRemoteLabs, readLabs, requestedServer } from '../selection/selection.ts';

/**
 * Records a lab of a server as `name`, or the new address of a known lab's server. `option` is `--remote`.
 * PADDOCK_REMOTE applies only to a name that this machine does not know. `nameOnServer` is null unless the user has
 * given both names.
 */
export async function attachServer(
  environment: Environment,
  { name, nameOnServer }: { readonly name: string; readonly nameOnServer: string | null },
  option: string | null,
): Promise<Result<void>> {
  const { env } = environment;
  const labs = await readLabs(env);
  if (!labs.ok) return labs;
  const server = requestedServer(option, labs.value.all.some((lab) => lab.name === name) ? {} : env);
  if (!server.ok) return server;
  if (server.value === null || server.value === noServer)
    return nameOnServer === null ? ok(undefined) : usageError('--as needs --remote SERVER');
  const lab = labs.value.select(name, { allowNew: true });
  if (!lab.ok) return lab;
  const named = labs.value.select(nameOnServer ?? name, { allowNew: true });
  if (!named.ok) return named;
  const { home } = lab.value;
  const known = await labRegistry.readRemote(home);
  if (!known.ok) return known;
  if (known.value === null && (await labRegistry.contents(home)) !== 'nothing')
    return fail(failure('lab_on_other_machine', { lab: name, server: null, requested: server.value }));
  const record = { server: server.value, name: nameOnServer ?? known.value?.name ?? name, inUse: true };
  if (known.value?.inUse === true && known.value.name !== record.name) {
    const problem = `lab ${name} is already lab ${known.value.name} of ${known.value.server}; choose another name for --as`;
    return usageError(problem);
  }
  // Purging either of two local names for one lab would delete the nodes of the other.
  for (const [other, otherRecord] of await otherRemoteLabs(env, name)) {
    if (!otherRecord.inUse || otherRecord.name !== record.name) continue;
    return usageError(`lab ${record.name} of the server is this machine's lab ${other}; attach that lab instead`);
  }
  const found = await findOnServer(environment, record);
  if (!found.ok) return found;
  if (found.value !== null) {
    const { reclaimPasswords } = await import('./adapters.ts');
    const { labId } = found.value;
    const written = await labRegistry.writeRemote(home, usedRecord(record, labId));
    return written.ok && labId !== null ? reclaimPasswords(home, env, labId) : written;
  }
  const problem = `${record.server} has no lab named ${record.name}; its labs are the directories in ~/${remoteLabsDirectory}`;
  return usageError(problem);
}

/**
 * Deletes the record of a remote lab that is gone or, with `detach`, of any. Does nothing for a local lab. Returns the
 * record if the lab stays on its server.
 */
export async function forgetServer(
  environment: Environment,
  { name, home, detach }: RegisteredLab & { readonly detach: boolean },
): Promise<Result<RemoteRecord | null>> {
  const record = await labRegistry.readRemote(home);
  if (!record.ok || record.value === null) return record;
  const found = record.value.inUse && !detach ? await findOnServer(environment, record.value) : ok(null);
  if (!found.ok) return found;
  const isGone = found.value === null || isReplaced(record.value, found.value.labId);
  if (!isGone) return fail(failure('lab_not_empty', { name, isRemote: true }));
  const { setAsidePasswords } = await import('./adapters.ts');
  const { labId } = record.value;
  const kept = detach && labId !== undefined ? await setAsidePasswords(home, environment.env, labId) : ok(undefined);
  const removed = kept.ok ? await labRegistry.removeRemote(home) : kept;
  return removed.ok ? ok(record.value.inUse && detach ? record.value : null) : removed;
}

/** Returns null if the server has no lab of that name. */
async function findOnServer(
  environment: Environment,
  { server, name }: RemoteRecord,
): Promise<Result<{ readonly labId: Uuid | null } | null>> {
  const { ServerConnection } = await import('./connection.ts');
  const connection = new ServerConnection(server, environment);
  try {
    const exists = await connection.ask('labExists', name);
    if (!exists.ok) return exists;
    if (!exists.value) return ok(null);
    const labId = await connection.askOpen('readLabId', name);
    return labId.ok ? ok({ labId: labId.value }) : labId;
  } finally {
    connection.close();
  }
}
