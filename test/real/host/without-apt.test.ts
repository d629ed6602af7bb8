import { cpSync, mkdirSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, onTestFinished, test } from 'vitest';
import { withRealQemu } from '../../lab/with-real-qemu.ts';
import { startMirror } from '../../fakes/image-mirror.ts';
import { checkout } from '../../lab/checkout.ts';
import { lacksRoot } from '../../lab/lacks-root.ts';
import { openLab } from '../../lab/open-lab.ts';
import { spawnCommand } from '../../lab/run-command.ts';
import { oneNode } from '../../lab/two-nodes.ts';

const hideApt = 'mount --bind /dev/null /usr/bin/apt-get && exec "$@"';
const under = ['unshare', '--mount', 'sh', '-c', hideApt, 'sh'] as const;

function open() {
  const lab = openLab({ manifest: oneNode });
  onTestFinished(() => lab.close());
  return { lab, emptyCache: { PADDOCK_CACHE: join(lab.folder, 'empty') } };
}

/** Copies the built checkout, so that the demo has its own lab and neither installs nor compiles anything. */
function copyCheckout(to: string) {
  for (const part of ['scripts', 'dist', 'qemu', 'examples', 'package.json', 'package-lock.json']) {
    cpSync(join(checkout, part), join(to, part), { recursive: true });
  }
  mkdirSync(join(to, 'node_modules'));
  writeFileSync(join(to, 'node_modules', '.package-lock.json'), '');
  writeFileSync(join(to, 'scripts', 'build.mjs'), '');
}

withRealQemu(() => {
  if (lacksRoot('hide apt')) return;

  test('up suggests a downloaded image if mini is not cached', async () => {
    const { lab, emptyCache } = open();
    const up = await lab.run(['up', '--json'], { under, env: emptyCache });
    expect(JSON.parse(up.stdout)).toMatchObject({ reason: 'recipe_needs', message: expect.stringContaining('u24') });
  });

  test('the demo runs on a downloaded image', { timeout: 600_000 }, async () => {
    const { lab, emptyCache } = open();
    const mirror = await startMirror();
    onTestFinished(() => mirror.close());
    const { image } = JSON.parse((await lab.run(['image', 'info', 'local-mini', '--json'])).stdout);
    const path = await mirror.publish('u24', { file: image.file });
    copyCheckout(lab.folder);
    const demo = async (...args: string[]) => {
      const env = { ...lab.env, ...emptyCache, PADDOCK_MIRROR: mirror.url };
      const options = { cwd: lab.folder, env, timeoutMs: 400_000 };
      const result = await spawnCommand([...under, process.execPath, 'scripts/demo.mjs', ...args], options).finished;
      expect(result.exit, result.stdout + result.stderr).toBe(0);
      return result.stdout;
    };

    expect(await demo()).toContain('Both nodes are up');
    expect(await demo()).toContain('Nothing changed');
    expect(mirror.requests.filter((request) => request.path === path)).toHaveLength(1);
    await demo('--down');
    expect(lab.vms()).toEqual([]);
  });
});
