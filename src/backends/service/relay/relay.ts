// Serves the forwards and the SSH port of one VM.
import type { QmpClient } from '../../qemu/monitor/qmp.ts';
import { isTcp } from '../../qemu/monitor/replies.ts';
import type { RelayConfig, RelayState } from '../../service-protocol/relay.ts';
import { DatagramRelay } from './datagram-relay.ts';
import { GuestDialer } from './guest-dialer.ts';
import { InventoryDialer, type RelayHost } from './inventory-dialer.ts';
import { LoopbackTunnel } from './loopback-tunnel.ts';
import { PortRelay } from './port-relay.ts';
import { SshRouter } from './ssh-router.ts';

export class Relay {
  readonly #host: RelayHost;
  readonly #dialer: GuestDialer;
  readonly #tunnel: LoopbackTunnel;
  readonly #ports: PortRelay;
  #router: SshRouter | null = null;
  #inventory: InventoryDialer | undefined;
  #datagrams: DatagramRelay | undefined;

  constructor(monitor: QmpClient, host: RelayHost) {
    this.#host = host;
    this.#dialer = new GuestDialer(monitor, host.log);
    this.#tunnel = new LoopbackTunnel(host.log);
    this.#ports = new PortRelay(this.#dialer, this.#tunnel);
  }

  get state(): RelayState {
    return {
      forwards: [...this.#ports.forwards, ...(this.#datagrams?.forwards ?? [])],
      ssh: this.#router?.route ?? null,
      usesFallback: this.#router?.usesFallback === true,
      fullPorts: this.#tunnel.fullPorts,
    };
  }

  /** Replaces the configuration. Established connections continue. Calls must not overlap. */
  async configure({ forwards, ssh, inventory, datagrams, login }: RelayConfig): Promise<RelayState> {
    this.#tunnel.configure(login);
    await this.#ports.configure(forwards.filter(isTcp));
    this.#datagrams ??= datagrams && new DatagramRelay(datagrams, this.#host);
    await this.#datagrams?.configure(forwards.filter((forward) => !isTcp(forward)));
    this.#router?.close();
    this.#inventory ??= inventory && new InventoryDialer(inventory, this.#host);
    const dialers = { management: this.#dialer, inventory: this.#inventory };
    this.#router = ssh ? new SshRouter(dialers, ssh, this.#router) : null;
    if ((await this.#router?.open()) === false) this.#router = null;
    return this.state;
  }
}
