// Opens connections to a guest through its inventory NIC. A QEMU process without a machine turns them into frames, and the
// switch passes those over a login link. The process runs only while it is needed.
// The lab's gateway cannot do this, because closed nodes must not reach it. A second user network in the VM would become
// part of its saved memory.
import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { rm } from 'node:fs/promises';
import { createServer, type Socket } from 'node:net';
import { gatewayNetdev } from '../../../core/network/gateway.ts';
import { QmpClient } from '../../qemu/monitor/qmp.ts';
import type { InventoryAccess } from '../../service-protocol/relay.ts';
import { loginLinkTimeoutMs, type LoginRequest } from '../../service-protocol/switch.ts';
import { type Attempt, type Dialer, type DialTarget, GuestDialer } from './guest-dialer.ts';

const launchTimeoutMs = 30_000;
const idleTimeoutMs = 5_000;
/** QEMU cannot exit when a socket closes, so a shell ends it when the relay closes a pipe or is killed. */
const supervisorScript = '"$@" & exec 3>&- 4>&-; read -r _; kill -9 $!; wait';

export interface RelayHost {
  readonly log: Dialer['log'];
  /** Asks the switch for a login link. */
  readonly openLink: (request: LoginRequest) => void;
}

export class InventoryDialer implements Dialer {
  readonly log: Dialer['log'];
  readonly #access: InventoryAccess;
  readonly #host: RelayHost;
  #network: Promise<UserNetwork | null> | null = null;

  constructor(access: InventoryAccess, host: RelayHost) {
    this.log = host.log;
    this.#access = access;
    this.#host = host;
  }

  /** Null if the switch or the NIC is down. */
  async connect(target: DialTarget): Promise<Attempt | null> {
    this.#network ??= this.#open();
    return (await this.#network)?.connect(target) ?? null;
  }

  async awaitAnswer(attempt: Attempt, timeoutMs: number): Promise<boolean> {
    return (await this.#network)?.awaitAnswer(attempt, timeoutMs) ?? true;
  }

  async #open(): Promise<UserNetwork | null> {
    const link = await requestLink(this.#access, this.#host);
    if (link === null) {
      this.#network = null;
      return null;
    }
    link.once('close', () => {
      this.#network = null;
    });
    try {
      return new UserNetwork(await launchQemu(this.#access.emulator, link), link, this.log);
    } catch (error) {
      this.log(`cannot log in through the inventory interface (${String(error)})`);
      link.destroy();
      return null;
    }
  }
}

/** Closes the link once it has no connections. */
class UserNetwork extends GuestDialer {
  readonly #targets = new WeakSet<DialTarget>();
  readonly #idleTimer: NodeJS.Timeout;
  #connections = 0;

  constructor(monitor: QmpClient, link: Socket, log: Dialer['log']) {
    super(monitor, log, 'login');
    this.#idleTimer = setTimeout(() => {
      if (this.#connections === 0) link.destroy();
    }, idleTimeoutMs);
  }

  override async connect(target: DialTarget): Promise<Attempt | null> {
    // The target may still have a port of an earlier process.
    if (!this.#targets.has(target)) target.qemuPort = null;
    this.#targets.add(target);
    this.#connections += 1;
    const release = (): void => {
      this.#connections -= 1;
      this.#idleTimer.refresh();
    };
    const attempt = await super.connect(target);
    if (attempt === null || attempt.socket.destroyed) release();
    else attempt.socket.once('close', release);
    return attempt;
  }
}

/** Null if the switch or the NIC is down. */
export async function requestLink({ login }: InventoryAccess, { log, openLink }: RelayHost): Promise<Socket | null> {
  const server = createServer().on('error', (error) => {
    log(error.message);
  });
  try {
    await rm(login.socket, { force: true });
    const accepted = once(server.listen(login.socket), 'connection', {
      signal: AbortSignal.timeout(loginLinkTimeoutMs),
    });
    openLink(login);
    const [link] = (await accepted) as [Socket];
    return link.on('error', () => undefined);
  } catch {
    return null;
  } finally {
    server.close();
  }
}

/** The process and the link end together. A restricted network opens no connection for the guest. */
async function launchQemu(emulator: string, link: Socket): Promise<QmpClient> {
  const netdevs = [
    { ...gatewayNetdev, id: 'login', restrict: true },
    { type: 'socket', id: 'switch', fd: '3' },
    ...['login', 'switch'].map((netdev) => ({ type: 'hubport', id: `hub-${netdev}`, hubid: 0, netdev })),
  ];
  const argv = [
    ...[emulator, '-machine', 'none', '-nodefaults', '-no-user-config', '-display', 'none'],
    ...['-chardev', 'socket,id=monitor,fd=4', '-qmp', 'chardev:monitor'],
    ...netdevs.flatMap((netdev) => ['-netdev', JSON.stringify(netdev)]),
  ];
  const shell = spawn('/bin/sh', ['-c', supervisorScript, 'paddock-login', ...argv], {
    stdio: ['pipe', 'ignore', 'ignore', 'pipe', 'pipe'],
  });
  await once(shell, 'spawn');
  const [frames, qmp] = shell.stdio.slice(3) as [Socket, Socket];
  const end = (): void => {
    for (const stream of [link, frames, shell.stdin]) stream?.destroy();
  };
  for (const socket of [link, frames]) socket.on('error', end).on('close', end);
  link.pipe(frames).pipe(link);
  const monitor = new QmpClient(qmp);
  const greeted = await monitor.greeting(launchTimeoutMs);
  const ready = greeted.ok ? await monitor.negotiate(launchTimeoutMs) : greeted;
  if (!ready.ok) throw new Error(`${emulator}: ${ready.error.detail}`);
  return monitor;
}
