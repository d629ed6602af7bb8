import { mkdirSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { afterAll, expect, test } from 'vitest';
import { copyMiniImages } from '../../../lab/images/mini-image.ts';
import { openLab } from '../../../lab/open-lab.ts';

const manifest = `all:
  vars:
    vm_image: local-mini
    vm_cpu: 1
    vm_mem: 256MiB
    vm_disk: 1GiB
    vm_disks: []
    vm_cache: true
    vm_provision: [{ name: conf, copy: conf/, to: /etc/app }]
  hosts:
    10.10.10.10: { nodename: meta }
`;
const shared = openLab({ manifest });
const cache = join(shared.folder, 'cache');
const lab = shared.with({ env: { PADDOCK_CACHE: cache } });
afterAll(() => shared.close());

test('with vm_cache, plan names an edited file and predicts the template of recreate', async () => {
  copyMiniImages(shared.cache, cache);
  mkdirSync(join(lab.folder, 'conf'));
  writeFileSync(join(lab.folder, 'conf/app.ini'), 'first');
  expect((await lab.check('plan --no-cache')).stdout).toContain('up --no-cache');
  expect((await lab.json('up')).cache).toMatchObject({ result: 'miss', saved: expect.any(String) });
  for (const command of ['up', 'plan']) {
    const { stdout, stderr } = await lab.check(command);
    expect(stdout + stderr).not.toMatch(/cache/iu);
  }
  expect(await lab.json('plan --cache')).toMatchObject({
    cache: { result: 'skipped', reason: 'lab_has_nodes' },
    rebuild: { result: 'hit' },
  });

  writeFileSync(join(lab.folder, 'conf/app.ini'), 'edited');
  const { rebuild } = await lab.json('plan');
  expect((await lab.check('plan')).stdout).toContain('run     conf (step conf changed (conf/app.ini))');
  expect((await lab.json('recreate --yes')).cache).toMatchObject({ result: 'prefix', template: rebuild.template });
  expect(await lab.json('recreate --yes --no-cache --no-wait')).not.toHaveProperty('cache');
}, 600_000);
