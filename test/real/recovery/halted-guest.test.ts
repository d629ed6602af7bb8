import { mkdirSync } from 'node:fs';
import { join } from 'node:path';
import { afterAll, expect, test } from 'vitest';
import { openLab } from '../../lab/open-lab.ts';

const lab = openLab({
  manifest: `all:
  vars: { vm_image: local-mini, vm_cpu: 1, vm_mem: 256, vm_disk: 2, vm_disks: [] }
  hosts:
    10.10.10.10: { nodename: a, vm_shares: [{ host: ./src, guest: /src }] }
`,
});
mkdirSync(join(lab.folder, 'src', 'shared'), { recursive: true });
afterAll(() => lab.close());

const json = async (...args) => (await lab.runJson(args)).json;

async function halt() {
  await lab.run(['exec', 'a', '--', 'sudo', 'halt']);
  await expect
    .poll(async () => (await json('status')).nodes, { timeout: 120_000, interval: 1000 })
    .toMatchObject([{ observed: 'paused', evidence: { halt: { cause: 'guest' } } }]);
}

test('status reports a halted guest, up boots it again, and stop does not wait for it', async () => {
  expect(await json('up')).toMatchObject({ status: 'complete' });
  await halt();
  expect((await lab.run(['status'])).stdout).toMatch(/^a +10\.10\.10\.10 +halted /mu);
  expect(await json('exec', 'a', '--', 'true')).toMatchObject({ reason: 'vm_halted' });

  expect(await json('up')).toMatchObject({ nodes: [{ action: 'started', ready: true, warnings: [] }] });
  expect((await lab.run(['exec', 'a', '--', 'ls', '/src'])).stdout).toBe('shared\n');

  await halt();
  const stopped = await lab.run(['stop', '--json']);
  expect(JSON.parse(stopped.stdout)).toMatchObject({ nodes: [{ action: 'stopped', warnings: [] }] });
  expect(stopped.stderr).not.toContain('waiting for');
  expect(lab.vms()).toEqual([]);
});
