// Forwards Ethernet frames between ports, learning which port each MAC address is on. A port is the connection to one
// VM. On QEMU's stream transport, each frame follows its length as a 32-bit big-endian number.
import { connect, type Socket } from 'node:net';
import type { PortConfig } from './protocol.ts';

const macBytes = 6;
const ethernetHeaderBytes = 14;
const maxAddresses = 8192;

type Route = Port | 'flood' | 'drop';

export class LearningSwitch {
  ports: readonly Port[] = [];
  readonly #addresses = new Map<number, Port>();
  readonly #random: () => number;

  /** `random` returns numbers in [0, 1), which select the frames that a lossy link drops. */
  constructor(random: () => number) {
    this.#random = random;
  }

  /** Replaces the set of ports. A port that stays keeps its connection. */
  configure(configs: readonly PortConfig[]): void {
    const previous = new Map(this.ports.map((port) => [port.config.socket, port]));
    const events = { onFrames: this.#forward.bind(this), onDisconnect: this.#forget.bind(this) };
    this.ports = configs.map((config) => {
      const port = previous.get(config.socket) ?? new Port(config, events);
      previous.delete(config.socket);
      port.configure(config);
      return port;
    });
    for (const port of previous.values()) port.close();
    this.reconnect();
  }

  reconnect(): void {
    for (const port of this.ports) port.connect();
  }

  /** Consecutive frames with the same route share one write, because system calls dominate the cost of forwarding. */
  #forward(from: Port, frames: Buffer): void {
    let start = 0;
    let current: Route = 'drop';
    for (let offset = 0; offset < frames.length; offset += prefixBytes + frames.readUInt32BE(offset)) {
      const route = this.#route(from, frames, offset);
      if (route === current) continue;
      if (current !== 'drop') this.#deliver(from, current, frames.subarray(start, offset));
      start = offset;
      current = route;
    }
    if (current !== 'drop') this.#deliver(from, current, frames.subarray(start));
  }

  #route(from: Port, frames: Buffer, offset: number): Route {
    if (frames.readUInt32BE(offset) < ethernetHeaderBytes) return 'drop';
    const { lossPercent, partition } = from.config;
    if (lossPercent > 0 && this.#random() * 100 < lossPercent) return 'drop';
    const header = offset + prefixBytes;
    this.#learn(frames.readUIntBE(header + macBytes, macBytes), from);
    const isGroupAddress = (frames.readUInt8(header) & 1) === 1;
    const to = isGroupAddress ? undefined : this.#addresses.get(frames.readUIntBE(header, macBytes));
    // An address in another partition counts as unknown: with VRRP, both sides can use the same virtual MAC.
    if (to?.config.partition !== partition) return 'flood';
    return to === from ? 'drop' : to;
  }

  #deliver(from: Port, route: Port | 'flood', frames: Buffer): void {
    for (const port of route === 'flood' ? this.ports : [route]) {
      if (port !== from && port.config.partition === from.config.partition) port.send(frames);
    }
  }

  #learn(address: number, port: Port): void {
    if (this.#addresses.get(address) === port) return;
    // Addresses that are in use are learned again from their next frame.
    if (this.#addresses.size >= maxAddresses) this.#addresses.clear();
    this.#addresses.set(address, port);
  }

  #forget(port: Port): void {
    for (const [address, owner] of this.#addresses) if (owner === port) this.#addresses.delete(address);
  }
}

const prefixBytes = 4;
/** The size of QEMU's receive buffer. QEMU disconnects a peer that sends a longer frame. */
const maxFrameBytes = 69_632;
/** Frames beyond these limits are dropped, so that a paused VM neither stalls its peers nor exhausts memory. */
const maxOutputBytes = 4 * 1024 * 1024;
const maxDelayedBytes = 16 * 1024 * 1024;

interface PortEvents {
  /** Receives one or more complete frames, each with its length prefix. */
  readonly onFrames: (port: Port, frames: Buffer) => void;
  readonly onDisconnect: (port: Port) => void;
}

export class Port {
  config: PortConfig;
  /** `busy`: the VM exists, but does not accept the connection yet. */
  state: 'connected' | 'busy' | 'down' = 'down';
  readonly #events: PortEvents;
  #socket: Socket | null = null;
  #partial: Buffer | null = null;
  #delayed: { readonly receivedMs: number; readonly frames: Buffer }[] = [];
  #delayedBytes = 0;
  #timer: NodeJS.Timeout | undefined;

  constructor(config: PortConfig, events: PortEvents) {
    this.config = config;
    this.#events = events;
  }

  /** A new delay also applies to the frames that are waiting, which keeps them in order. */
  configure(config: PortConfig): void {
    this.config = config;
    this.#releaseDelayed();
  }

  /** Does nothing if a connection exists. */
  connect(): void {
    if (this.#socket !== null) return;
    let isBusy = false;
    const socket = connect({ path: this.config.socket }, () => {
      this.state = 'connected';
    });
    this.#socket = socket;
    socket.on('data', (chunk) => {
      if (!socket.writableEnded) this.#receive(chunk);
    });
    socket.on('error', (error: NodeJS.ErrnoException) => {
      isBusy = error.code === 'EAGAIN';
    });
    socket.on('close', () => {
      this.state = isBusy ? 'busy' : 'down';
      this.#socket = null;
      this.#partial = null;
      this.#delayed = [];
      this.#delayedBytes = 0;
      this.#events.onDisconnect(this);
    });
  }

  close(): void {
    this.#socket?.destroy();
  }

  /** Sends all of the frames or none, so that the stream never contains part of a frame. */
  send(frames: Buffer): void {
    const socket = this.#socket;
    if (socket?.writable === true && socket.writableLength < maxOutputBytes) socket.write(frames);
  }

  #receive(chunk: Buffer): void {
    const bytes = this.#partial === null ? chunk : Buffer.concat([this.#partial, chunk]);
    let end = 0;
    while (end + prefixBytes <= bytes.length) {
      const length = bytes.readUInt32BE(end);
      if (length > maxFrameBytes) {
        // The frame boundaries are lost. Both ends reset their parsers for the next connection.
        this.#socket?.end();
        break;
      }
      if (end + prefixBytes + length > bytes.length) break;
      end += prefixBytes + length;
    }
    this.#partial = end === bytes.length ? null : bytes.subarray(end);
    if (end === 0) return;
    if (this.config.delayMs === 0) this.#events.onFrames(this, bytes.subarray(0, end));
    else this.#delay(bytes.subarray(0, end));
  }

  #delay(frames: Buffer): void {
    if (this.#delayedBytes >= maxDelayedBytes) return;
    this.#delayedBytes += frames.length;
    this.#delayed.push({ receivedMs: performance.now(), frames });
    if (this.#delayed.length === 1) this.#releaseDelayed();
  }

  #releaseDelayed(): void {
    clearTimeout(this.#timer);
    const cutoffMs = performance.now() - this.config.delayMs;
    const firstWaiting = this.#delayed.findIndex(({ receivedMs }) => receivedMs > cutoffMs);
    for (const { frames } of this.#delayed.splice(0, firstWaiting === -1 ? Infinity : firstWaiting)) {
      this.#delayedBytes -= frames.length;
      this.#events.onFrames(this, frames);
    }
    const [next] = this.#delayed;
    if (next === undefined) return;
    this.#timer = setTimeout(
      () => {
        this.#releaseDelayed();
      },
      Math.ceil(next.receivedMs - cutoffMs),
    );
  }
}
