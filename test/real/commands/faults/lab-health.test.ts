/** @module-tag root */
import { readdirSync, readFileSync } from 'node:fs';
import { afterAll, beforeAll, beforeEach, expect, test } from 'vitest';
import { type Lab, openLab } from '../../../lab/open-lab.ts';
import { withRealQemu } from '../../../lab/with-real-qemu.ts';

const manifest = `all:
  vars: { vm_image: local-mini, vm_cpu: 1, vm_mem: 256MiB, vm_disk: 1GiB, vm_internet: [dl.shop.test] }
  hosts:
    10.10.10.10: { nodename: box, vm_ports: ['2201:22'], vm_disks: [{ path: /data, size: 32MiB, fs: ext4 }] }
`;

let lab: Lab;
const check = () => lab.runJson('status --check --exit-code');

/** The processes of this lab that have the text on their command line. */
function pidsOf(text: string) {
  return readdirSync('/proc').flatMap((pid) => {
    try {
      const line = readFileSync(`/proc/${Number(pid)}/cmdline`, 'utf8');
      return line.includes(`${lab.folder}/`) && line.includes(text) ? [Number(pid)] : [];
    } catch {
      return [];
    }
  });
}

async function kill(text: string) {
  process.kill(pidsOf(text)[0], 'SIGKILL');
  await expect.poll(() => pidsOf(text), { timeout: 30_000 }).toEqual([]);
}

withRealQemu(() => {
  beforeAll(() => {
    lab = openLab({ manifest, isolateNetwork: true });
  });
  beforeEach(() => lab.check('up'));
  afterAll(() => lab.close());

  test.each(['switch.cjs', 'relay.cjs', 'gateway.mon'])(
    'a node is unhealthy without the process of %s',
    async (text) => {
      expect((await check()).exit).toBe(0);
      await kill(text);
      expect(await check()).toMatchObject({ exit: 10, json: { nodes: [{ healthy: false }] } });
    },
  );

  test('the gateway ends with a killed switch, also after it was replaced', async () => {
    await kill('gateway.mon');
    await lab.check('up');
    expect(pidsOf('gateway.mon')).toHaveLength(1);
    await kill('switch.cjs');
    await expect.poll(() => pidsOf('gateway.mon'), { timeout: 30_000 }).toEqual([]);
  });

  test('a full disk is only a warning', async () => {
    expect((await check()).json.nodes[0].warnings).toEqual([]);
    await lab.guest('box', '! cat /dev/zero >/data/fill', { sudo: true });
    const warningDetails = [{ reason: 'file_system_full', message: expect.stringContaining(' on /data.') }];
    expect(await check()).toMatchObject({ exit: 0, json: { nodes: [{ warningDetails }] } });
  });
});
