// Copies frames to a `network capture` command.
import type { Socket } from 'node:net';
import { pcapRecordHeaderBytes, writePcapRecordHeader } from '../../../core/network/pcap.ts';
import { batchHeaderBytes } from '../../service-protocol/capture.ts';
import type { PortConfig, PortFilter } from '../../service-protocol/switch.ts';
import { prefixBytes } from './port.ts';

/** Frames beyond this backlog are dropped, so that a slow reader neither stalls the lab nor exhausts memory. */
const maxBacklogBytes = 8 * 1024 * 1024;

/** The switch's end of a capture. It ends when the reader ends its side of the socket. */
export class Capture {
  readonly #socket: Socket;
  readonly #filter: PortFilter;
  #dropped = 0;

  /** The first batch is empty, and confirms that the capture has begun. */
  constructor(socket: Socket, filter: PortFilter) {
    this.#socket = socket;
    this.#filter = filter;
    const reportDropped = (): void => {
      this.#write(Buffer.alloc(batchHeaderBytes), 0);
    };
    socket.setTimeout(0).on('drain', reportDropped).on('end', reportDropped);
    reportDropped();
  }

  /** Without a node in the filter, each frame is copied once, when it is sent. */
  copy(port: PortConfig, direction: 'sent' | 'received', frames: Buffer): void {
    const { node, network } = this.#filter;
    if (node === null ? direction !== 'sent' : node !== port.node) return;
    if (network !== null && network !== (port.network ?? '')) return;
    let count = 0;
    for (let offset = 0; offset < frames.length; offset += prefixBytes + frames.readUInt32BE(offset)) count += 1;
    if (this.#socket.writableLength < maxBacklogBytes) this.#write(toBatch(frames, count), count);
    else this.#dropped += count;
  }

  #write(batch: Buffer, count: number): void {
    if (!this.#socket.writable) return;
    batch.writeUInt32BE(batch.length - batchHeaderBytes, 0);
    batch.writeUInt32BE(count, 4);
    batch.writeUInt32BE(Math.min(this.#dropped, 2 ** 32 - 1), 8);
    this.#dropped = 0;
    this.#socket.write(batch);
  }
}

function toBatch(frames: Buffer, count: number): Buffer {
  const batch = Buffer.allocUnsafe(batchHeaderBytes + frames.length + count * (pcapRecordHeaderBytes - prefixBytes));
  const timeMs = wallClockMs();
  for (let from = 0, to = batchHeaderBytes; from < frames.length; ) {
    const start = from + prefixBytes;
    const length = frames.readUInt32BE(from);
    writePcapRecordHeader(batch, to, timeMs, length);
    from = start + length;
    to += pcapRecordHeaderBytes + frames.copy(batch, to + pcapRecordHeaderBytes, start, from);
  }
  return batch;
}

const maxClockErrorMs = 100;
let originMs = performance.timeOrigin;

/** Has the resolution of the monotonic clock, and follows the wall clock after the host has slept. */
function wallClockMs(): number {
  const elapsedMs = performance.now();
  if (Math.abs(originMs + elapsedMs - Date.now()) > maxClockErrorMs) originMs = Date.now() - elapsedMs;
  return originMs + elapsedMs;
}
