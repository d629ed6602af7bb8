/** @module-tag root */
// Server addresses lead to their nodes, and their traffic never reaches the real servers.
import { writeFileSync } from 'node:fs';
import { afterAll, beforeAll, expect, test } from 'vitest';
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
let production;

async function expectWorking(db = servers.db) {
  await expectConnected(lab, db);
  await production.expectUnseen(lab, 'db', servers.web);
}

async function expectCutOff(db) {
  expect(await lab.guest('web', dial(db, 22))).toBe('');
  await production.expectUnseen(lab, 'web', db);
}

withRealQemu(() => {
  beforeAll(async () => {
    lab = openLab({ manifest: addressedManifest(), isolateNetwork: true }).with({ timeoutMs: 400_000 });
    production = await openProduction(lab.enterNetwork);
  });
  afterAll(async () => {
    production.stop();
    await lab.close();
  });

  test('the addresses of a peer lead nowhere until it is created', async () => {
    await lab.check('up web');
    await expectCutOff(servers.db);
    await lab.check('up db');
    await expectWorking();
  });

  test.each(['hosts', 'ssh-config', 'inventory'])('%s has no server address', async (command) => {
    const output = await lab.output(command);
    expect(output).toContain('10.10.10.11');
    for (const address of Object.values(servers).flat()) expect(output).not.toContain(address);
  });

  test('an edit reaches a peer without a restart, and outlasts a restore', async () => {
    await lab.check('snapshot save first');
    const pids = () => lab.vms().map(({ pid }) => pid);
    const before = pids();
    writeFileSync(lab.manifest, addressedManifest(movedDb));
    await lab.check('up db');
    expect(pids()).toEqual(before);
    await expectWorking(movedDb);
    for (const node of ['web', 'db']) {
      const settings = await lab.guest(node, 'ip address; ip route; ip -6 route; cat /etc/hosts');
      for (const address of servers.db) expect(settings).not.toContain(address);
    }
    await lab.check('snapshot restore first --yes');
    await expectWorking(movedDb);
  });

  test('the addresses of a stopped node lead nowhere', async () => {
    await lab.check('stop db');
    await expectCutOff(movedDb);
  });
});
