import { expect, test } from 'vitest';
import { runningLab, savedLab, succeed, vmStates } from '../unit/cli/snapshot-lab.ts';
import { killedClis } from './model/killed-clis.ts';

const inLab = ({ host }) => [...host.files].filter(([file]) => !file.includes('/.incoming-'));
const labels = (files) =>
  files.filter(([file]) => /(?:root|disks\/.*)\.qcow2$/u.test(file)).map(([, text]) => JSON.parse(text).contents);

test.each([
  ['image commit meta golden', runningLab, []],
  ['image commit meta golden --snapshot base', savedLab, ['base']],
])('a killed "%s" leaves the source intact, and can be repeated', async (line, open, snapshots) => {
  const begun = await open();
  const before = labels(inLab(begun));
  for await (const { cli, point } of killedClis(begun, line, { stride: 3, minPoints: 10 })) {
    const { image } = await succeed(cli, line);
    expect(image, point).toMatchObject({ alias: 'local-golden', arch: 'amd64', boot: 'bios' });
    const written = [...cli.host.files].filter(([file]) => file.endsWith('/image.qcow2'));
    expect(
      written.map(([, text]) => JSON.parse(text).contents),
      point,
    ).toEqual(['saved']);
    expect([vmStates(cli), labels(inLab(cli))], point).toEqual([['running', 'running'], before]);
    const listed = await succeed(cli, 'snapshot list');
    expect([listed.snapshots.map(({ name }) => name), listed.incomplete], point).toEqual([snapshots, []]);
  }
});
