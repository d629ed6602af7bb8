import { execFileSync } from 'node:child_process';
import { mkdirSync, rmSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { afterAll, beforeAll, expect, test } from 'vitest';
import { withRealQemu } from '../../../lab/with-real-qemu.ts';
import { openLab } from '../../../lab/open-lab.ts';

const paths = ['/pg_data', '/My Data', "/My Data/it's $x|*#\\n数据"];

withRealQemu(() => {
  let lab;
  const vars = { nodename: 'meta', vm_image: 'local-mini', vm_cpu: '1', vm_mem: '0.25g', vm_disk: '1 G' };
  const disks = (size) => paths.map((path) => ({ path: `${path}/`, size, fs: 'Ext4' }));

  function edit(changes) {
    writeFileSync(lab.manifest, JSON.stringify({ all: { hosts: { '10.10.10.10': Object.assign(vars, changes) } } }));
  }

  const guest = (...words) => lab.output(['exec', 'meta', '--', 'sudo', ...words]);

  function onLabNetwork(script) {
    const [program, ...words] = [...lab.enterNetwork, process.execPath, '-e', script];
    return execFileSync(program, words, { encoding: 'utf8', timeout: 60_000 });
  }

  /** The mini image has no UDP server, but its kernel counts the datagrams that arrive at a closed port. */
  async function deliveredDatagrams(...ports) {
    const count = async () => Number(/^Udp: \d+ (\d+)/m.exec(await guest('cat', '/proc/net/snmp'))[1]);
    const before = await count();
    for (const port of ports)
      onLabNetwork(`dgram.createSocket('udp4').send('x', ${port}, '127.0.0.1', () => process.exit())`);
    return (await count()) - before;
  }

  beforeAll(() => {
    lab = openLab({ manifest: '', isolateNetwork: true });
    mkdirSync(join(lab.folder, 'my code'));
    writeFileSync(join(lab.folder, 'my code', 'file'), 'shared');
    edit({
      vm_disks: disks('32m'),
      vm_shares: { host: './my code/', guest: '/My Data/my code/' },
      vm_ports: ['7020-7022:20-22/tcp', '7021-7022:53-54/udp', '10000-12042:10000-12042'],
      vm_hosts: { address: '10.10.10.2', names: 'vip.lab' },
    });
  });

  afterAll(() => lab.close());

  test('port ranges and UDP forwards reach the guest', async () => {
    await lab.check('up');
    const banner =
      "net.connect(7022, '127.0.0.1').on('data', (data) => process.stdout.write(data, () => process.exit()))";
    expect(onLabNetwork(banner)).toMatch(/^SSH-2/);
    expect(await deliveredDatagrams(7021, 7022)).toBe(2);
  });

  test('up changes UDP forwards without a restart', async () => {
    const { pid } = (await lab.json('status')).nodes[0];
    edit({ vm_ports: ['7022:54/udp', '7030:55/udp'] });
    await lab.check('up');
    expect(await deliveredDatagrams(7022, 7030)).toBe(2);
    expect(await deliveredDatagrams(7021)).toBe(0);
    expect((await lab.json('status')).nodes).toMatchObject([
      { pid, ports: ['127.0.0.1:7022:54/udp', '127.0.0.1:7030:55/udp'] },
    ]);
  });

  test('disks at unusual paths grow and are mounted again after a restart', async () => {
    for (const path of paths) await guest('touch', `${path}/marker`);
    edit({ vm_disks: disks('64m') });
    await lab.check('resize meta');
    await lab.check('restart');
    for (const path of paths) {
      const [blocks, blockBytes] = (await guest('stat', '-fc', '%b %S', `${path}/marker`)).split(' ');
      expect(blocks * blockBytes).toBeGreaterThan(32 * 2 ** 20);
      expect(blocks * blockBytes).toBeLessThan(64 * 2 ** 20);
    }
    expect(await guest('cat', '/My Data/my code/file')).toBe('shared');
    expect(await guest('cat', '/run/mount.log')).toBe('');
    expect((await lab.json('status')).nodes[0].warnings).toEqual([]);
  });

  test('hosts prints vm_hosts from the manifest, or from the saved inputs without it', async () => {
    edit({ vm_hosts: { address: '10.10.10.3', names: ['b.lab', 'a.lab'] } });
    expect(await lab.output('hosts')).toBe('10.10.10.10 meta\n10.10.10.3 b.lab a.lab\n');
    rmSync(lab.manifest);
    expect(await lab.output('hosts')).toBe('10.10.10.10 meta\n10.10.10.2 vip.lab\n');
  });
});
