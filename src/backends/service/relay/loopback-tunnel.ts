// Leads connections to a guest's loopback interface through its SSH server, so that nothing in the guest has to change.
// The ports share one login, which the first connection opens. A crowded port gets its own login, so that a stuck server
// cannot use up the files of the shared ssh, or the channels of its SSH server.
import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { existsSync } from 'node:fs';
import type { Socket } from 'node:net';
import { basename, dirname } from 'node:path';
import { createInterface } from 'node:readline';
import pLimit, { type LimitFunction } from 'p-limit';
import { closeWhenDeparted } from '../../../core/base/departure.ts';
import { sshErrorStatus, sshMasterArgv, sshStreamArgv } from '../../../core/guest/ssh.ts';
import { guestLocalhost, type PortForward } from '../../../core/spec/spec.ts';
import type { ForwardLogin } from '../../../ports/backend.ts';
import { poll } from '../../process/poll.ts';
import { prepareLogin } from '../common/login.ts';
import { abort, type Dialer } from './guest-dialer.ts';

const loginTimeoutMs = 90_000;
/** For each port and each login. A connection takes a process, and three of the 1,024 files that ssh can usually open. */
const maxConnections = 300;
const maxSharedPerPort = 100;
/** Ends ssh when the relay closes a pipe or is killed. Only ssh keeps stderr open, so its end shows that ssh has exited. */
const supervisorScript = 'ssh "$@" & exec 2>&-; read -r _; kill -9 0';

interface Login {
  /** Appended to the path of the shared login's control socket. */
  readonly suffix: string;
  /** Resolves to the control socket, or to null if the login has failed. */
  connection: Promise<string | null> | null;
  clients: number;
}

/** A port of the guest. */
interface Server {
  readonly limit: LimitFunction;
  login: Login;
  /** The port last answered on ::1. */
  usesIpv6: boolean;
}

export class LoopbackTunnel {
  readonly #shared: Login = { suffix: '', connection: null, clients: 0 };
  /** By guest port. */
  readonly #servers = new Map<number, Server>();
  readonly #log: Dialer['log'];
  #account: ForwardLogin | undefined;

  constructor(log: Dialer['log']) {
    this.#log = log;
  }

  /** The guest ports whose clients wait for a free slot. */
  get fullPorts(): readonly number[] {
    return [...this.#servers].filter(([, server]) => isFull(server)).map(([port]) => port);
  }

  /** An open login continues. */
  configure(account: ForwardLogin | undefined): void {
    this.#account = account;
  }

  /** The client must be paused, with nothing read from it. */
  async pass(client: Socket, forward: PortForward): Promise<void> {
    const { guestPort } = forward;
    const server = this.#servers.get(guestPort) ?? {
      limit: pLimit(maxConnections),
      login: this.#shared,
      usesIpv6: false,
    };
    this.#servers.set(guestPort, server);
    if (isFull(server)) this.#log(`port ${guestPort} has ${maxConnections} connections, so further clients wait`);
    const stopWatching = closeWhenDeparted(client);
    const wasServed = await server
      .limit(() => this.#serve(client, forward, server))
      .catch((error: unknown) => {
        this.#log(`cannot reach the guest's loopback interface (${String(error)})`);
        return false;
      });
    stopWatching();
    // Closing a socket with unread data would reset it, and could discard the end of the reply.
    if (wasServed && !client.destroyed) client.end().resume();
    else abort(client);
  }

  /** Some images resolve `localhost` to 127.0.0.1 alone, so this tries both addresses. */
  async #serve(client: Socket, forward: PortForward, server: Server): Promise<boolean> {
    const { guestAddress = guestLocalhost, guestPort } = forward;
    const addresses = guestAddress === guestLocalhost ? [guestAddress, '[::1]'] : [guestAddress];
    if (server.usesIpv6) addresses.reverse();
    const isCrowded = server.limit.activeCount > maxSharedPerPort || this.#shared.clients >= maxConnections;
    if (server.login === this.#shared && isCrowded)
      server.login = { suffix: String(guestPort), connection: null, clients: 0 };
    const { login } = server;
    login.clients += 1;
    try {
      for (const address of addresses) {
        const socket = await this.#connect(login);
        if (socket === null || client.destroyed) return false;
        if (!(await stream(client, socket, `${address}:${guestPort}`))) continue;
        server.usesIpv6 = address !== guestAddress;
        return true;
      }
      return false;
    } finally {
      login.clients -= 1;
    }
  }

  async #connect(login: Login): Promise<string | null> {
    const account = this.#account;
    if (account === undefined) return null;
    const earlier = login.connection;
    const socket = await earlier;
    // A cleaner of temporary files may have deleted the socket. Its login still serves the open connections.
    if (socket !== null && !existsSync(socket) && login.connection === earlier) login.connection = null;
    else if (earlier !== null && socket === null) return null;
    const forget = (): void => {
      if (login.connection === connection) login.connection = null;
    };
    const connection = (login.connection ??= logIn(
      { ...account, socket: account.socket + login.suffix },
      this.#log,
      forget,
    ));
    connection.catch(forget);
    return connection;
  }
}

function isFull({ limit }: Server): boolean {
  return limit.activeCount >= maxConnections;
}

async function logIn(login: ForwardLogin, log: Dialer['log'], onEnd: () => void): Promise<string | null> {
  const { socket } = login;
  const { connection, files } = prepareLogin(login);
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
      log(line.replace(/^channel \d+: /u, ''));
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

/** Returns when the connection has ended. False if the client is gone, or if the guest refused it and ssh has read nothing. */
async function stream(client: Socket, socket: string, destination: string): Promise<boolean> {
  const argv = sshStreamArgv(basename(socket), destination);
  const ssh = spawn('ssh', argv, { cwd: dirname(socket), stdio: [client, client, 'ignore'] });
  // ssh would wait for a stuck server to close its side.
  const end = (): void => void ssh.kill('SIGKILL');
  client.once('close', end);
  await once(ssh, 'exit').finally(() => client.off('close', end));
  return !client.destroyed && ssh.exitCode !== sshErrorStatus;
}
