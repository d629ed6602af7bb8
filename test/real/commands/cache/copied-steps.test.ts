// The logins and the host name that a step has set up, in copies of its lab.
import { cpSync, mkdtempSync, rmSync } from 'node:fs';
import { join } from 'node:path';
import { afterAll, beforeAll, expect, test } from 'vitest';
import { acceptsKeyOf } from '../../../lab/lifecycle/clones.ts';
import { rootShell } from '../../../lab/commands.ts';
import { copyMiniImages, prepareMiniImage } from '../../../lab/images/mini-image.ts';
import { type Lab, openLab } from '../../../lab/open-lab.ts';
import { skippingClock, slowWork } from '../../../lab/provision/slow-step.ts';

// The step sleeps, because a checkpoint follows it only if it takes longer than a save.
const accounts = `
echo app:x:1500:1500::/home/app:/bin/sh >>/etc/passwd; echo app:x:1500: >>/etc/group; echo 'app:*:19000::::::' >>/etc/shadow
mkdir -p /home/app/.ssh; cd /home/dba/.ssh
sed 's/^/no-agent-forwarding /' authorized_keys >/home/app/.ssh/authorized_keys
[ ! -e paddock_control ] || { cp paddock_control /home/app/.ssh/id_ed25519; cp paddock_known_hosts /home/app/.ssh/known_hosts; }
chown -R app:app /home/app
name=$(hostname).corp; hostname $name; echo $name >/etc/hostname
${slowWork}`;
const logins =
  'sudo -u dba -i ssh -n -o BatchMode=yes app@b hostname; sudo -u app -i ssh -n -o BatchMode=yes b hostname';

function manifest(lastSteps: readonly object[]): string {
  const steps = [{ name: 'accounts', sudo: true, run: accounts }, ...lastSteps];
  const sizes = { vm_image: 'local-mini', vm_cpu: 1, vm_mem: 256, vm_disk: 1, vm_disks: [] };
  const hosts = { '10.10.10.10': { nodename: 'a' }, '10.10.10.11': { nodename: 'b' } };
  return JSON.stringify({ all: { vars: { ...sizes, vm_provision: steps }, hosts } });
}

const use = { name: 'use', hosts: 'a', sudo: true, run: `set -e; ${logins}` };

let cache = '';
let source: Lab;
/** Has the login key of the first lab, also after its purge. */
let first: Lab;

beforeAll(async () => {
  cache = mkdtempSync('/tmp/paddock-cache-');
  copyMiniImages(prepareMiniImage(), cache);
  const lab = openLab({ manifest: manifest([use]), cache, isolateNetwork: true });
  source = lab.with({ ...rootShell, timeoutMs: 600_000 });
  const { checkpoints, saved } = (await source.json('up --cache', { env: skippingClock })).cache;
  expect([checkpoints.at(-1).steps, saved]).toEqual([1, expect.any(String)]);
  first = { ...source, home: join(source.folder, 'first') };
  cpSync(join(source.home, 'keys'), join(first.home, 'keys'), { recursive: true });
});
afterAll(() => source.close(() => rmSync(cache, { recursive: true })));

async function expectKept(lab: Lab, { nodes }) {
  for (const { warnings, repairs } of nodes)
    expect([warnings, repairs.filter((text) => !text.startsWith('time:'))]).toEqual([[], []]);
  expect(await lab.guest('a', `hostname; ${logins}`)).toBe('a.corp\nb.corp\nb.corp');
  expect([await acceptsKeyOf(lab, lab, 'app'), await acceptsKeyOf(lab, first, 'app')]).toEqual([true, false]);
  // Each account has exactly the keys of the login user, so none accepts an earlier control key.
  const files = 'cat /home/dba/.ssh/authorized_keys; echo; sort /home/app/.ssh/authorized_keys';
  const [own, other] = (await lab.guest('b', files)).split('\n\n').map((text) => text.split('\n'));
  expect([own.length, other]).toEqual([2, own.map((line) => `no-agent-forwarding ${line}`).sort()]);
}

test('they survive a clone and its restart', async () => {
  const copy = source.named('copy');
  await expectKept(copy, await source.json('clone copy'));
  await expectKept(copy, await copy.json('restart'));
  await copy.check('purge --yes');
});

test('they survive a cache hit', async () => {
  await source.check('purge --yes');
  const report = await source.json('up --cache');
  expect(report.cache.result).toBe('hit');
  await expectKept(source, report);
});
