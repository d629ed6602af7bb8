// The switch's connection to one NIC. On QEMU's stream transport, each frame follows its length as a 32-bit big-endian
// number.
import { connect, type Socket } from 'node:net';
import type { PortConfig } from '../../service-protocol/switch.ts';
import { logException } from '../common/problem-log.ts';

export const prefixBytes = 4;
/** The size of QEMU's receive buffer. QEMU disconnects a peer that sends a longer frame. */
const maxFrameBytes = 69_632;
/** Frames beyond these limits are dropped, so that a paused VM neither stalls its peers nor exhausts memory. */
const maxOutputBytes = 4 * 1024 * 1024;
const maxDelayedBytes = 16 * 1024 * 1024;

interface PortEvents {
  /** Receives one or more complete frames, each with its length prefix, as the NIC sends them. */
  readonly onSent: (port: Port, frames: Buffer) => void;
  /** Receives the same frames after the delay. */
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

  /** Sends all of the frames, or none and returns false, so that the stream never contains part of a frame. */
  send(frames: Buffer): boolean {
    const socket = this.#socket;
    if (socket?.writable !== true || socket.writableLength >= maxOutputBytes) return false;
    socket.write(frames);
    return true;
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
    const frames = bytes.subarray(0, end);
    if (!this.#pass('onSent', frames)) return;
    if (this.config.delayMs === 0) this.#pass('onFrames', frames);
    else this.#delay(frames);
  }

  /** A frame that raises an exception ends only this connection, which the next `connect` opens again. */
  #pass(event: 'onSent' | 'onFrames', frames: Buffer): boolean {
    try {
      this.#events[event](this, frames);
      return true;
    } catch (error) {
      logException(`a frame from ${this.config.node ?? this.config.socket}`, error);
      this.#socket?.end();
      return false;
    }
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
      this.#pass('onFrames', frames);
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
