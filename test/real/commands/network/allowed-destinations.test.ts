/** @module-tag root */
// The servers' own logs show what a node with a list reaches.
import { readdirSync, rmSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { afterAll, beforeAll, expect, test } from 'vitest';
import { downloadList, fetchFile, openInternet } from '../../../lab/network/internet.ts';
import { openLab } from '../../../lab/open-lab.ts';
import { withOutsideResolver } from '../../../lab/network/outside.ts';
import { withRealQemu } from '../../../lab/with-real-qemu.ts';

const manifest = ({ internet = downloadList, peer = '' }) => `all:
  vars: { vm_image: local-mini, vm_cpu: 1, vm_mem: 256MiB, vm_disk: 1GiB, vm_disks: [] }
  hosts:
    10.10.10.10: { nodename: box, vm_internet: ${internet} }
    ${peer}
`;

let lab;
let internet;
const edit = (options) => writeFileSync(lab.manifest, manifest(options));
const reaches = async (host) => (await lab.runGuest('box', fetchFile(host))).exit === 0;

withRealQemu(() => {
  beforeAll(async () => {
    const plain = openLab({ manifest: manifest({ internet: true }), isolateNetwork: true });
    lab = plain.with({ under: withOutsideResolver(plain.folder), timeoutMs: 400_000 });
    internet = await openInternet(lab.enterNetwork, lab.folder);
  });
  afterAll(async () => {
    internet.stop();
    await lab.close();
  });

  test('reload applies a list, while an open peer reaches every outside server', async () => {
    await lab.check('up');
    await lab.check('snapshot save open');
    edit({ peer: '10.10.10.11: { nodename: peer }' });
    await lab.check('reload box');
    await lab.check('up');
    await internet.expectOpen(lab, '10.10.10.11');
    await internet.expectFiltered(lab);
    expect(await lab.guest('box', 'ssh peer hostname')).toBe('peer\n');
  });

  test('DNS has the names of the nodes, and follows an edit', async () => {
    const peer = (address) =>
      `10.10.10.11: { nodename: peer, vm_alias: [db.example.com], vm_server_addresses: ${address} }`;
    for (const address of ['192.0.2.7', '192.0.2.8']) {
      edit({ peer: peer(address) });
      expect((await lab.json('up')).nodes[0].repairs).not.toContain('reconnected to the network switch');
      expect(await lab.guest('box', 'busybox nslookup db.example.com')).toContain(`Address: ${address}`);
    }
    await lab.check('destroy peer --yes');
    edit({});
  });

  test('it holds after the restore of an open snapshot, and in a clone of that', async () => {
    await lab.check('snapshot restore open --yes');
    await internet.expectFiltered(lab);
    await lab.check('clone copy --snapshot open');
    await internet.expectFiltered(lab.named('copy'));
    await lab.named('copy').check('purge --yes');
  });

  test('a new switch keeps the log, and admits an address that the guest has cached', async () => {
    const log = await lab.json('logs --source network');
    process.kill((await lab.json('status')).network.switch.pid, 'SIGKILL');
    expect(await lab.json('logs --source network')).toEqual(log);
    await lab.check('up');
    expect(await reaches('198.51.100.1')).toBe(true);
    expect(await lab.json('logs --source network')).toEqual(log);
    await internet.expectFiltered(lab);
  });

  test('up removes an entry without a restart, and an adoption does not bring it back', async () => {
    const { pid } = (await lab.json('status')).nodes[0];
    edit({ internet: '[files.example.test]' });
    expect((await lab.json('up')).nodes[0]).toMatchObject({ action: 'updated', repairs: [] });
    expect(await Promise.all(['files.example.test', 'eu.cdn.test', '198.51.100.2'].map(reaches))).toEqual([
      true,
      false,
      false,
    ]);
    const state = join(lab.home, 'state');
    for (const name of readdirSync(state)) rmSync(join(state, name), { recursive: true });
    await lab.check('recover --adopt --yes');
    expect((await lab.json('status')).nodes[0]).toMatchObject({ pid, destinations: ['files.example.test'] });
  });
});
