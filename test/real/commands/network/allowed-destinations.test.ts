/** @module-tag root */
// The servers' own logs show what a node with a list reaches, after each way of starting its VM.
import { mkdtempSync, readdirSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterAll, beforeAll, expect, test } from 'vitest';
import { downloadList, fetchFile, openInternet } from '../../../lab/network/internet.ts';
import { copyMiniImages, prepareMiniImage } from '../../../lab/images/mini-image.ts';
import { openLab } from '../../../lab/open-lab.ts';
import { withOutsideResolver } from '../../../lab/network/outside.ts';
import { withRealQemu } from '../../../lab/with-real-qemu.ts';

const manifest = ({ internet = downloadList, steps = [], peer = '' }) => `all:
  vars: { vm_image: local-mini, vm_cpu: 1, vm_mem: 256MiB, vm_disk: 1GiB, vm_disks: [], vm_provision: ${JSON.stringify(steps)} }
  hosts:
    10.10.10.10: { nodename: box, vm_internet: ${internet} }
    ${peer}
`;

let lab;
let cache;
let internet;
const edit = (options) => writeFileSync(lab.manifest, manifest(options));
const reaches = async (host) => (await lab.runGuest('box', fetchFile(host))).exit === 0;

withRealQemu(() => {
  beforeAll(async () => {
    cache = mkdtempSync(join(tmpdir(), 'paddock-listed-'));
    copyMiniImages(prepareMiniImage(), cache);
    const plain = openLab({ manifest: manifest({ internet: true }), cache, isolateNetwork: true });
    lab = plain.with({ under: withOutsideResolver(plain.folder), timeoutMs: 400_000 });
    internet = await openInternet(lab.enterNetwork, lab.folder);
  });
  afterAll(async () => {
    internet.stop();
    await lab.close(() => rmSync(cache, { recursive: true, force: true }));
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

  test.each(['snapshot restore open --disk-only --yes', 'snapshot restore open --yes'])(
    'it holds after %s',
    async (command) => {
      await lab.check(command);
      await internet.expectFiltered(lab);
    },
  );

  test.each(['clone copy', 'clone copy --snapshot open'])('it holds after %s', async (command) => {
    await lab.check(command);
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

  test('a failed step names its refusal, and the added entry keeps the checkpoint of a playbook', async () => {
    writeFileSync(join(lab.folder, 'slow.yml'), '- { hosts: all, gather_facts: false, tasks: [raw: echo ran >>mark] }');
    const first = { name: 'first', playbook: 'slow.yml', inputs: [] };
    const steps = [
      first,
      { name: 'wait', run: `sleep 15; ${fetchFile('optional.test')} || true` },
      { name: 'fetch', run: fetchFile('eu.cdn.test') },
    ];
    edit({ internet: '[files.example.test]', steps });
    const failed = await lab.run('recreate --cache --yes');
    expect(failed.stdout + failed.stderr).toContain('vm_internet refused eu.cdn.test');
    edit({ steps });
    const rebuilt = await lab.json('recreate --cache --yes');
    expect(rebuilt.provisioning.steps.map(({ nodes }) => nodes[0].ran)).toEqual([false, false, true]);
    await internet.expectFiltered(lab);
    edit({ internet: downloadList.replace('[', '[optional.test, '), steps });
    expect((await lab.json('plan --cache')).rebuild.steps[1]).toMatchObject({ name: 'wait', cached: false });
    edit({ internet: '[eu.cdn.test]', steps });
    expect((await lab.json('plan --cache')).rebuild).toMatchObject({ result: 'miss', reason: 'nodes_changed' });
    edit({ steps });
  });

  test('an archive keeps the list, and --no-internet removes it', async () => {
    await lab.check('export lab.tar.gz');
    await lab.check('stop');
    const imported = lab.named('imported');
    await imported.check('import lab.tar.gz');
    await internet.expectFiltered(imported);
    await imported.check('purge --yes');
    await imported.check('import lab.tar.gz --no-internet');
    expect((await imported.runGuest('box', fetchFile('198.51.100.1'))).stderr).toContain('No route to host');
  });
});
