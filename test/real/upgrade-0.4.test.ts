import { readdirSync } from 'node:fs';
import { join } from 'node:path';
import { expect, test } from 'vitest';
import { guestMarks, openUpgradeLab, withoutBootId } from '../lab/releases/upgrade-lab.ts';

const timeout = 20 * 60_000;
const names = ['running', 'suspended'];
const { inGuests, mark, readMarks } = guestMarks(names);

/** The added NIC and the data disk take addresses that a new device must not move. */
const manifestOf = (firmware: string) => `all:
  vars:
    vm_image: local-${firmware}
    vm_cpu: 1
    vm_mem: 256MiB
    vm_disk: 1GiB
    vm_disks: [{ path: /data, size: 64MiB }]
    vm_provision: [{ name: once, rerun: changed, run: echo ran >>ran }]
  hosts:
    10.10.10.10: { nodename: running, vm_interface: wan0, vm_nics: [{ network: back, address: 10.9.0.1/24 }] }
    10.10.10.11: { nodename: suspended, vm_nics: [{ network: back, address: 10.9.0.2/24 }] }
`;

const listDevices =
  'for at in /sys/bus/pci/devices/*; do echo "${at##*/} $(cat "$at/vendor" "$at/device" | xargs)"; done';

test.each(['bios', 'uefi'])(
  'running, suspended and snapshotted nodes of 0.4 under %s work, and repeat no step',
  { timeout },
  async (firmware) => {
    const { lab, released, current, expectTakeover, expectNewerState } = openUpgradeLab('0.4.0', manifestOf(firmware));
    const images = join(lab.cache, 'images');
    const mini = readdirSync(images).find((name) => name.endsWith('.qcow2'));
    await released('image', 'import', join(images, mini), '--name', firmware, '--boot', firmware);
    await released('up');
    expect(lab.state().nodes.running.machine.firmware).toBe(firmware);
    const saved = await mark(released, 'saved');
    await released('snapshot', 'save', 'warm');
    const latest = await mark(released, 'latest');
    const devices = await inGuests(released, listDevices);
    await released('suspend', 'suspended');
    const [vm] = lab.vms();

    const takeOver = async () => {
      await expectTakeover(names);
      await lab.guest('running', 'sudo ping -c 1 -W 20 10.9.0.2');
      return readMarks(current);
    };
    expect(await takeOver()).toEqual(latest);
    expect(lab.vms()).toContainEqual(vm);
    await expectNewerState();
    await current('snapshot', 'restore', 'warm', '--yes');
    expect(await takeOver()).toEqual(saved);
    // The memory of the release is now saved together with the devices of this version.
    await current('suspend');
    expect(await takeOver()).toEqual(saved);

    await current('restart');
    expect(withoutBootId(await takeOver())).toEqual(withoutBootId(saved));
    const display = firmware === 'bios' ? '0000:00:1f.7 0x1234 0x1111\n' : '';
    const added = `0000:00:03.3 0x1af4 0x1003\n${display}`;
    const sorted = (text: string) => text.split('\n').sort();
    expect((await inGuests(current, listDevices)).map(sorted)).toEqual(devices.map((text) => sorted(text + added)));
  },
);

test('a lab from a template of 0.4 works, and that template is cleanly missed', { timeout }, async () => {
  const { lab, released, current, expectNoDrift } = openUpgradeLab('0.4.0', manifestOf('mini'));
  const { saved } = JSON.parse(await released('up', '--cache', '--json')).cache;
  await released('purge', '--yes');
  expect(JSON.parse(await released('up', '--cache', '--json')).cache).toMatchObject({ template: saved });
  const cached = await mark(released, 'cached');
  await expectNoDrift(names);
  await current('up');
  expect(await readMarks(current)).toEqual(cached);
  await current('purge', '--yes');

  expect(await current('image', 'list', '--json')).toContain(saved);
  const { cache } = await lab.json('up --cache', { timeoutMs: timeout });
  expect(cache).toMatchObject({ result: 'miss', saved: expect.any(String) });
  await mark(current, 'rebuilt');
});
