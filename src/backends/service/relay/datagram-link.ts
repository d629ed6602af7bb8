// Exchanges datagrams with a guest's inventory NIC through the switch. The link is open only while it is in use.
import type { Socket } from 'node:net';
import { LRUCache } from 'lru-cache';
import type { InventoryAccess } from '../../service-protocol/relay.ts';
import { type Datagram, datagramFrames, readAnswer } from '../switch/datagram-frames.ts';
import { arpRequest, ethernet, isArp, readArp } from '../switch/gateway-frames.ts';
import { splitFrames } from '../switch/login-link.ts';
import { type RelayHost, requestLink } from './inventory-dialer.ts';

/** A client gets answers for this long after its last datagram. */
export const clientTimeoutMs = 300_000;
/** The guest's MAC address can change, as when its NIC joins a bridge. */
const arpIntervalMs = 1_000;
/** Datagrams beyond these limits are dropped. */
const maxWaiting = 1_024;
const maxOutputBytes = 4 * 1024 * 1024;

export class DatagramLink {
  readonly #access: InventoryAccess;
  readonly #host: RelayHost;
  readonly #onAnswer: (segment: Buffer) => void;
  readonly #incomplete = new LRUCache<string, Buffer>({ max: 64 });
  readonly #waiting: Datagram[] = [];
  #link: { readonly socket: Socket; readonly mac: Buffer } | 'opening' | 'closed' = 'closed';
  #askedAtMs = 0;
  #id = 0;

  /** `onAnswer` takes a whole datagram with its UDP header. */
  constructor(access: InventoryAccess, host: RelayHost, onAnswer: (segment: Buffer) => void) {
    this.#access = access;
    this.#host = host;
    this.#onAnswer = onAnswer;
  }

  send(datagram: Omit<Datagram, 'id'>): void {
    this.#id = (this.#id + 1) & 0xff_ff;
    if (this.#waiting.length < maxWaiting) this.#waiting.push({ ...datagram, id: this.#id });
    if (this.#link === 'closed') void this.#open();
    this.#flush();
  }

  #flush(): void {
    if (typeof this.#link === 'string') return;
    const { socket, mac } = this.#link;
    for (const datagram of this.#waiting.splice(0))
      if (socket.writableLength < maxOutputBytes) socket.write(datagramFrames(mac, datagram));
    if (performance.now() - this.#askedAtMs < arpIntervalMs) return;
    this.#askedAtMs = performance.now();
    socket.write(arpRequest(this.#access.login.address));
  }

  async #open(): Promise<void> {
    this.#link = 'opening';
    const close = (): void => {
      this.#link = 'closed';
      this.#waiting.length = 0;
    };
    const socket = await requestLink(this.#access, this.#host);
    if (socket === null) close();
    let unread = Buffer.alloc(0);
    socket?.setTimeout(clientTimeoutMs, () => socket.destroy()).on('close', close);
    socket?.on('data', (chunk) => {
      unread = Buffer.concat([unread, chunk]);
      for (const { frame, prefixed } of splitFrames(unread)) {
        unread = unread.subarray(prefixed.length);
        if (isArp(frame)) this.#learnMac(socket, frame);
        else this.#reassemble(frame);
      }
    });
  }

  /** Once the link works, only the owner of the inventory address counts, because a container can have its own MAC. */
  #learnMac(socket: Socket, frame: Buffer): void {
    if (this.#link !== 'opening' && readArp(frame).sender !== this.#access.login.address) return;
    this.#link = { socket, mac: frame.subarray(ethernet.source, ethernet.type) };
    if (this.#waiting.length > 0) this.#flush();
  }

  /** The link keeps the order of the fragments. */
  #reassemble(frame: Buffer): void {
    const fragment = readAnswer(frame);
    if (fragment === null) return;
    const start = fragment.offset === 0 ? Buffer.alloc(0) : this.#incomplete.get(fragment.id);
    this.#incomplete.delete(fragment.id);
    if (start?.length !== fragment.offset) return;
    const segment = Buffer.concat([start, fragment.bytes]);
    if (fragment.isLast) this.#onAnswer(segment);
    else this.#incomplete.set(fragment.id, segment);
  }
}
