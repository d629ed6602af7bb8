// Checks that a running guest can give up the memory that a resize takes.
import { type Result, ok, fail, failure } from '../../core/errors/result.ts';
import { parseNamedNumber } from '../../core/guest/results.ts';
import type { NodeSpec } from '../../core/spec/spec.ts';
import type { NodeRecord } from '../../core/state/model.ts';
import { observedSpec } from '../../core/state/resize.ts';
import { runWhenReady } from '../inspect/guests.ts';
import type { EnginePorts } from '../runtime/ports.ts';

const reportTimeoutMs = 10_000;
/**
 * Memory that must stay available for the SSH login that confirms the new size, and for allocations during the resize.
 * A mini guest shrinks successfully with 28 MiB to spare, and hangs if it is 72 MiB short.
 */
const reserveBytes = 64 * 2 ** 20;

/** Refuses to take more memory than a running guest can spare, because its kernel could kill sshd or init. */
export async function checkSpareMemory(
  ports: EnginePorts,
  record: NodeRecord,
  desired: NodeSpec,
  signal: AbortSignal,
): Promise<Result<void>> {
  const takenBytes = observedSpec(record).memoryBytes - desired.memoryBytes;
  if (takenBytes <= 0) return ok(undefined);
  const report = await runWhenReady(ports, record, {
    script: 'report',
    arguments: [],
    timeoutMs: reportTimeoutMs,
    signal,
  });
  if (!report.ok) return report;
  const bytesOf = (name: string): number => (parseNamedNumber(report.value.stdout, name) ?? 0) * 1024;
  const availableBytes = bytesOf('available-kib');
  if (takenBytes <= availableBytes - reserveBytes) return ok(undefined);
  return fail(
    failure('memory_in_use', {
      node: record.name,
      memoryBytes: desired.memoryBytes,
      takenBytes,
      availableBytes,
      reserveBytes,
      usedBytes: bytesOf('memory-kib') - availableBytes,
    }),
  );
}
