// `paddock changes` of the built command, on the mini image.
import { afterAll, beforeAll, expect, test } from 'vitest';
import { changeLines } from '../../../lab/guest/changes.ts';
import { type Lab, openLab } from '../../../lab/open-lab.ts';

const manifest = `all:
  vars: { vm_image: local-mini, vm_cpu: 1, vm_mem: 256MiB, vm_disk: 1GiB, vm_disks: [] }
  hosts: { 10.10.10.10: { nodename: meta } }
`;

let lab: Lab;
const asRoot = (script: string) => lab.guest('meta', script, { sudo: true, trim: true });
const compare = async () => {
  const { exit, json } = await lab.runJson('changes --exit-code');
  return { exit, ...json.nodes[0] };
};

beforeAll(async () => {
  lab = openLab({ manifest });
  await lab.check('up');
});
afterAll(() => lab.close());

test('the first reboot is no change', async () => {
  await lab.check('changes --save before');
  await lab.check('restart');
  expect(await compare()).toMatchObject({ exit: 0, event: 'rebooted', changes: [] });
});

test('a changed mode of a noisy file is a change', async () => {
  await asRoot('cp /etc/shadow /etc/shadow-; chmod 600 /etc/shadow-');
  await lab.check('changes --save before');
  await asRoot('chmod 666 /etc/shadow-');
  const node = await compare();
  expect([node.exit, changeLines(node)]).toEqual([10, ['files modified /etc/shadow-: mode 0600 → 0666']]);
});

test('the files of a guest without stat are unread', async () => {
  await lab.check('changes --save before');
  await asRoot('rm -f /bin/stat /usr/bin/stat');
  expect(await compare()).toMatchObject({
    exit: 10,
    status: 'unknown',
    changes: [],
    unread: expect.arrayContaining([expect.objectContaining({ section: 'files', unsupported: false })]),
  });
});
