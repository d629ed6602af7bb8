/** @module-tag root */
import { readFileSync } from 'node:fs';
import { afterAll, beforeAll, expect, test } from 'vitest';
import { manifestWith9p, readBootId } from '../../lab/shares/9p-scenario.ts';
import { changedMiniImage, fullKernel } from '../../lab/images/build-changed-mini.ts';
import { remoteCli } from '../../lab/remote/remote-cli.ts';
import { openRemoteHosts } from '../../lab/remote/remote-hosts.ts';

const share = { host: '~/src', guest: '/src', readonly: false, transport: '9p', inputs: [] };
const vars = { vm_image: 'local-whole', vm_mem: '256MiB', vm_disk: '1GiB', vm_shares: [share] };

let hosts;
let firstBoot;
const { check, json, guest } = remoteCli(() => hosts);

beforeAll(async () => {
  hosts = await openRemoteHosts();
  hosts.onServer('mkdir src');
  hosts.write('paddock.yml', manifestWith9p(vars));
  hosts.write('whole.qcow2', readFileSync(changedMiniImage(fullKernel)));
  await check('image import whole.qcow2 --name whole --boot both --remote server');
  const { cache } = await json('up --remote server --cache', { timeoutMs: 400_000 });
  expect(cache).toMatchObject({ result: 'miss', notSaved: null });
  firstBoot = await guest('meta', readBootId);
});
afterAll(() => hosts.close());

/** Without a new boot, the guest reads an edit on the server, and writes a file that belongs to the server's user. */
async function expectContinued(label, options = {}) {
  // A login would mount the share, so this must come first.
  expect((await json('status', options)).nodes[0].warnings, label).toEqual([]);
  hosts.onServer(`echo ${label} >src/from-host; rm -f src/from-guest`);
  expect(await guest('meta', `cp /src/from-host /src/from-guest && ${readBootId}`, options), label).toBe(firstBoot);
  expect(hosts.onServer('cat src/from-guest; stat -c %U src/from-guest')).toBe(`${label}\nserver\n`);
}

test("a server's share works after a snapshot, a restore and a resume", async () => {
  for (const line of ['snapshot save base', 'snapshot restore base --yes', 'suspend', 'resume']) {
    await check(line);
    if (line !== 'suspend') await expectContinued(line);
  }
});

test("a server's share works in a clone and in its source", async () => {
  await check('clone copy --writable-shares');
  await expectContinued('source');
  const inClone = { env: { PADDOCK_LAB: 'copy' } };
  await expectContinued('clone', inClone);
  await check('purge --yes', inClone);
});

test("a server's share works after a rebuild from the cache", async () => {
  hosts.write('paddock.yml', manifestWith9p(vars, 'two'));
  expect((await json('recreate --cache --yes')).cache).toMatchObject({ result: 'prefix' });
  await expectContinued('rebuild');
  expect(await guest('meta', 'cat built')).toBe('two\n');
});
