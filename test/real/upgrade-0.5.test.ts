/** @module-tag root */
import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, onTestFinished, test } from 'vitest';
import { temporaryDirectory } from '../fakes/temporary-directory.ts';
import { openOutside, withOutsideResolver } from '../lab/network/outside.ts';
import { guestMarks, openUpgradeLab, withoutBootId } from '../lab/releases/upgrade-lab.ts';

const timeout = 20 * 60_000;
const names = ['running', 'suspended', 'closed'];
const { inGuests, mark, readMarks } = guestMarks(names);

const manifest = `all:
  vars:
    vm_image: local-mini
    vm_cpu: 1
    vm_mem: 256MiB
    vm_disk: 1GiB
    vm_disks: [{ path: /data, size: 64MiB }]
    vm_provision:
      - { name: once, rerun: changed, run: echo ran >>ran }
      - { name: file, rerun: changed, copy: note, to: ~/note }
      - { name: play, rerun: changed, playbook: site.yml }
  hosts:
    10.10.10.10: { nodename: running }
    10.10.10.11: { nodename: suspended }
    10.10.10.12: { nodename: closed, vm_internet: false }
`;

test('running, suspended and closed nodes of 0.5 work, and repeat no step', { timeout }, async () => {
  const options = { isolateNetwork: true, under: withOutsideResolver(temporaryDirectory('paddock-resolver-')) };
  const { lab, released, current, expectTakeover } = openUpgradeLab('0.5.0', manifest, options);
  writeFileSync(join(lab.folder, 'note'), 'copied\n');
  writeFileSync(
    join(lab.folder, 'site.yml'),
    '[{ hosts: all, gather_facts: false, tasks: [raw: echo played >>note] }]',
  );
  const outside = await openOutside(lab.enterNetwork);
  onTestFinished(outside.stop);
  const asRoot = (name) => (script) => current('exec', name, '--', 'sudo', 'sh', '-c', script);
  await released('up');
  await inGuests(released, 'echo edited >>note');
  const saved = await mark(released, 'saved');
  await released('snapshot', 'save', 'warm');
  const latest = await mark(released, 'latest');
  await released('suspend', 'suspended');
  const vms = lab.vms();

  const takeOver = async () => {
    await expectTakeover(names);
    expect(await inGuests(current, 'cat note')).toEqual(names.map(() => 'copied\nplayed\nedited\n'));
    await lab.guest('closed', 'sudo ping -c 1 -W 20 10.10.10.11');
    return readMarks(current);
  };
  expect(await takeOver()).toEqual(latest);
  expect(lab.vms()).toEqual(expect.arrayContaining(vms));
  await outside.expectOpen(asRoot('running'));
  await outside.expectClosed(asRoot('closed'));

  await current('snapshot', 'restore', 'warm', '--yes');
  expect(await takeOver()).toEqual(saved);
  await outside.expectClosed(asRoot('closed'));

  await current('restart');
  expect(withoutBootId(await takeOver())).toEqual(withoutBootId(saved));
  await outside.expectClosed(asRoot('closed'));
});
