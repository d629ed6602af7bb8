import type { ManifestProtection } from '../../core/plan/authorize-state.ts';
import type { OperationContext } from '../../lab/context.ts';
import type { LabPorts } from '../../lab/environment.ts';
import { protectedByManifest } from '../../lab/pending-protection.ts';
import { changingLab, inLab } from '../implement.ts';
import {
  deleteDiskSnapshot,
  deleteRetainedDisk,
  previewDiskDeletion,
  previewDiskRestore,
  previewDiskSnapshotDeletion,
  restoreDisk,
} from './disk.ts';
import { importDisk, previewDiskImport } from './import.ts';
import { exportDisk, listDisks } from './read.ts';

export const work = {
  ...changingLab({
    'disk restore': protecting(restoreDisk),
    'disk import': protecting(importDisk),
    'disk delete-snapshot': protecting(deleteDiskSnapshot),
    'disk delete': protecting(deleteRetainedDisk),
  }),
  ...inLab({
    'disk list': listDisks,
    'disk export': exportDisk,
    'disk restore preview': protecting(previewDiskRestore),
    'disk import preview': protecting(previewDiskImport),
    'disk delete-snapshot preview': protecting(previewDiskSnapshotDeletion),
    'disk delete preview': protecting(previewDiskDeletion),
  }),
};

/** Adds the nodes that the manifest protects. */
function protecting<Request extends ManifestProtection, Value>(
  run: (ports: LabPorts, request: Request) => Promise<Value>,
) {
  return async (ports: LabPorts, request: Request, context: OperationContext): Promise<Value> =>
    run(ports, { ...request, protectedNodes: await protectedByManifest(ports, context) });
}
