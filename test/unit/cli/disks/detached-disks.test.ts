import { expect, test } from 'vitest';
import { cliAfter } from '../model-cli.ts';
import { addOlderRetainedDisk, runSuccessfully } from '../retained-disk.ts';
import { oneNode } from '../../engine/lab.ts';

const manifest = (path) => oneNode.replace('/data', path);

/**
 * Creates a lab whose /data disk was detached by a recreate that is unfinished because it did not wait for the
 * guest.
 */
async function movedElsewhere() {
  const cli = await cliAfter(manifest('/data'), 'up');
  const disk = dataDisk(cli);
  cli.manifests.set('paddock.yml', manifest('/moved'));
  await runSuccessfully(cli, 'recreate --no-wait --yes');
  expect(cli.state()?.replacements['meta']).toBeDefined();
  return { cli, disk };
}

const dataDisk = (cli) => cli.state()?.nodes['meta']?.disks[0]?.diskUuid ?? undefined;

const diskFiles = ({ host }) => [...host.files.keys()].filter((file) => file.includes('/disks/'));

test('a disk detached by an unfinished recreate is reported, and the next recreate reattaches it', async () => {
  const { cli, disk } = await movedElsewhere();
  expect((await cli.run('status')).answer.retained).toMatchObject([{ path: '/data' }]);
  cli.manifests.set('paddock.yml', manifest('/data'));
  expect((await cli.run('plan')).answer.nodes).toMatchObject([
    { effects: { attaches: [expect.stringContaining('/data')], setsAside: ['disk /moved'] } },
  ]);
  await runSuccessfully(cli, 'recreate --yes');
  expect(dataDisk(cli)).toBe(disk);
  await runSuccessfully(cli, 'recreate --yes', 'destroy --yes', 'up');
  expect(dataDisk(cli)).toBe(disk);
});

test.each(['purge --yes', 'destroy --yes --delete-persistent'])(
  '%s announces and deletes a detached disk',
  async (line) => {
    const { cli } = await movedElsewhere();
    const { answer } = await cli.run(line.replace('--yes', '--dry-run'));
    expect(answer.retained).toMatchObject([{ path: '/data', end: 'deleted' }]);
    await runSuccessfully(cli, line);
    expect(diskFiles(cli)).toEqual([]);
  },
);

test('purge deletes all retained disks for a path', async () => {
  const cli = await cliAfter(manifest('/data'), 'up', 'destroy --yes');
  await addOlderRetainedDisk(cli);
  expect(diskFiles(cli)).toHaveLength(2);
  await runSuccessfully(cli, 'purge --yes');
  expect(diskFiles(cli)).toEqual([]);
});
