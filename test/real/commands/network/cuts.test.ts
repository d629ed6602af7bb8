/** @module-tag root */
// `network partition --from`, as the guests see it.
import { afterAll, beforeAll, expect, test } from 'vitest';
import { rootShell } from '../../../lab/commands.ts';
import { type Lab, openLab } from '../../../lab/open-lab.ts';
import { withRealQemu } from '../../../lab/with-real-qemu.ts';

const addresses = { a: '10.10.10.10', b: '10.10.10.11', c: '10.10.10.12' };
const manifest = JSON.stringify({
  all: {
    vars: { vm_image: 'local-mini', vm_cpu: 1, vm_mem: '256MiB', vm_disk: '1GiB', vm_disks: [], vm_interface: 'lab0' },
    hosts: Object.fromEntries(Object.entries(addresses).map(([nodename, address]) => [address, { nodename }])),
  },
});

withRealQemu(() => {
  let lab: Lab;

  async function echoesReceived(node: string): Promise<number> {
    const [names, values] = (await lab.guest(node, 'grep ^Icmp: /proc/net/snmp'))
      .split('\n')
      .map((line) => line.split(' '));
    return Number(values[names.indexOf('InEchos')]);
  }

  /** The directions in which a ping arrives, answered or not. The sender has to resolve the address anew. */
  async function arriving(...directions: string[]): Promise<string[]> {
    const arrived = [];
    for (const direction of directions) {
      const [from, to] = direction.split('>');
      const before = await echoesReceived(to);
      await lab.guest(from, `ip neigh flush dev lab0 && { ping -c 1 -W 3 ${addresses[to]} || true; }`);
      if ((await echoesReceived(to)) > before) arrived.push(direction);
    }
    return arrived;
  }

  beforeAll(async () => {
    lab = openLab({ manifest, isolateNetwork: true }).with({ ...rootShell, timeoutMs: 600_000 });
    await lab.check('up');
  }, 900_000);
  afterAll(() => lab.close());

  test('a cut separates only its pair, until either node is healed', async () => {
    await lab.check('network partition a --from b');
    expect(await arriving('a>b', 'b>a', 'a>c', 'c>b')).toEqual(['a>c', 'c>b']);
    await lab.check('network heal b');
    expect(await arriving('a>b', 'b>a')).toEqual(['a>b', 'b>a']);
  });

  test('a one-way cut leaves the other direction working, also after a restore', async () => {
    await lab.check('snapshot save whole a');
    await lab.check('network partition a --from b --one-way');
    expect(await arriving('a>b', 'b>a', 'a>c')).toEqual(['b>a', 'a>c']);
    await lab.check('snapshot restore whole --yes');
    expect(await arriving('a>b', 'b>a')).toEqual(['b>a']);
  });

  test('destroying a node leaves no trace of its cuts in the switch', async () => {
    await lab.check('network partition a --from b');
    await lab.check('destroy b --yes');
    expect((await lab.json('status')).network).toMatchObject({ faults: [], switch: { pending: [] } });
  });
});
