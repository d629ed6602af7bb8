/** @module-tag root */
import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { afterAll, beforeAll, expect, test } from 'vitest';
import { paddock } from '../../../contract/library/built-library.ts';
import { checkout } from '../../../lab/checkout.ts';
import { type Lab, openLab } from '../../../lab/open-lab.ts';
import { withRealQemu } from '../../../lab/with-real-qemu.ts';

const manifest = `all:
  vars: { vm_image: local-mini, vm_cpu: 1, vm_mem: 256MiB, vm_disk: 1GiB, vm_disks: [] }
  hosts:
    web.shop.test: { vm_address: 10.10.10.10, vm_domain: shop.test }
`;

let lab: Lab;

withRealQemu(() => {
  beforeAll(async () => {
    lab = openLab({ manifest, homeName: '.paddock', isolateNetwork: true, isolateHostFiles: true });
    await lab.check('up');
  });
  afterAll(() => lab.close());

  test("hosts install warns about a server's name, and installs it", async () => {
    const { warnings } = await lab.json('hosts install --yes');
    expect(warnings).toContainEqual(expect.stringMatching(/\(web\.shop\.test\).*hosts uninstall$/u));
    expect(readFileSync(join(lab.folder, 'etc-hosts'), 'utf8')).toContain('web.shop.test');
  });

  test('naming a clone that was made under PADDOCK_HOME leaves the original alone', async () => {
    await lab.check('clone trial');
    const both = lab.with({ env: { PADDOCK_LAB: 'trial' } });
    const refusal = { reason: 'lab_ambiguous' };
    for (const line of ['purge --yes', 'provision', 'status'])
      expect(await both.json(line, { exit: 4 }), line).toMatchObject(refusal);
    const inventory = await both.run('--list', { script: join(checkout, 'dist', 'paddock-inventory.cjs') });
    expect(inventory.stderr).toContain('unset PADDOCK_HOME');
    expect(inventory.stdout).not.toContain('web.shop.test');

    await expect(paddock.openLab({ cwd: lab.folder, env: both.env })).rejects.toMatchObject(refusal);
    expect(lab.vms()).toHaveLength(2);
  });
});
