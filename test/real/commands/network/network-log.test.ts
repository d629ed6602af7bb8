/** @module-tag root */
// The network log explains the failures that a real guest's resolver and routes cause.
import { afterAll, beforeAll, expect, test } from 'vitest';
import { fetchFile, openInternet } from '../../../lab/network/internet.ts';
import { openLab } from '../../../lab/open-lab.ts';
import { withOutsideResolver } from '../../../lab/network/outside.ts';
import { withRealQemu } from '../../../lab/with-real-qemu.ts';

const steps = [{ name: 'fetch', run: fetchFile('files.office.test') }];
const manifest = `all:
  vars: { vm_image: local-mini, vm_cpu: 1, vm_mem: 256MiB, vm_disk: 1GiB, vm_disks: [], vm_provision: ${JSON.stringify(steps)} }
  hosts:
    192.168.77.11:
      nodename: box
      vm_internet: ['*.office.test', files.example.test]
`;

let lab;
let internet;

withRealQemu(() => {
  beforeAll(async () => {
    const plain = openLab({ manifest, isolateNetwork: true });
    lab = plain.with({ under: withOutsideResolver(plain.folder), timeoutMs: 400_000 });
    internet = await openInternet(lab.enterNetwork, lab.folder);
  });
  afterAll(async () => {
    internet.stop();
    await lab.close();
  });

  test("a step that fails on a listed name in the lab's subnet gets advice that works", async () => {
    const { stdout, stderr } = await lab.run('up');
    expect(stdout + stderr).toContain('192.168.77.50');
    const { refused } = await lab.json('logs --source network');
    expect(refused).toMatchObject([{ destination: '192.168.77.50', inSubnet: true }]);
    // The guest's ARP requests outlast the failed step by two seconds, and would count as refusals of the next run.
    await expect.poll(() => lab.guest('box', 'ip neigh')).not.toMatch(/192\.168\.77\.50 .*INCOMPLETE/u);
    await lab.guest('box', /sudo ip route \w+ \S+ via [\d.]+\d/u.exec(stdout + stderr)[0]);
    expect((await lab.json('up')).provisioning.refused).toBeUndefined();
    expect(internet.lines).toContain('download /file');
  });

  test("the log omits the attempts with the guest's search domain, and no other name", async () => {
    const name = 'files.example.test.cdn.test';
    const lookups = async () =>
      (await lab.json('logs --source network')).refused.flatMap((each) =>
        each.protocol === 'dns' ? each.destination : [],
      );
    await lab.guest('box', `echo search corp.test | sudo tee -a /etc/resolv.conf; ! ${fetchFile(name)}`);
    expect(await lookups()).toEqual([name]);
    await lab.check('stop');
    expect(await lookups()).toEqual([name, `${name}.corp.test`]);
  });
});
