// Reports the progress of packing, unpacking or transferring a file.
import { basename } from 'node:path';
import type { DownloadProgress } from '../../core/image/records.ts';
import type { ArchiveTransfer } from '../../ports/archives.ts';

const sampleIntervalMs = 200;

export interface Meter {
  add(bytes: number): void;
  end(): void;
}

export function createMeter(
  { file, onProgress }: Pick<ArchiveTransfer, 'file' | 'onProgress'>,
  verb: NonNullable<DownloadProgress['verb']>,
  files: readonly { readonly sizeBytes: number }[],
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
