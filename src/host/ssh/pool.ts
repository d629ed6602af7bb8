// The files through which Paddock's processes share a VM's SSH connections. All names start with the VM's prefix:
//   PREFIX.ID.ssh             the control socket of a connection in use
//   PREFIX.ID.STAMP.idle      the same socket while it is free; STAMP is a hash of the settings used to log in
//   PREFIX.ID.spare           a free connection that is out of date, kept until a new login has succeeded
//   PREFIX.TIME.PID.ID.login  a ticket in the queue for new logins
// A rename takes a connection atomically, so there is no lock that a killed process could leave behind.
// Other processes rename and delete these files at any time, so errors are expected.
import { randomBytes } from 'node:crypto';
import { readdirSync, renameSync, unlinkSync, writeFileSync } from 'node:fs';
import { basename, dirname, join } from 'node:path';
import { attempt, succeeds } from '../../core/base/primitives.ts';

/** Dropbear drops a client's sixth unauthenticated connection, and OpenSSH starts dropping after ten. */
const maxConcurrentLogins = 3;
/** Each connection occupies memory in the guest. */
const maxIdleConnections = 4;
/** Older tickets are ignored, which limits the wait behind a suspended process. */
const ticketLifetimeMs = 120_000;

export interface PooledConnection {
  readonly socket: string;
  /** A hash of the user, port, keys and guest login files at login time; see connections.ts. */
  readonly stamp: string;
}

/** Takes an idle connection for exclusive use. The connection may be dead. */
export function takeIdle(prefix: string): PooledConnection | null {
  for (const path of listFiles(prefix, '.idle')) {
    const [id = '', stamp = ''] = fieldsOf(prefix, path);
    const socket = `${prefix}.${id}.ssh`;
    if (succeeds(renameSync, path, socket)) return { socket, stamp };
  }
  return null;
}

export function hasIdle(prefix: string, stamp: string): boolean {
  return listFiles(prefix, '.idle').some((path) => fieldsOf(prefix, path)[1] === stamp);
}

/** Offers a connection to later commands. Returns false if the pool is full or the connection has closed. */
export function putIdle(prefix: string, { socket, stamp }: PooledConnection): boolean {
  if (listFiles(prefix, '.idle').length >= maxIdleConnections) return false;
  return succeeds(renameSync, socket, socket.replace(/ssh$/u, `${stamp}.idle`));
}

/** Takes a spare connection for exclusive use, and returns its socket. The connection may be dead. */
export function takeSpare(prefix: string): string | null {
  for (const path of listFiles(prefix, '.spare')) {
    const socket = path.replace(/spare$/u, 'ssh');
    if (succeeds(renameSync, path, socket)) return socket;
  }
  return null;
}

export function putSpare(socket: string): void {
  succeeds(renameSync, socket, socket.replace(/ssh$/u, 'spare'));
}

export function newSocketPath(prefix: string): string {
  return `${prefix}.${randomId()}.ssh`;
}

/** Socket paths are limited to 103 bytes on macOS, and OpenSSH appends 17. It also expands or unquotes characters. */
export function isUsablePrefix(prefix: string): boolean {
  return Buffer.byteLength(newSocketPath(prefix)) + 17 <= 103 && !/["\\%$\n]/u.test(prefix);
}

/** Joins the login queue. Delete the returned ticket to leave it. */
export function createTicket(prefix: string): string {
  const ticket = `${prefix}.${Date.now()}.${process.pid}.${randomId()}.login`;
  // On a full disk, the login proceeds without a place in the queue.
  succeeds(writeFileSync, ticket, '');
  return ticket;
}

export function hasLoginSlot(prefix: string, ticket: string): boolean {
  const ahead = listFiles(prefix, '.login').filter((other) => {
    const [createdMs = 0, pid = 0] = fieldsOf(prefix, other).map(Number);
    return other < ticket && Date.now() - createdMs < ticketLifetimeMs && succeeds(() => process.kill(pid, 0));
  });
  return ahead.length < maxConcurrentLogins;
}

export function listFiles(prefix: string, suffix: '.ssh' | '.idle' | '.spare' | '.login'): readonly string[] {
  return (attempt(() => readdirSync(dirname(prefix))) ?? [])
    .filter((name) => name.startsWith(`${basename(prefix)}.`) && name.endsWith(suffix))
    .map((name) => join(dirname(prefix), name));
}

export function deleteFile(path: string): void {
  succeeds(unlinkSync, path);
}

function fieldsOf(prefix: string, path: string): readonly string[] {
  return path.slice(prefix.length + 1).split('.');
}

function randomId(): string {
  return randomBytes(4).toString('hex');
}
