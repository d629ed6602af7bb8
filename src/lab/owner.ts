// Opens a lab as its owner, for the commands that root may run on behalf of another user.
import { stat } from 'node:fs/promises';
import { userInfo } from 'node:os';
import { fail, failure, ok, type Result, usageError } from '../core/errors/result.ts';
import { dropPrivileges, type RootShell, rootShell } from './adapters.ts';
import { compose } from './compose.ts';
import type { OperationContext } from './context.ts';
import type { Environment, LabPorts, SelectedLab } from './environment.ts';
import { type LabQuery, noServer, requestedServer, selectLab } from './selection/selection.ts';

interface OwnerQuery extends Pick<LabQuery, 'file'> {
  readonly command: string;
  /** A user name or uid. Null selects the owner of an explicit lab directory, or else the user who ran sudo. */
  readonly user: string | null;
}

export interface OwnedLab {
  readonly lab: SelectedLab;
  readonly ports: LabPorts;
  readonly shell: RootShell;
}

/** The lab need not exist: the host is set up before the first `up`, and may be cleaned after `purge`. */
export async function openAsOwner(
  { command, file, user }: OwnerQuery,
  { environment, labOptions }: OperationContext,
): Promise<Result<OwnedLab>> {
  const requested = requestedServer(labOptions?.remote ?? null, environment.env);
  if (!requested.ok) return requested;
  const server = requested.value ?? environment.selected?.remote?.server ?? noServer;
  if (server !== noServer) return fail(failure('remote_unsupported', { server, command }));
  const owner = await becomeOwner(environment, user);
  if (!owner.ok) return owner;
  const { env, shell } = owner.value;
  const { cwd, home } = environment;
  const selected = await selectLab({ env, cwd, home, lab: labOptions?.lab ?? null, file, allowNew: true });
  if (!selected.ok) return selected;
  const { lab, labs } = selected.value;
  if (lab.selectedBy === 'nothing')
    return fail(failure('lab_not_selected', { cwd, labs: labs.all, words: command.split(' '), needsManifest: false }));
  const ports = await compose({ ...environment, env, selected: lab });
  return ports.ok ? ok({ lab, ports: ports.value, shell }) : ports;
}

type Owner = Pick<Environment, 'env'> & Pick<OwnedLab, 'shell'>;

async function becomeOwner({ env, home }: Environment, user: string | null): Promise<Result<Owner>> {
  const uid = String(process.getuid?.() ?? 0);
  const unchanged = ok({ env, shell: rootShell() });
  if (uid !== '0') {
    if (user === null || user === uid || user === userInfo().username) return unchanged;
    return usageError(`--user ${user}: only root can act for another user`);
  }
  const directory = await stat(home ?? env['PADDOCK_HOME'] ?? '').catch(() => null);
  const owner = user ?? String(directory?.uid ?? env['SUDO_UID'] ?? uid);
  if (owner === uid || owner === 'root') return unchanged;
  const dropped = dropPrivileges(owner);
  return dropped.ok ? ok({ env: { ...env, HOME: dropped.value.home }, shell: dropped.value.shell }) : dropped;
}
