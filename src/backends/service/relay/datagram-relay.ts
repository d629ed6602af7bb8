// Serves the UDP forwards of a VM whose management NIC is restricted, where QEMU would drop the guest's answers.
// The datagrams use the inventory NIC. An answer leaves only through the socket on which its client has sent a datagram.
import { randomInt } from 'node:crypto';
import { createSocket, type RemoteInfo, type Socket } from 'node:dgram';
import { once } from 'node:events';
import { LRUCache } from 'lru-cache';
import { managementAddress, type PortForward } from '../../../core/spec/spec.ts';
import { forwardRule } from '../../qemu/monitor/replies.ts';
import type { InventoryAccess } from '../../service-protocol/relay.ts';
import { clientPorts } from '../switch/datagram-frames.ts';
import { udp } from '../switch/gateway-frames.ts';
import { clientTimeoutMs, DatagramLink } from './datagram-link.ts';
import type { RelayHost } from './inventory-dialer.ts';

/** Half of the ports stay free, so a port is not reused while late answers can arrive. */
const clientLimits = { max: clientPorts.count / 2, ttl: clientTimeoutMs };

export class DatagramRelay {
  readonly #link: DatagramLink;
  /** By forward rule. */
  readonly #listeners = new Map<string, { readonly forward: PortForward; readonly socket: Socket }>();
  /** The port at which the guest sees each client, and the reverse. */
  readonly #ports = new LRUCache<string, number>(clientLimits);
  readonly #clients = new LRUCache<number, RemoteInfo & { readonly rule: string }>(clientLimits);
  /** The guest may still answer the clients of an earlier relay. */
  #portIndex = randomInt(clientPorts.count);

  constructor(access: InventoryAccess, host: RelayHost) {
    this.#link = new DatagramLink(access, host, this.#passToClient.bind(this));
  }

  /** The forwards whose ports are open. */
  get forwards(): readonly PortForward[] {
    return [...this.#listeners.values()].map(({ forward }) => forward);
  }

  /** Listens on exactly these ports, except those that are busy. */
  async configure(forwards: readonly PortForward[]): Promise<void> {
    const wanted = new Map(forwards.map((forward) => [forwardRule(forward), forward]));
    for (const [rule, { socket }] of this.#listeners) {
      if (wanted.delete(rule)) continue;
      socket.close();
      this.#listeners.delete(rule);
    }
    for (const [rule, forward] of wanted) {
      const socket = createSocket('udp4', this.#passToGuest.bind(this, forward)).on('error', () => undefined);
      await once(socket.bind(forward.hostPort, forward.hostAddress), 'listening').then(
        () => this.#listeners.set(rule, { forward, socket }),
        () => socket.close(),
      );
    }
  }

  #passToGuest(forward: PortForward, data: Buffer, client: RemoteInfo): void {
    const rule = forwardRule(forward);
    const key = `${rule} ${client.address}:${client.port}`;
    const clientPort = this.#ports.get(key) ?? this.#freePort();
    this.#ports.set(key, clientPort);
    this.#clients.set(clientPort, { ...client, rule });
    const { guestAddress = managementAddress, guestPort } = forward;
    this.#link.send({ clientPort, guestAddress, guestPort, data });
  }

  #freePort(): number {
    do this.#portIndex = (this.#portIndex + 1) % clientPorts.count;
    while (this.#clients.has(clientPorts.first + this.#portIndex));
    return clientPorts.first + this.#portIndex;
  }

  /** Ignores the source address, because a server that listens on every address answers from that of its route. */
  #passToClient(segment: Buffer): void {
    const client = this.#clients.peek(segment.readUInt16BE(2));
    const listener = client && this.#listeners.get(client.rule);
    // A sender that expects no answer may use port 0.
    if (client?.port && listener?.forward.guestPort === segment.readUInt16BE(0))
      listener.socket.send(segment.subarray(udp.end), client.port, client.address);
  }
}
