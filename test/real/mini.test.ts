// What only the recipe of the mini image decides. Every other real test relies on the rest of it.
import { execFileSync } from 'node:child_process';
import { createHash } from 'node:crypto';
import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, onTestFinished, test } from 'vitest';
import { temporaryDirectory } from '../fakes/temporary-directory.ts';
import { checkout } from '../lab/checkout.ts';
import { imageCache } from '../lab/images/mini-image.ts';
import { openLab } from '../lab/open-lab.ts';
import { oneNode } from '../lab/two-nodes.ts';

const directory = temporaryDirectory('paddock-mini-');

test('the build is reproducible', { timeout: 20 * 60_000 }, () => {
  const digests = ['first', 'second'].map((name) => {
    const image = join(directory, name);
    const words = [join(checkout, 'qemu/images/mini/build.sh'), image, join(imageCache, 'recipes', 'mini')];
    execFileSync('sh', words, { stdio: ['ignore', 'ignore', 'pipe'], timeout: 10 * 60_000 });
    return createHash('sha256').update(readFileSync(image)).digest('hex');
  });
  expect(digests[1]).toBe(digests[0]);
});

test('that build grows and discards its root, shuts down cleanly, and restores its host key', async () => {
  const manifest = oneNode.replace('local-mini', 'local-built').replace('1GiB', '2GiB');
  const lab = openLab({ manifest, cache: join(directory, 'cache') }).with({ trim: true });
  onTestFinished(() => lab.close());
  await lab.check(['image', 'import', join(directory, 'first'), '--name', 'built', '--boot', 'bios']);
  await lab.check('up');
  expect(Number(await lab.guest('meta', "df -k / | awk 'NR == 2 { print $2 }'"))).toBeGreaterThan(1.8 * 2 ** 20);
  expect((await lab.guest('meta', `awk '$2 == "/" { print $4 }' /proc/mounts`)).split(',')).toContain('discard');

  const key = '/etc/dropbear/host_key';
  await lab.guest('meta', `echo kept >kept; sudo rm ${key} && sudo dropbearkey -t ed25519 -f ${key}`);
  await lab.check('restart');
  expect(await lab.guest('meta', 'cat kept')).toBe('kept');
  expect(await lab.guest('meta', 'sudo dmesg')).not.toContain('recovery complete');
});
