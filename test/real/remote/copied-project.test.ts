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

test("a copy of a project never runs its steps in the original's remote lab", async () => {
  const hosts = await openRemoteHosts();
  onTestFinished(() => hosts.close());
  const { start, check, json } = remoteCli(() => hosts);
  hosts.write('paddock.yml', manifest('original'));
  await check('up --remote inner');
  const cwd = join(hosts.homes.client, 'copy');
  hosts.write(join(cwd, 'paddock.yml'), manifest('copy'));
  // The client has no QEMU, so only a command that reaches the server could succeed.
  for (const line of ['up --yes', 'provision', 'fault disk meta / --errors'])
    expect((await start(line, { cwd }).finished).exit, line).not.toBe(0);
  await check('purge --yes', { cwd });
  await check('up --remote inner', { cwd });
  expect(hosts.vms()).toHaveLength(2);
  expect((await check('exec meta cat db', { cwd })).stdout).toBe('copy\n');
  expect((await check('exec meta cat db')).stdout).toBe('original\n');

  await check('purge --yes');
  expect((await check('exec meta cat db', { cwd })).stdout).toBe('copy\n');
  await check('purge --yes', { cwd });
  expect(hosts.vms()).toEqual([]);
  // A purged remote lab keeps its name and its server.
  expect(await json('up --lab my-project', { cwd, exit: 4 })).toMatchObject({ reason: 'lab_name_taken' });
  await check('up');
  expect((await check('exec meta cat db')).stdout).toBe('original\n');
});
