/** @module-tag root */
import { join } from 'node:path';
import { expect, onTestFinished, test } from 'vitest';
import { remoteCli } from '../../lab/remote/remote-cli.ts';
import { openRemoteHosts } from '../../lab/remote/remote-hosts.ts';
import { oneNode } from '../../lab/two-nodes.ts';

const manifest = (word) =>
  oneNode.replace(
    'vm_disks: []',
    `vm_disks: [], vm_provision: [{ name: init, run: "echo ${word} >>db", rerun: always }]`,
  );

test("a copy of a project runs only the original's steps in a remote lab", async () => {
  const hosts = await openRemoteHosts();
  onTestFinished(() => hosts.close());
  const { check, json } = remoteCli(() => hosts);
  hosts.write('paddock.yml', manifest('original'));
  await check('up --remote inner');
  const cwd = join(hosts.homes.client, 'copy');
  hosts.write(join(cwd, 'paddock.yml'), manifest('copy'));
  for (const line of ['up --yes', 'fault disk meta / --errors'])
    expect(await json(line, { cwd, exit: 4 })).toMatchObject({
      reason: 'lab_of_other_project',
      next: [expect.stringContaining('--remote inner')],
    });
  hosts.write(join(cwd, 'paddock.yml'), manifest('original'));
  await check('provision', { cwd });
  expect((await check('exec meta cat db')).stdout).toBe('original\noriginal\n');

  await check('purge --yes');
  hosts.write(join(cwd, 'paddock.yml'), manifest('copy'));
  expect(await json('up', { cwd, exit: 4 })).toMatchObject({ reason: 'lab_of_other_project' });
  expect(hosts.vms()).toEqual([]);
  await check('up');
  expect((await check('exec meta cat db')).stdout).toBe('original\n');
});
