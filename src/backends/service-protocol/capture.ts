// The stream of a capture is a sequence of batches: three 32-bit big-endian numbers (the size in bytes, the number of
// frames, and the frames dropped since the last batch), then the pcap records.
import type { Socket } from 'node:net';
import type { CaptureBatch } from '../../ports/network.ts';

export const batchHeaderBytes = 12;

/** The reader's end of a capture. Passes on each complete batch. */
export function readBatches(socket: Socket, onBatch: (batch: CaptureBatch) => void): void {
  let bytes: Buffer = Buffer.alloc(0);
  socket.on('data', (chunk: Buffer) => {
    bytes = bytes.length === 0 ? chunk : Buffer.concat([bytes, chunk]);
    while (bytes.length >= batchHeaderBytes) {
      const end = batchHeaderBytes + bytes.readUInt32BE(0);
      if (bytes.length < end) return;
      onBatch({
        records: bytes.subarray(batchHeaderBytes, end),
        frames: bytes.readUInt32BE(4),
        dropped: bytes.readUInt32BE(8),
      });
      bytes = bytes.subarray(end);
    }
  });
}
