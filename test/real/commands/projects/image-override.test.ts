import { expect, onTestFinished, test } from 'vitest';
import { paddock } from '../../../contract/library/built-library.ts';
import { privateCache } from '../../../lab/images/committed-image.ts';
import { prepareMiniImage } from '../../../lab/images/mini-image.ts';
import { openLab } from '../../../lab/open-lab.ts';
import { oneNode } from '../../../lab/two-nodes.ts';
import { until } from '../../../lab/until.ts';

test('two images of one manifest run side by side in two labs', { timeout: 900_000 }, async () => {
  const cache = privateCache(prepareMiniImage(), 'local-mini');
  const first = openLab({ manifest: oneNode, cache }).with({ timeoutMs: 300_000 });
  onTestFinished(() => first.close());
  await first.check('up');
  await first.guest('meta', 'echo derived | sudo tee /etc/system');
  await first.check('image commit meta derived');
  await first.guest('meta', 'sudo rm /etc/system');

  const second = first.named('second');
  const killed = second.start(['up', '--image', 'local-derived']);
  await until('the second VM', () => first.vms().length === 2);
  killed.child.kill('SIGKILL');
  await killed.finished;
  expect(await second.output('recover')).toContain(' up --image local-derived');
  expect((await second.runJson('up')).json.next[0]).toContain(' up --image local-derived');
  await second.check('up --image local-derived');
  expect(first.vms()).toHaveLength(2);
  const system = 'cat /etc/system 2>/dev/null || echo mini';
  expect(await first.guest('meta', system)).toContain('mini');
  expect(await second.guest('meta', system)).toContain('derived');
  const next = [expect.stringMatching(/ up --image local-derived$/u), expect.stringMatching(/ recreate meta$/u)];
  expect((await second.runJson('up')).json).toMatchObject({ reason: 'recreate_required', next });

  const env = { ...first.env, PADDOCK_IMAGE: 'local-mini' };
  const library = await paddock.openLab({ cwd: first.folder, env, home: second.home, image: 'local-derived' });
  onTestFinished(() => library.dispose());
  expect(await library.up()).toMatchObject({ operationId: null });
  expect(await library.plan()).toMatchObject({ envelope: { image: 'local-derived' }, nodes: [{ action: 'none' }] });
});
