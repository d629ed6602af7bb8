/** @module-tag root */
import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, onTestFinished, test } from 'vitest';
import { expectGateway } from '../lab/network/default-route.ts';
import { openOutside } from '../lab/network/outside.ts';
import { guestMarks, openUpgradeLab, withoutBootId } from '../lab/releases/upgrade-lab.ts';

const timeout = 20 * 60_000;
const addresses = { running: '10.10.10.10', suspended: '10.10.10.11' };
const names = Object.keys(addresses);
const { inGuests, mark, readMarks } = guestMarks(names);

const manifest = `all:
  vars:
    vm_image: local-mini
    vm_cpu: 1
    vm_mem: 256MiB
    vm_disk: 1GiB
    vm_default_route: inventory
    vm_root_login: true
    vm_disks: [{ path: /data, size: 64MiB, options: [nodev] }]
    vm_provision:
      - { name: once, rerun: changed, run: echo ran >>ran }
      - { name: file, rerun: changed, copy: note, to: ~/note }
      - { name: play, rerun: changed, playbook: site.yml }
  hosts:
    running: { ansible_host: 192.0.2.10, vm_address: ${addresses.running} }
    suspended: { ansible_host: 192.0.2.11, vm_address: ${addresses.suspended} }
`;
const playbook = '[{ hosts: all, gather_facts: false, tasks: [raw: echo played >>~dba/note] }]';

test('running and suspended nodes of 0.6 keep their memory and gateway, and repeat no step', { timeout }, async () => {
  const { lab, released, current, expectTakeover } = openUpgradeLab('0.6.0', manifest, { isolateNetwork: true });
  writeFileSync(join(lab.folder, 'note'), 'copied\n');
  writeFileSync(join(lab.folder, 'site.yml'), playbook);
  onTestFinished((await openOutside(lab.enterNetwork)).stop);
  await released('up');
  const saved = await mark(released, 'saved');
  await released('snapshot', 'save', 'warm');
  await inGuests(released, 'echo edited >>note');
  const latest = await mark(released, 'latest');
  await released('suspend', 'suspended');
  const vms = lab.vms();

  const takeOver = async (note: string) => {
    await expectTakeover(names);
    for (const [name, address] of Object.entries(addresses)) {
      expect(await lab.guest(name, 'cat note; grep -c " /data .*nodev" /proc/mounts')).toBe(`${note}\n1\n`);
      await expectGateway((script) => lab.guest(name, script, { sudo: true }), address);
    }
    await lab.guest('running', 'sudo ping -c 1 -W 60 suspended');
    return readMarks(current);
  };
  expect(await takeOver('copied\nplayed\nedited')).toEqual(latest);
  expect(lab.vms()).toEqual(expect.arrayContaining(vms));

  await current('snapshot', 'restore', 'warm', '--yes');
  expect(await takeOver('copied\nplayed')).toEqual(saved);

  await current('restart');
  expect(withoutBootId(await takeOver('copied\nplayed'))).toEqual(withoutBootId(saved));
});
