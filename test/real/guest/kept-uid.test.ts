import { writeFileSync } from 'node:fs';
import { expect, onTestFinished, test } from 'vitest';
import { openLab } from '../../lab/open-lab.ts';
import { oneNode } from '../../lab/two-nodes.ts';

const manifest = oneNode.replace('vm_disks: []', 'vm_disks: [{ path: /data, size: 1, persistent: true }]');

test('the login user of a new instance can read its private files on a persistent disk', async () => {
  const lab = openLab({ manifest: manifest.replace('vm_disks:', 'node_admin_uid: 1500, vm_disks:') });
  onTestFinished(() => lab.close());
  await lab.check('up');
  await lab.guest('meta', 'mkdir -m 700 /data/own; echo kept >/data/own/file; chown -R dba /data/own', { sudo: true });
  writeFileSync(lab.manifest, manifest);
  for (const lines of [['recreate --yes'], ['destroy --yes', 'up']]) {
    for (const line of lines) await lab.check(line);
    expect(await lab.guest('meta', 'id -u; cat /data/own/file')).toBe('1500\nkept\n');
  }
});
