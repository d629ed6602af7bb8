// The files that the jobs of one round send. The nodes of a step share one listing and one progress line.
import { ok, type Result } from '../../core/errors/result.ts';
import type { Payload } from '../../core/provision/launch.ts';
import type { FileTree } from '../../core/provision/trees.ts';
import type { EnginePorts } from '../runtime/ports.ts';

type Ports = Pick<EnginePorts, 'stepHost' | 'clock' | 'events'>;

/** A shorter transfer shows no progress. */
const sampleIntervalMs = 1000;

export class RoundPayloads {
  readonly #ports: Ports;
  readonly #opened = new Map<string, Promise<Result<Payload>>>();

  constructor(ports: Ports) {
    this.#ports = ports;
  }

  open(tree: FileTree): Promise<Result<Payload>> {
    const payload = this.#opened.get(tree.subject) ?? this.#pack(tree);
    this.#opened.set(tree.subject, payload);
    return payload;
  }

  async close(): Promise<void> {
    for (const payload of await Promise.all(this.#opened.values())) if (payload.ok) await payload.value.close?.();
  }

  async #pack(tree: FileTree): Promise<Result<Payload>> {
    const payload = await this.#ports.stepHost.pack(tree);
    return payload.ok ? ok(withProgress(this.#ports, tree.subject, payload.value)) : payload;
  }
}

export function withTrailer(payload: Payload, trailer: Uint8Array): Payload {
  return {
    sizeBytes: payload.sizeBytes + trailer.length,
    async *read() {
      for await (const chunk of payload.read()) {
        yield chunk;
        if (!chunk.ok) return;
      }
      yield ok(trailer);
    },
  };
}

/** Reports the sum of all reads that have begun. */
function withProgress({ clock, events }: Ports, subject: string, payload: Payload): Payload {
  const sum = { receivedBytes: 0, totalBytes: 0 };
  let readers = 0;
  let startMs = 0;
  let reportedMs: number | null = null;
  const report = (ended: boolean): void => {
    reportedMs = clock.monotonicMs();
    const bytesPerSecond = (sum.receivedBytes * 1000) / (reportedMs - startMs);
    events.emit({ kind: 'download', progress: { ...sum, image: subject, verb: 'sent', bytesPerSecond, ended } });
  };
  return {
    ...payload,
    async *read() {
      if (sum.totalBytes === 0) startMs = clock.monotonicMs();
      sum.totalBytes += payload.sizeBytes;
      readers += 1;
      try {
        for await (const chunk of payload.read()) {
          yield chunk;
          if (chunk.ok) sum.receivedBytes += chunk.value.length;
          const isDue = clock.monotonicMs() - (reportedMs ?? startMs) >= sampleIntervalMs;
          if (isDue && sum.receivedBytes < sum.totalBytes) report(false);
        }
      } finally {
        readers -= 1;
        if (readers === 0 && reportedMs !== null) report(true);
      }
    },
  };
}
