import { expect, test } from 'vitest';
import { teardownActions } from '../../../../src/core/plan/step-sequences.ts';
import { rebuildNodeRecord } from '../../../../src/core/recovery/rebuild.ts';
import { modelDocument, testUuid } from '../../../fakes/model-document.ts';

test.each([
  ['kept, as it may have been taken over', true, 'retain_data_disk'],
  ['removed if it is not persistent', false, 'remove_data_disk'],
])('the disk of an instance that never ran is %s', (_, persistent, end) => {
  const record = modelDocument().nodes['meta'];
  const disks = record.spec.disks.map((disk) => ({ ...disk, persistent }));
  const { name, uuid, createdAt, labSettings, machine, image, sshPort, folder } = record;
  const spec = { ...record.spec, disks };
  const file = {
    format: 1,
    deploymentId: testUuid(9),
    uuid,
    name,
    createdAt,
    spec,
    madeFor: labSettings,
    machine,
    image,
    sshPort,
  };
  const found = {
    file: { ...file, disks: { data: testUuid(1000) } },
    folder,
    present: { disks: new Set(['data']), kinds: new Set(['node_record']) },
    vm: null,
    hasRun: false,
    publicKey: null,
  };
  const rebuilt = rebuildNodeRecord(found);
  expect(rebuilt.phase).toBe('creating');
  expect(teardownActions(rebuilt).flatMap(({ kind }) => (/data_disk/u.test(kind) ? [kind] : []))).toEqual([end]);
});
