// Reports the progress of packing or unpacking an archive.
import { basename } from 'node:path';
import type { ArchiveDescription } from '../../core/archive/description.ts';
import type { ArchiveTransfer } from '../../ports/archives.ts';

const sampleIntervalMs = 200;

export interface Meter {
  add(bytes: number): void;
  end(): void;
}

export function createMeter(
  { file, onProgress }: ArchiveTransfer,
  verb: 'packed' | 'unpacked',
  files: ArchiveDescription['files'],
): Meter {
  const totalBytes = files.reduce((sum, { sizeBytes }) => sum + sizeBytes, 0);
  const startMs = performance.now();
  let reportedMs = startMs;
  let receivedBytes = 0;
  const report = (ended: boolean): void => {
    reportedMs = performance.now();
    const bytesPerSecond = (receivedBytes * 1000) / Math.max(1, reportedMs - startMs);
    onProgress({ image: basename(file), verb, receivedBytes, totalBytes, bytesPerSecond, ended });
  };
  return {
    add(bytes) {
      receivedBytes += bytes;
      if (performance.now() - reportedMs >= sampleIntervalMs) report(false);
    },
    end: () => {
      report(true);
    },
  };
}
