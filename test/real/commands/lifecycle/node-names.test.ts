// Valid node names that QEMU, JavaScript or the guest could read as something else.
import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, onTestFinished, test } from 'vitest';
import { openLab } from '../../../lab/open-lab.ts';
import { withRealQemu } from '../../../lab/with-real-qemu.ts';

const vars = { vm_image: 'local-mini', vm_cpu: 1, vm_mem: 256, vm_disk: 1, vm_disks: [] };

withRealQemu(() => {
  test('nodes with such names start and reach each other', async () => {
    const names = ['id', 'then', '0x10'];
    const hosts = Object.fromEntries(names.map((nodename, index) => [`10.10.10.1${index}`, { nodename }]));
    const lab = openLab({ manifest: JSON.stringify({ all: { vars, hosts } }) });
    onTestFinished(() => lab.close());
    await lab.check('up');
    const running = lab.vms().map(({ name }) => name);
    expect(running.toSorted()).toEqual(names.toSorted());
    writeFileSync(join(lab.folder, 'note'), 'copied');
    for (const [index, name] of names.entries()) {
      expect(await lab.output(`exec ${name} -- hostname`)).toBe(`${name}\n`);
      await lab.check(`cp note ${name}:note`);
      expect(await lab.output(`exec ${name} -- cat note`)).toBe('copied');
      // The C library reads a number as an IPv4 address, so peers cannot use such a name.
      const target = /^(?:\d+|0x[\da-f]+)$/u.test(name) ? `10.10.10.1${index}` : name;
      expect(await lab.output(`exec -- ping -c 1 -W 5 ${target}`)).toContain(`(10.10.10.1${index})`);
    }
    await lab.check('status --check');
    await lab.check('plan --exit-code');
    await lab.check('destroy --yes');
    expect(lab.vms()).toEqual([]);
  });
});
