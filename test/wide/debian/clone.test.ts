/** @module-tag root */
import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { onTestFinished, test } from 'vitest';
import { cloneUserData, expectDistinctClones, saveCloneSource } from '../../lab/clone-scenario.ts';
import { debianSkipReason, prepareDebianImage } from '../../lab/debian-image.ts';
import { openLab } from '../../lab/open-lab.ts';
import { withRealQemu } from '../../lab/with-real-qemu.ts';

const timeout = 60 * 60_000;
const manifest = `all:
  vars: { vm_image: local-debian, vm_cpu: 1, vm_mem: 1GiB, vm_disk: 8GiB }
  hosts:
    10.10.10.10: { nodename: meta, vm_user_data: user-data, vm_disks: [{ path: /data, size: 1GiB }] }
`;

withRealQemu(() => {
  if (debianSkipReason !== null) {
    test.skip(debianSkipReason, () => undefined);
    return;
  }

  test('clones get their own keys in all accounts, keep their host name and repeat no first boot', {
    timeout,
  }, async () => {
    const opened = openLab({ manifest, cache: prepareDebianImage(), isolateNetwork: true, checkUnits: true });
    onTestFinished(() => opened.close());
    const lab = opened.with({ timeoutMs: timeout });
    writeFileSync(join(lab.folder, 'user-data'), cloneUserData);
    await lab.check('up');
    await saveCloneSource(lab, 'dba');
    await expectDistinctClones(lab, 'dba');
  });
});
