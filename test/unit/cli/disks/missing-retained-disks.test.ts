import { expect, test } from 'vitest';
import { twoNodes } from '../../engine/lab.ts';
import { cliAfter } from '../model-cli.ts';
import { labWithRetainedDisk, addOlderRetainedDisk, runSuccessfully } from '../retained-disk.ts';
import { modelLabHome } from '../../../fakes/model-paths.ts';

const deletion = 'disk delete meta /data';

test.each([
  ['was removed', ({ host }, file) => void host.files.delete(file), [deletion]],
  ['was emptied', ({ host }, file) => void host.files.set(file, ''), [deletion]],
  [
    'was truncated',
    ({ host }, file) => void host.files.set(file, (host.files.get(file) ?? '').replace('{', '{"cutOff":true,')),
    ['disk export meta /data meta-data.qcow2 --retained', deletion],
  ],
])(
  'when the file of a retained disk %s, the suggestion from up gives the node an empty disk',
  async (_, damage, next) => {
    const { cli, file } = await labWithRetainedDisk();
    damage(cli, file);
    expect((await cli.run('plan meta')).answer).toMatchObject({ blocked: [{ reason: 'kept_disk_lost' }] });
    const refused = await cli.run('up meta');
    expect(refused).toMatchObject({ exit: 7, answer: { reason: 'kept_disk_lost' } });
    expect(refused.answer.next).toEqual(next.map((each) => `paddock ${each}`));
    for (const advice of refused.answer.next ?? [])
      await runSuccessfully(cli, advice.includes('delete') ? `${advice} --yes` : advice);
    await runSuccessfully(cli, 'up meta');
    const { phase, disks } = cli.state()?.nodes['meta'] ?? {};
    const disk = disks?.[0];
    expect([phase, disk?.state, disk?.outputs['reattached']]).toEqual(['committed', 'complete', undefined]);
    expect(`${modelLabHome}/${disk?.file ?? ''}`).not.toBe(file);
    expect((await cli.run('status meta')).answer.nodes).toMatchObject([{ observed: 'running', warnings: [] }]);
  },
);

test('explains that newer retained disks must be deleted before an older lost disk', async () => {
  const { cli } = await labWithRetainedDisk();
  const older = await addOlderRetainedDisk(cli);
  const state = cli.state();
  const retained = state.retained.map((disk) => (disk.file === older ? disk : { ...disk, fs: 'xfs' }));
  expect(await cli.store.commit(state, { ...state, version: state.version + 1, retained })).toMatchObject({
    ok: true,
  });
  cli.host.files.delete(`${modelLabHome}/${older}`);
  cli.manifests.set('paddock.yml', twoNodes.replace('size: 1GiB', 'size: 1GiB, fs: ext4'));
  expect(await cli.run('up meta')).toMatchObject({
    answer: {
      message: expect.stringContaining('delete the disks retained after it, then run paddock disk delete'),
      next: ['paddock disk list'],
    },
  });
});

/** Replaces the disk with an image of half or twice the size. */
function resized({ host }, file, factor) {
  const facts = JSON.parse(host.files.get(file) ?? '');
  host.files.set(file, JSON.stringify({ ...facts, virtualSizeBytes: facts.virtualSizeBytes * factor }));
}

test('a retained disk replaced by a smaller image is neither attached nor suggested for deletion', async () => {
  const { cli, file } = await labWithRetainedDisk();
  const before = cli.host.files.get(file) ?? '';
  resized(cli, file, 1 / 2);
  const refused = await cli.run('up meta');
  expect(refused).toMatchObject({ exit: 4, answer: { reason: 'retained_incompatible', next: [] } });
  expect(refused.answer.message).toContain(
    `was replaced by a different image: ${file} has 512MiB, and the disk had 1GiB; restore the original file to keep the data`,
  );
  cli.host.files.set(file, before);
  await runSuccessfully(cli, 'up meta');
});

test('a node refuses to start from a smaller disk image but accepts a larger image', async () => {
  const cli = await cliAfter(twoNodes, 'up');
  const file = [...cli.host.files.keys()].find((name) => name.includes('/disks/')) ?? '';
  resized(cli, file, 1 / 2);
  const launched = cli.host.vms.size;
  for (const line of ['restart meta', 'recreate meta --yes']) {
    const { answer } = await cli.run(line);
    expect(answer.message, line).toContain('has 512MiB, and the disk had 1GiB');
    expect(cli.host.vms.size).toBe(launched);
  }
  await runSuccessfully(cli, 'stop meta');
  expect(await cli.run('start meta')).toMatchObject({ exit: 7, answer: { reason: 'data_disk_broken' } });
  // Simulates a resize that was interrupted before it was committed.
  resized(cli, file, 4);
  await runSuccessfully(cli, 'start meta', 'restart meta');
});

test('a disk with no size in the rebuilt state is retained with its actual size', async () => {
  const cli = await cliAfter(twoNodes, 'up');
  const state = cli.state();
  const meta = state?.nodes['meta'];
  const unmeasured = meta.disks.map((disk) => ({ ...disk, outputs: {} }));
  const disks = meta.spec.disks.map((disk) => ({ ...disk, sizeBytes: 2 ** 31 }));
  const rebuilt = { ...meta, disks: unmeasured, spec: { ...meta.spec, disks } };
  const next = { ...state, version: state.version + 1, nodes: { ...state.nodes, meta: rebuilt } };
  expect(await cli.store.commit(state, next)).toMatchObject({ ok: true });
  await runSuccessfully(cli, 'destroy meta --yes');
  expect(cli.state()?.retained).toMatchObject([{ virtualSizeBytes: 2 ** 30 }]);
  await runSuccessfully(cli, 'up meta');
});
