import { expect, test } from 'vitest';
import { eventLine } from '../../../src/ui/progress.ts';
import { oneNode } from '../engine/lab.ts';
import { cliAfter } from './model-cli.ts';

const runningLab = () => cliAfter(oneNode, 'up');

const diskDeletions = ({ ports }) =>
  ports.seen.flatMap((event) => (/^remove_\w+_disk$/u.test(event.action) ? (eventLine(event, false) ?? []) : []));

test.each([
  ['up', []],
  ['recreate --yes', ['meta: deleting the root disk']],
])('after a killed recreate, %s says which deleted disks were never used', async (line, ownDisks) => {
  const cli = await runningLab();
  const [{ diskUuid }] = cli.state().nodes.meta.disks;
  await cli.killedAt('recreate --yes --delete-persistent', 'after hypervisor.stop');
  expect(await cli.run(line)).toMatchObject({ exit: 0 });
  expect(cli.state().nodes.meta.disks).toMatchObject([{ diskUuid }]);
  expect(diskDeletions(cli)).toEqual([
    'meta: deleting the root disk of the unused replacement',
    'meta: deleting a data disk of the unused replacement (data)',
    ...ownDisks,
  ]);
});

test('without a manifest, the preview says that no step will run', async () => {
  const cli = await runningLab();
  const notice = 'no provisioning step will run, because there is no manifest';
  expect((await cli.run('recreate --dry-run')).answer.lines).not.toContain(notice);
  cli.manifests.clear();
  expect((await cli.run('recreate --dry-run')).answer.lines).toContain(notice);
});

test('the command that the error advises shrinks a persistent disk', async () => {
  const cli = await runningLab();
  cli.manifests.set('paddock.yml', oneNode.replace('size: 1GiB', 'size: 512MiB'));
  const [, advice] = /To discard the disk, run ([^,]+)/u.exec((await cli.run('recreate --yes')).answer.message);
  expect(await cli.run(`${advice} --yes`)).toMatchObject({ exit: 0 });
  expect(cli.state()).toMatchObject({ nodes: { meta: { spec: { disks: [{ sizeBytes: 2 ** 29 }] } } }, retained: [] });
});

test('the warning after reload --no-wait covers an added disk', async () => {
  const cli = await runningLab();
  cli.manifests.set('paddock.yml', oneNode.replace('true }', '$&, { path: /logs, size: 1GiB }'));
  expect((await cli.run('reload --no-wait')).answer.nodes[0].warningDetails).toMatchObject([
    { reason: 'device_setup_pending', message: expect.stringContaining('its disks') },
  ]);
});
