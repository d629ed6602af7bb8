// A remote lab as its client sees it: the record of its server, the claim on its name there, and the copy of its keys.
import { basename, join } from 'node:path';
import * as z from 'zod';
import type { AnsibleHost } from '../../core/ansible/connections.ts';
import type { Uuid } from '../../core/base/primitives.ts';
import { uuid } from '../../core/base/schema.ts';
import { fail, failure, ok, type Result } from '../../core/errors/result.ts';
import type { SshConnection } from '../../core/guest/ssh.ts';
import { isReplaced, type RemoteRecord, remoteRecordName, usedRecord } from '../../core/remote/record.ts';
import { proxyCommand } from '../../core/remote/server.ts';
import { labPaths } from '../../core/state/paths.ts';
import type { EventSink } from '../../ports/host.ts';
import { labRegistry } from '../compose.ts';
import type { Environment, SelectedLab } from '../environment.ts';
import { attachCommandFor } from '../selection/selection.ts';
import { inheritedKeyPrefix, writeKeys } from './adapters.ts';
import type { ServerConnection } from './connection.ts';

export interface RemoteLab {
  readonly environment: Environment;
  readonly selected: SelectedLab;
  /** As it was when the command started. It may not have been written yet. */
  readonly record: RemoteRecord;
  readonly connection: ServerConnection;
  /** Opens the progress view once. */
  readonly events: () => Promise<EventSink>;
}

/** Fails if the server has a lab of this name that this machine has not claimed. */
export async function requireOwnName({ selected, record, connection, environment }: RemoteLab): Promise<Result<void>> {
  if (record.inUse) return ok(undefined);
  const exists = await connection.ask('labExists', record.name);
  if (!exists.ok) return exists;
  if (!exists.value) return ok(undefined);
  // Another command may have claimed it in the meantime.
  const current = await labRegistry.readRemote(selected.home);
  if (current.ok && current.value?.inUse === true) return ok(undefined);
  const attach = await attachCommandFor(environment.env, record, selected.name);
  return fail(failure('remote_lab_exists', { server: record.server, name: record.name, attach }));
}

/** Returns the ID of the lab on the server, or null if it has none. Fails if this machine has recorded another ID. */
export async function requireSameLab({ selected, record, connection }: RemoteLab): Promise<Result<Uuid | null>> {
  const found = await connection.ask('readLabId', record.name);
  if (!found.ok) return found;
  // This command or a concurrent one may have created the lab since `record` was read.
  const current = await labRegistry.readRemote(selected.home);
  if (!current.ok) return current;
  if (current.value === null || !isReplaced(current.value, found.value)) return found;
  const path = join(selected.home, remoteRecordName);
  return fail(failure('remote_lab_replaced', { server: record.server, name: record.name, lab: selected.name, path }));
}

/** Call it before anything is created on the server. */
export function recordUse({ selected, record }: RemoteLab, labId: Uuid | null): Promise<Result<void>> {
  return labRegistry.writeRemote(selected.home, usedRecord(record, labId));
}

/** Call it only when the server has shown that the lab is gone. */
export function recordRemoval({ selected, record: { server, name } }: RemoteLab): Promise<Result<void>> {
  return labRegistry.writeRemote(selected.home, { server, name, inUse: false });
}

/**
 * Copies the keys with which this machine's OpenSSH logs in to the guests. Returns the name of the copy of `guest`'s
 * inherited key, if it has one.
 */
export async function fetchKeys(lab: RemoteLab, guest?: SshConnection): Promise<Result<string | null>> {
  const keys = await lab.connection.askOpen('readKeys', lab.record.name, guest?.inheritedKey ?? null);
  if (!keys.ok) return keys;
  if (keys.value === null) return ok(null);
  // A directory with a server's keys must never become a local lab.
  if (!lab.record.inUse) {
    const labId = await lab.connection.askOpen('readLabId', lab.record.name);
    const recorded = labId.ok ? await recordUse(lab, labId.value) : labId;
    if (!recorded.ok) return recorded;
  }
  const { login, knownHosts, inherited } = keys.value;
  const files = new Map([
    [basename(labPaths.loginKey), login],
    [basename(labPaths.knownHosts), knownHosts],
  ]);
  const inheritedName =
    guest === undefined || inherited === null ? null : `${inheritedKeyPrefix}${uuid.parse(guest.uuid)}`;
  if (inheritedName !== null) files.set(inheritedName, inherited ?? '');
  const written = await writeKeys(lab.selected.home, files);
  return written.ok ? ok(inheritedName) : written;
}

/** These values come from the server, and become options of this machine's OpenSSH. */
const connectionSchema = z.object({
  uuid,
  user: z.string().regex(/^\w[\w.-]*\$?$/u),
  port: z.int().min(1).max(65_535),
});

/** Leads a connection to a guest through the server. */
export function throughServer(
  { connection }: RemoteLab,
  guest: SshConnection,
): SshConnection & { readonly proxyCommand: string } {
  const checked = connectionSchema.parse(guest);
  return { ...checked, proxyCommand: proxyCommand(connection.access, checked.port) };
}

export function routeHosts(lab: RemoteLab, hosts: readonly AnsibleHost[]): readonly AnsibleHost[] {
  return hosts.map((host) => ({ ...host, connection: host.connection && throughServer(lab, host.connection) }));
}
