// Leads connections to a guest's loopback interface through its SSH server, so that nothing in the guest has to change.
// All connections share one login, which the first of them opens. ssh runs in the directory of the sockets and gets
// relative paths, because it limits the length of some paths and expands characters in others.
import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { existsSync } from 'node:fs';
import { rm, symlink } from 'node:fs/promises';
import type { Socket } from 'node:net';
import { basename, dirname } from 'node:path';
import { createInterface } from 'node:readline';
import pLimit from 'p-limit';
import { sshErrorStatus, sshMasterArgv, sshStreamArgv } from '../../core/guest/ssh.ts';
import { guestLocalhost, type PortForward } from '../../core/spec/spec.ts';
import { labPaths } from '../../core/state/paths.ts';
import type { ForwardLogin } from '../../ports/backend.ts';
import { poll } from '../control-socket.ts';
import { abort, logProblem } from './guest-dialer.ts';
import { keysLink, type RelayMessage } from './protocol.ts';

const loginTimeoutMs = 90_000;
/** Each connection takes a process, and three of the 1,024 files that ssh can usually open. Further clients wait. */
const maxConnections = 300;
/** Ends ssh when the relay closes a pipe or is killed. Only ssh keeps stderr open, so its end shows that ssh has exited. */
const supervisorScript = 'ssh "$@" & exec 2>&-; read -r _; kill -9 0';

export class LoopbackTunnel {
  readonly #limit = pLimit(maxConnections);
  /** The guest ports that last answered on ::1. */
  readonly #ipv6Ports = new Set<number>();
  #config: RelayMessage = {};
  /** Resolves to the control socket, or to null if the login has failed. */
  #connection: Promise<string | null> | null = null;

  /** An open login continues. */
  configure(config: RelayMessage): void {
    this.#config = config;
  }

  /** The client must be paused, with nothing read from it. */
  async pass(client: Socket, forward: PortForward): Promise<void> {
    const wasServed = await this.#limit(() => this.#serve(client, forward)).catch((error: unknown) => {
      logProblem(`cannot reach the guest's loopback interface (${String(error)})`);
      return false;
    });
    // Closing a socket with unread data would reset it, and could discard the end of the reply.
    if (wasServed) client.end().resume();
    else abort(client);
  }

  /** Some images resolve `localhost` to 127.0.0.1 alone, so this tries both addresses. */
  async #serve(client: Socket, { guestAddress = guestLocalhost, guestPort }: PortForward): Promise<boolean> {
    const addresses = guestAddress === guestLocalhost ? [guestAddress, '[::1]'] : [guestAddress];
    if (this.#ipv6Ports.has(guestPort)) addresses.reverse();
    for (const address of addresses) {
      const socket = await this.#connect();
      if (socket === null) return false;
      if (!(await stream(client, socket, `${address}:${guestPort}`))) continue;
      if (address === guestAddress) this.#ipv6Ports.delete(guestPort);
      else this.#ipv6Ports.add(guestPort);
      return true;
    }
    return false;
  }

  async #connect(): Promise<string | null> {
    const { login, tunnelSocket } = this.#config;
    if (login === undefined || tunnelSocket === undefined) return null;
    const forget = (): void => {
      if (this.#connection === connection) this.#connection = null;
    };
    const connection = (this.#connection ??= logIn(login, tunnelSocket, forget));
    connection.catch(forget);
    return connection;
  }
}

async function logIn(login: ForwardLogin, socket: string, onEnd: () => void): Promise<string | null> {
  const link = keysLink(socket);
  await Promise.all([socket, link].map((path) => rm(path, { force: true })));
  await symlink(login.keysDirectory, link);
  const keyFile = (name: string): string => `${basename(link)}/${name}`;
  const files = { loginKey: keyFile(basename(labPaths.loginKey)), knownHosts: keyFile(basename(labPaths.knownHosts)) };
  const connection = {
    ...login,
    ...(login.inheritedKey !== undefined && { inheritedKey: keyFile(login.inheritedKey) }),
  };
  // ssh logs a refused connection only at this level.
  const argv = ['-o', 'LogLevel=INFO', ...sshMasterArgv(connection, files, basename(socket))];
  const shell = spawn('/bin/sh', ['-c', supervisorScript, 'paddock-tunnel', ...argv], {
    cwd: dirname(socket),
    detached: true,
    stdio: ['pipe', 'ignore', 'pipe'],
  });
  await once(shell, 'spawn');
  createInterface({ input: shell.stderr })
    .on('line', (line) => {
      logProblem(line.replace(/^channel \d+: /u, ''));
    })
    .on('close', () => {
      shell.stdin.destroy();
      onEnd();
    });
  // ssh creates its control socket after authentication.
  const isOpen = await poll(
    () => Promise.resolve(existsSync(socket)),
    loginTimeoutMs,
    () => !shell.stdin.destroyed,
  );
  if (!isOpen) shell.stdin.destroy();
  return isOpen ? socket : null;
}

/** Returns when the connection has ended. False if the guest refused it, in which case ssh has read nothing. */
async function stream(client: Socket, socket: string, destination: string): Promise<boolean> {
  const argv = sshStreamArgv(basename(socket), destination);
  const ssh = spawn('ssh', argv, { cwd: dirname(socket), stdio: [client, client, 'ignore'] });
  await once(ssh, 'exit');
  return ssh.exitCode !== sshErrorStatus;
}
