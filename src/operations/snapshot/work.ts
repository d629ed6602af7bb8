import { requireProjectShares } from '../../lab/moved-shares.ts';
import { protectedByManifest } from '../../lab/pending-protection.ts';
import { changingLab, inLab } from '../implement.ts';
import { previewSnapshotRestore, restoreSnapshot } from './restore.ts';
import { saveSnapshot } from './save.ts';
import { deleteSnapshot, listSnapshots, previewSnapshotDeletion } from './snapshot.ts';

export const work = {
  ...changingLab({
    'snapshot save': saveSnapshot,
    async 'snapshot restore'(ports, request, context) {
      const shared = await requireProjectShares(context, request.scope);
      if (!shared.ok) return shared;
      return restoreSnapshot(ports, { ...request, protectedNodes: await protectedByManifest(ports, context) });
    },
    'snapshot delete': deleteSnapshot,
  }),
  ...inLab({
    'snapshot list': listSnapshots,
    'snapshot restore preview': async (ports, request, context) =>
      previewSnapshotRestore(ports, { ...request, protectedNodes: await protectedByManifest(ports, context) }),
    'snapshot delete preview': previewSnapshotDeletion,
  }),
};
