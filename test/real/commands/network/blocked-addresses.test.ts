/** @module-tag root */
// A guest that knows nothing of a server address, and requests it all the time, never reaches the real server.
import { writeFileSync } from 'node:fs';
import { afterAll, beforeAll, expect, test, vi } from 'vitest';
import { prepareMiniImage } from '../../../lab/images/mini-image.ts';
import { openLab } from '../../../lab/open-lab.ts';
import { dial, openProduction, outside, servers } from '../../../lab/network/server-addresses.ts';
import { withRealQemu } from '../../../lab/with-real-qemu.ts';

const manifest = (addresses) => `all:
  vars: { vm_image: local-mini, vm_cpu: 1, vm_mem: 256MiB, vm_disk: 1GiB, vm_disks: [] }
  hosts:
    10.10.10.10: { nodename: db, vm_server_addresses: ${JSON.stringify(addresses)} }
    10.10.10.11: { nodename: web }
`;

/** The gateway carries no IPv6. */
const unblocked = [servers.db[0]];

/** Runs from every boot on. The requests to the outside address show that it runs. */
const startLoop = `sudo tee /etc/loop >/dev/null <<'END'
while sleep 0.2; do ${dial([...servers.db, outside], 8080).replace('timeout 5', 'timeout 1')}; done >/dev/null 2>&1
END
echo '::respawn:/bin/sh /etc/loop' | sudo tee -a /etc/inittab && sudo kill -HUP 1 && sync`;

let lab;
let production;

async function apply(addresses, command = 'up') {
  writeFileSync(lab.manifest, manifest(addresses));
  await lab.check(command);
}

/** Returns the addresses that were reached since `forget`, once the loop has made several more rounds. */
async function reached() {
  const rounds = () => production.connections().filter((address) => address === outside).length;
  const before = rounds();
  await vi.waitUntil(() => rounds() > before + 4, { timeout: 120_000 });
  return [...new Set(production.connections())].sort();
}

async function expectReached(addresses) {
  await reached();
  production.forget();
  expect(await reached()).toEqual([...addresses, outside].sort());
}

async function expectNoLeak(command) {
  production.forget();
  await lab.check(command);
  expect(await reached()).toEqual([outside]);
}

withRealQemu(() => {
  beforeAll(async () => {
    const options = { manifest: manifest([]), cache: prepareMiniImage(), isolateNetwork: true };
    lab = openLab(options).with({ timeoutMs: 400_000 });
    production = await openProduction(lab.enterNetwork);
    await lab.check('up');
    await lab.guest('web', startLoop);
    await expectReached(unblocked);
    await lab.check('snapshot save open');
  });
  afterAll(async () => {
    production.stop();
    await lab.close();
  });

  test('the gateway blocks an address before any guest has it', async () => {
    await apply(servers.db, 'up --no-wait');
    await expectReached([]);
    await apply(servers.db);
    await expectReached([]);
  });

  test.each(['--no-wait', '--disk-only --no-wait'])('after snapshot restore %s', async (options) => {
    await apply(servers.db);
    await expectNoLeak(`snapshot restore open --yes ${options}`);
  });

  test('in a peer that missed the edit while it was suspended', async () => {
    await apply([]);
    await lab.check('restart web');
    await expectReached(unblocked);
    await lab.check('suspend web');
    await apply(servers.db, 'up db');
    await expectNoLeak('resume web');
  });
});
