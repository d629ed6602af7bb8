import { join } from 'node:path';
import { afterAll, beforeAll, expect, test } from 'vitest';
import { startServer, upWith } from '../../lab/network/company-network.ts';
import { type Lab, openLab } from '../../lab/open-lab.ts';
import { twoNodes } from '../../lab/two-nodes.ts';
import { withRealQemu } from '../../lab/with-real-qemu.ts';

const allSettings = {
  vm_proxy: 'http://localhost:3128',
  vm_dns: ['10.0.2.2'],
  vm_host_ports: [53],
  vm_mtu: 9000,
  vm_timezone: 'UTC',
};
/** Leaves out /etc/hosts, which the mini image edits at every boot. */
const listFiles = `sudo sh -c 'find /etc -type f ! -name hosts -exec md5sum {} + | sort; find /etc -type l -exec readlink {} \\; | sort'`;
const readMtus = 'cat /sys/class/net/mgmt0/mtu /sys/class/net/private0/mtu';
/** 8972 bytes of data fill a 9000-byte packet, which must not be fragmented. */
const jumboPing = 'ping -c 1 -W 30 -M do -s 8972 node-1';

withRealQemu(() => {
  let lab: Lab;
  let nameServer;
  let originalFiles: string;
  let originalPids: number[];
  const shell = (script: string) => lab.guest('meta', script, { timeoutMs: 30 * 60_000, errexit: true, trim: true });
  const pids = () => lab.vms().map(({ pid }) => pid);
  const up = (settings: object) => upWith(lab, { manifest: twoNodes, settings });
  const expectAllSettings = async () => {
    const url = 'http://10.0.2.2:3128';
    expect(await shell('echo $http_proxy; sudo sh -c "echo \\$HTTPS_PROXY"')).toBe(`${url}\n${url}`);
    expect(await shell(`env -i sh -lc 'echo $https_proxy'`)).toBe(url);
    const exempt = (await shell('echo $no_proxy')).split(',');
    expect(exempt).toEqual(expect.arrayContaining(['localhost', 'meta', 'node-1', '10.10.10.11']));
    expect(await shell('nslookup -type=a db.corp.test')).toMatch(/10\.0\.2\.2:53[\s\S]*192\.0\.2\.7/u);
    expect(await shell(readMtus)).toBe('1500\n9000');
    expect(await shell(jumboPing)).toContain('8980 bytes from');
  };

  beforeAll(async () => {
    lab = openLab({ manifest: twoNodes, isolateNetwork: true });
    nameServer = await startServer(lab, join(import.meta.dirname, '../../lab/network/name-server.program.ts'), [
      '127.0.0.1',
    ]);
    await up({});
    originalFiles = await shell(listFiles);
    originalPids = pids();
  });

  afterAll(async () => {
    nameServer.stop();
    await lab.close();
  });

  test('up applies the settings to running nodes', async () => {
    await up(allSettings);
    await expectAllSettings();
    expect(pids()).toEqual(originalPids);
  });

  test('a setting that the guest cannot take fails up and changes nothing', async () => {
    const settings = { vm_timezone: 'Asia/Tokyo', vm_host_ports: [53] };
    const { stdout, stderr } = await upWith(lab, { manifest: twoNodes, settings }, { exit: 1 });
    expect(stdout + stderr).toContain('step_failed');
    expect(stdout + stderr).toContain('vm_timezone Asia/Tokyo');
    await expectAllSettings();
  });

  test('up restores the guest when the settings are removed', async () => {
    await up({});
    expect(await shell(listFiles)).toBe(originalFiles);
    expect(await shell(readMtus)).toBe('1500\n1500');
    expect(await shell('env')).not.toMatch(/_proxy=/iu);
    expect(await shell('cat /etc/resolv.conf')).toContain('nameserver 10.0.2.3');
  });
});
