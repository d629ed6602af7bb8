// Finds the markers of a job in its output, which arrives in arbitrary chunks.

/** Start-up output beyond this length is dropped before its end is known. */
const maxStartupBytes = 64 * 1024;

export interface OutputFilter {
  /** Returns the part of the output that can be shown now. */
  push(chunk: Uint8Array): Buffer;
  /** Returns the output that was held back. */
  end(): Buffer;
}

/** Drops everything up to the marker. If it never comes, the output explains why, and is kept. */
export function dropUntil(marker: string): OutputFilter {
  let held: Buffer | null = Buffer.alloc(0);
  return {
    push(chunk) {
      if (held === null) return Buffer.from(chunk.buffer, chunk.byteOffset, chunk.length);
      const bytes = Buffer.concat([held, chunk]);
      const index = bytes.indexOf(marker);
      held = index === -1 ? bytes.subarray(-maxStartupBytes) : null;
      return bytes.subarray(index === -1 ? bytes.length : index + marker.length);
    },
    end: () => held ?? Buffer.alloc(0),
  };
}

/** Removes each marker, and calls `onMarker` once the output before it has been consumed. */
export async function* splitAt(
  marker: string,
  chunks: AsyncIterable<Uint8Array>,
  onMarker: () => void,
): AsyncIterable<Uint8Array> {
  let held = Buffer.alloc(0);
  for await (const chunk of chunks) {
    let bytes = Buffer.concat([held, chunk]);
    for (let index = bytes.indexOf(marker); index !== -1; index = bytes.indexOf(marker)) {
      yield bytes.subarray(0, index);
      onMarker();
      bytes = bytes.subarray(index + marker.length);
    }
    // The marker's first character occurs in it only once.
    const start = bytes.lastIndexOf(marker.charAt(0));
    const isPartial =
      start !== -1 && bytes.length - start < marker.length && marker.startsWith(bytes.toString('latin1', start));
    held = bytes.subarray(isPartial ? start : bytes.length);
    yield bytes.subarray(0, bytes.length - held.length);
  }
  yield held;
}

export async function* filtered(filter: OutputFilter, chunks: AsyncIterable<Uint8Array>): AsyncIterable<Uint8Array> {
  for await (const chunk of chunks) yield filter.push(chunk);
  yield filter.end();
}
