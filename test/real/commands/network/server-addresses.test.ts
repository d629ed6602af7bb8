/** @module-tag root */
// Server addresses hold after each way of starting a VM, and their traffic never reaches the real servers.
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterAll, beforeAll, expect, test } from 'vitest';
import { copyMiniImages, prepareMiniImage } from '../../../lab/images/mini-image.ts';
import { openLab } from '../../../lab/open-lab.ts';
import {
  addressedManifest,
  dial,
  expectConnected,
  movedDb,
  openProduction,
  servers,
} from '../../../lab/network/server-addresses.ts';
import { withRealQemu } from '../../../lab/with-real-qemu.ts';

let lab;
let cache;
let production;

async function expectWorking(subject, db = servers.db) {
  await expectConnected(subject, db);
  await production.expectUnseen(subject, 'db', servers.web);
}

async function expectCutOff(db) {
  expect(await lab.guest('web', dial(db, 22))).toBe('');
  await production.expectUnseen(lab, 'web', db);
}

withRealQemu(() => {
  beforeAll(async () => {
    cache = mkdtempSync(join(tmpdir(), 'paddock-addresses-'));
    copyMiniImages(prepareMiniImage(), cache);
    lab = openLab({ manifest: addressedManifest(), cache, isolateNetwork: true }).with({ timeoutMs: 400_000 });
    production = await openProduction(lab.enterNetwork);
  });
  afterAll(async () => {
    production.stop();
    await lab.close(() => rmSync(cache, { recursive: true, force: true }));
  });

  test('the addresses of a peer lead nowhere until it is created', async () => {
    await lab.check('up web');
    await expectCutOff(servers.db);
    await lab.check('up db');
    await expectWorking(lab);
  });

  test.each(['hosts', 'ssh-config', 'inventory'])('%s has no server address', async (command) => {
    const output = await lab.output(command);
    expect(output).toContain('10.10.10.11');
    for (const address of Object.values(servers).flat()) expect(output).not.toContain(address);
  });

  test('a partition cuts them', async () => {
    await lab.check('network partition db');
    await expectCutOff(servers.db);
    await lab.check('network heal');
    await expectWorking(lab);
  });

  test('an edit reaches a peer without a restart, and outlasts a restore', async () => {
    await lab.check('snapshot save first');
    const pids = () => lab.vms().map(({ pid }) => pid);
    const before = pids();
    writeFileSync(lab.manifest, addressedManifest(movedDb));
    await lab.check('up db');
    expect(pids()).toEqual(before);
    await expectWorking(lab, movedDb);
    for (const node of ['web', 'db']) {
      const settings = await lab.guest(node, 'ip address; ip route; ip -6 route; cat /etc/hosts');
      for (const address of servers.db) expect(settings).not.toContain(address);
    }
    await lab.check('snapshot restore first --yes');
    await expectWorking(lab, movedDb);
    await lab.check('snapshot save moved');
  });

  test('the addresses of a stopped node lead nowhere', async () => {
    await lab.check('stop db');
    await expectCutOff(movedDb);
    await lab.check('stop');
  });

  test('they hold in a clone', async () => {
    await lab.check('clone copy --snapshot moved');
    await expectWorking(lab.named('copy'), movedDb);
    await lab.named('copy').check('purge --yes');
  });

  test('they hold after an import, and for an added peer without server addresses', async () => {
    await lab.check('export lab.tar.gz');
    const imported = lab.named('imported');
    await imported.check('import lab.tar.gz');
    await expectWorking(imported, movedDb);
    await imported.check('destroy db --yes');
    writeFileSync(lab.manifest, `${addressedManifest(movedDb)}    10.10.10.12: { nodename: plain }\n`);
    await imported.check('up plain -f paddock.yml');
    expect(await imported.guest('web', "ssh -n plain 'echo ${SSH_CLIENT%% *}'")).toBe(`${servers.web[0]}\n`);
    const reached = await imported.guest('plain', dial(servers.web, 22));
    expect(reached.trim().split('\n').sort()).toEqual(servers.web.toSorted());
    await production.expectUnseen(imported, 'plain', [...servers.web, ...movedDb]);
    await imported.check('purge --yes');
  });

  test('they hold in a lab from the cache, and are part of its key', async () => {
    writeFileSync(lab.manifest, addressedManifest());
    await lab.check('purge --yes');
    await lab.check('up --cache');
    await lab.check('purge --yes');
    expect((await lab.check('up --cache')).stderr).toContain('cache hit');
    await expectWorking(lab);
    await lab.check('purge --yes');
    writeFileSync(lab.manifest, addressedManifest(movedDb));
    expect(await lab.output('plan --cache')).toContain('vm_server_addresses of db');
  });
});
