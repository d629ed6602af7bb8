import { mkdirSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { afterAll, expect, onTestFinished, test } from 'vitest';
import { openCompatLab } from '../../compat/released.ts';

const { run, close } = await openCompatLab();
afterAll(close);

test('up and recreate print the commands for accessing the nodes', async () => {
  for (const args of [['up'], ['recreate', 'db', '--yes']]) {
    const { exit, stdout } = await run(...args);
    expect(exit).toBe(0);
    expect(stdout).toMatch(
      /^Shell: +paddock --home \S+ ssh .*\nAnsible: +paddock --home \S+ ansible-playbook PLAYBOOK$/m,
    );
  }
});

test("a checkout's node gets a hint about exec instead of Ansible", async () => {
  const checkout = await openCompatLab();
  onTestFinished(checkout.close);
  mkdirSync(join(checkout.lab.folder, 'code'));
  const manifest = `all:
  vars: { vm_image: local-empty, vm_cpu: 1, vm_mem: 256MiB, vm_disk: 1GiB, vm_disks: [] }
  hosts:
    10.10.10.10: { nodename: db }
    10.10.10.11: { nodename: dev, vm_shares: [{ host: code, guest: /src, workdir: true }] }
`;
  writeFileSync(join(checkout.lab.folder, 'paddock.yml'), manifest);
  const { exit, stdout, stderr } = await checkout.run('up', '--no-wait');
  expect(exit, stderr).toBe(0);
  expect(stdout).toMatch(/^Shell: .* ssh dev\nCommand: .* exec dev -- COMMAND$/mu);
  expect(stdout).not.toContain('Ansible');
});
