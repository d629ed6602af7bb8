// Joins the relay of a VM to that VM's inventory NIC, for logins that the management NIC does not admit. The relay uses the
// gateway's address. It receives only ARP and the answers to its own connections, so the link opens nothing for the guest.
// A second link carries UDP forwards. There, the relay itself drops each datagram that answers no client.
import { LRUCache } from 'lru-cache';
import { loginLinkTimeoutMs, type LoginRequest } from '../../service-protocol/switch.ts';
import { readAnswer } from './datagram-frames.ts';
import { arpRequest, isArp, isForGateway, readGatewayConnection } from './gateway-frames.ts';
import { Port, prefixBytes } from './port.ts';

const maxConnections = 65_536;
/** The length of the Ethernet and IPv4 headers. The last fragment of a datagram may add only one byte. */
const minFrameBytes = 34;

interface LinkEvents {
  /** Takes frames with their length prefixes. */
  readonly sendToGuest: (frames: Buffer) => void;
  readonly onClose: () => void;
}

export class LoginLink {
  readonly protocol: LoginRequest['protocol'];
  readonly #relay: Port;
  readonly #events: LinkEvents;
  readonly #connections = new LRUCache<string, true>({ maxSize: maxConnections, sizeCalculation: () => 1 });
  readonly #timer: NodeJS.Timeout;

  /** Connects to the relay once the guest has answered ARP, so that no connections pile up before its network starts. */
  constructor({ socket, address, protocol }: LoginRequest, events: LinkEvents) {
    this.protocol = protocol;
    this.#events = events;
    const close = this.close.bind(this);
    this.#relay = new Port(
      { socket, partition: 0, delayMs: 0, lossPercent: 0 },
      { onSent: () => undefined, onFrames: this.#passToGuest.bind(this), onDisconnect: close },
    );
    this.#timer = setTimeout(close, loginLinkTimeoutMs);
    events.sendToGuest(arpRequest(address));
  }

  /** Takes all frames that the guest sends, before a fault delays or drops them. */
  passAnswers(frames: Buffer): void {
    for (const { frame, prefixed } of splitFrames(frames)) {
      if (isArp(frame) && isForGateway(frame)) {
        clearTimeout(this.#timer);
        this.#relay.connect();
      } else if (!this.isAnswer(frame)) continue;
      this.#relay.send(prefixed);
    }
  }

  isAnswer(frame: Buffer): boolean {
    if (this.protocol === 'udp') return readAnswer(frame) !== null;
    const segment = isForGateway(frame) ? readGatewayConnection(frame, 'guest') : null;
    return segment?.isFollowUp === true && this.#connections.get(segment.id) === true;
  }

  close(): void {
    clearTimeout(this.#timer);
    this.#relay.close();
    this.#events.onClose();
  }

  #passToGuest(_relay: Port, frames: Buffer): void {
    for (const { frame } of splitFrames(frames)) {
      const segment = readGatewayConnection(frame, 'gateway');
      if (segment?.isFollowUp === false) this.#connections.set(segment.id, true);
    }
    this.#events.sendToGuest(frames);
  }
}

/** Stops at an incomplete frame. */
export function* splitFrames(frames: Buffer): Generator<{ readonly frame: Buffer; readonly prefixed: Buffer }> {
  for (let offset = 0; offset + prefixBytes <= frames.length; ) {
    const end = offset + prefixBytes + frames.readUInt32BE(offset);
    if (end > frames.length) return;
    const prefixed = frames.subarray(offset, end);
    if (prefixed.length >= prefixBytes + minFrameBytes) yield { frame: prefixed.subarray(prefixBytes), prefixed };
    offset = end;
  }
}
