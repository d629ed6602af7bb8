import { fail, ok, type Result } from '../../src/core/errors/result.ts';
import type { Instant } from '../../src/core/base/primitives.ts';
import type { ImageInfo, ImageSnapshot } from '../../src/core/image/facts.ts';
import type { Hypervisor } from '../../src/ports/backend.ts';
import { recordEffect, type ModelHost } from './model-host.ts';

const takenAt = '2026-01-01T00:00:00.000Z' as Instant;

/** Snapshot metadata plus the disk size at the time. Snapshots inserted by a test default to the current size. */
interface ModelSnapshot extends ImageSnapshot {
  readonly virtualSizeBytes?: number;
}

/** Snapshot methods for model images. They track names, times and the disk size to restore. */
export function modelSnapshots(
  host: ModelHost,
): Pick<Hypervisor, 'takeSnapshot' | 'restoreSnapshot' | 'deleteSnapshot' | 'exportImage' | 'importImage'> {
  const change = (effect: string, file: string, to: (facts: ImageInfo) => ImageInfo): Result<ImageInfo> => {
    const failures = recordEffect(host, effect);
    if (failures !== null) return fail(...failures);
    const facts = to(JSON.parse(host.files.get(file) ?? '') as ImageInfo);
    host.files.set(file, JSON.stringify(facts));
    return ok(facts);
  };
  const done = (changed: Result<ImageInfo>): Promise<Result<void>> =>
    Promise.resolve(changed.ok ? ok(undefined) : changed);
  return {
    takeSnapshot: (_running, { file, snapshot }) =>
      done(
        change(`snapshot ${snapshot}`, file, (facts) => ({
          ...facts,
          snapshots: [...facts.snapshots, { name: snapshot, takenAt, virtualSizeBytes: facts.virtualSizeBytes }],
        })),
      ),
    restoreSnapshot: (running, file) => {
      const restored = change(`restore ${running.snapshot}`, file, (facts) => ({
        ...facts,
        virtualSizeBytes: running.sizeBytes,
      }));
      if (!restored.ok) return Promise.resolve(restored);
      const { snapshots, virtualSizeBytes } = restored.value;
      const taken: ModelSnapshot | undefined = snapshots.find(({ name }) => name === running.snapshot);
      return Promise.resolve(ok({ virtualSizeBytes, snapshotBytes: taken?.virtualSizeBytes ?? virtualSizeBytes }));
    },
    deleteSnapshot: (running, { file }) =>
      done(
        change(`unsnapshot ${running.snapshot}`, file, (facts) => ({
          ...facts,
          snapshots: facts.snapshots.filter(({ name }) => name !== running.snapshot),
        })),
      ),
    importImage: (_running, { file, source }) =>
      done(change(`import ${source.file}`, file, (facts) => ({ ...facts, importedFrom: source.file }))),
    exportImage: ({ file, to, onBegin }) => {
      if (host.files.has(to)) return Promise.resolve(fail({ reason: 'export_exists', path: to } as const));
      onBegin();
      host.files.set(to, host.files.get(file) ?? '');
      return Promise.resolve(ok(undefined));
    },
  };
}
