import { expect, test } from 'vitest';
import { cliAfter } from '../model-cli.ts';
import { runningLab, succeed } from '../snapshot-lab.ts';

const manifest = (disks) =>
  `all:\n  vars: { vm_image: local-mini, vm_mem: 256MiB }\n  hosts:\n    10.10.10.10: { nodename: meta, vm_disks: [${disks}] }\n`;
const data = (fields = '') => manifest(`{ path: /data, size: 1GiB, ${fields} }`);

test.each([
  ['', 'options: []'],
  ['', 'options: "defaults,nofail"'],
  ['options: noatime', 'options: [noatime, noatime]'],
  ['options: [noatime, commit=30]', 'options: "noatime, commit=30"'],
])('{%s} equals {%s}', async (first, second) => {
  const cli = await runningLab(data(first));
  cli.manifests.set('paddock.yml', data(second));
  await succeed(cli, 'plan --exit-code');
});

test.each([
  [data('options: noatim'), 'Did you mean noatime?'],
  [data('options: commit'), 'needs a value'],
  [data('options: ro=1'), 'takes no value'],
  [data('options: "commit=$x"'), 'expected NAME'],
  [data('fs: xfs, options: commit=30'), 'xfs has no'],
  [data('options: errors=panic'), 'end the boot'],
  ...['norecovery', 'bind', 'noauto', '_netdev', 'x-systemd.automount'].map((name) => [data(`options: ${name}`), name]),
  [manifest('{ name: osd, fs: none, options: ro }'), 'not mounted'],
])('bad options are refused (%#)', async (text, message) => {
  const cli = await cliAfter(text);
  const { answer } = await cli.run('up');
  expect(answer).toMatchObject({ reason: 'bad_mount_option', message: expect.stringContaining(message) });
});

test('up sends changed options to the running guest', async () => {
  const cli = await runningLab(data());
  const stage = () => [...cli.host.guests.values()].flat().find((line) => line.startsWith('stage disks '));
  const original = stage();
  for (const to of [['noatime'], []]) {
    cli.manifests.set('paddock.yml', data(`options: [${to.join()}]`));
    expect((await succeed(cli, 'plan')).nodes).toMatchObject([
      { outcome: 'unchanged', action: 'update', changes: [{ path: 'vm_disks[/data].options', to }] },
    ]);
    await succeed(cli, 'up');
    expect(stage() === original).toBe(to.length === 0);
    await succeed(cli, 'plan --exit-code');
  }
});

test('a disk that restores detach and attach again keeps its options', async () => {
  const cli = await runningLab(manifest(''));
  await succeed(cli, 'snapshot save without');
  cli.manifests.set('paddock.yml', data('options: nodev'));
  await succeed(cli, 'reload');
  cli.manifests.set('paddock.yml', data('options: noatime'));
  for (const line of ['up', 'snapshot save with', 'snapshot restore without --yes', 'snapshot restore with --yes'])
    await succeed(cli, line);
  expect((await succeed(cli, 'plan')).nodes).toMatchObject([{ changes: [] }]);
});

test('a persistent disk is reattached with other options', async () => {
  const cli = await runningLab(data('persistent: true, options: nodev'));
  await succeed(cli, 'destroy --yes');
  cli.manifests.set('paddock.yml', data('persistent: true, options: noatime'));
  expect(await succeed(cli, 'up')).toMatchObject({ retained: [] });
});
