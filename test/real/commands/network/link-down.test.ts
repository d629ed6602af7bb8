/** @module-tag root */
// `network partition --link-down`, as the guests see it.
import { afterAll, beforeAll, describe, expect, test } from 'vitest';
import { rootShell } from '../../../lab/commands.ts';
import { type Lab, openLab } from '../../../lab/open-lab.ts';
import { withRealQemu } from '../../../lab/with-real-qemu.ts';

const manifest = `all:
  vars: { vm_image: local-mini, vm_cpu: 1, vm_mem: 256MiB, vm_disk: 1GiB, vm_disks: [], vm_interface: lab0 }
  hosts:
    10.10.10.10: { nodename: a, vm_nics: [{ network: red, address: 192.168.1.1/24, name: red0 }] }
    10.10.10.11: { nodename: b, vm_nics: [{ network: red, address: 192.168.1.2/24, name: red0 }] }
`;
const peers = { lab0: '10.10.10.11', red0: '192.168.1.2' };

/** Exactly these NICs of `a` have no carrier, and its other NICs reach `b`. */
async function expectDown(lab: Lab, ...names: string[]) {
  const down = async () => {
    const links = await lab.guest('a', 'ip -o link');
    return Array.from(links.matchAll(/(\w+): <NO-CARRIER/gu), ([, name]) => name).toSorted();
  };
  await expect.poll(down, { timeout: 30_000 }).toEqual(names);
  for (const [name, address] of Object.entries(peers)) {
    const { exit } = await lab.runGuest('a', `ping -c 1 -W ${names.includes(name) ? 1 : 10} ${address}`);
    expect(exit === 0, name).toBe(!names.includes(name));
  }
}

withRealQemu(() => {
  describe.each([
    ['the installed QEMU', {}],
    ['QEMU 11.1', { qemu11: true }],
  ])('on %s', { timeout: 900_000 }, (_, options) => {
    let lab: Lab;
    const killSwitch = async () => process.kill((await lab.json('status')).network.switch.pid, 'SIGKILL');

    beforeAll(async () => {
      lab = openLab({ manifest, isolateNetwork: true, ...options }).with({ ...rootShell, timeoutMs: 600_000 });
      await lab.check('up');
    }, 900_000);
    afterAll(() => lab.close());

    test('the carrier follows the fault on each network, across a new switch', async () => {
      await lab.check('network partition a --link-down');
      await expectDown(lab, 'lab0', 'red0');
      expect(await lab.guest('b', 'ip -o link')).not.toContain('NO-CARRIER');
      await lab.check('network heal --network inventory');
      await expectDown(lab, 'red0');
      const changes = () => lab.guest('a', 'cat /sys/class/net/red0/carrier_changes');
      const before = await changes();
      await killSwitch();
      await lab.check('start');
      await expectDown(lab, 'red0');
      expect(await changes()).toBe(before);
      await killSwitch();
      await lab.check('network heal');
      await expectDown(lab);
    });

    test('the state overrides the carrier in saved memory', async () => {
      await lab.check('network partition a --network red --link-down');
      await expectDown(lab, 'red0');
      await lab.check('snapshot save red-down');
      await lab.check('network heal');
      await lab.check('network partition a --network inventory --link-down');
      await lab.check('snapshot restore red-down --yes');
      await expectDown(lab, 'lab0');
      await lab.check('suspend');
      await lab.check('network heal');
      await lab.check('network partition a --network red --link-down');
      await lab.check('resume');
      await expectDown(lab, 'red0');
    });

    test('a clone has no faults', async () => {
      await lab.check('clone copy');
      await expectDown(lab.named('copy'));
      await lab.named('copy').check('purge --yes');
    });

    test.each(['restart a', 'recreate a --yes'])('the links are down after %s', async (command) => {
      await lab.check('network partition a --link-down');
      const { nodes } = await lab.json(command);
      expect(nodes[0].warnings).toEqual([expect.stringContaining('link down')]);
      await expectDown(lab, 'lab0', 'red0');
      await lab.check('network heal');
      await expectDown(lab);
    });
  });
});
