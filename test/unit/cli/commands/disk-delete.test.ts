import { expect, test } from 'vitest';
import { twoNodes } from '../../engine/lab.ts';
import { modelPorts } from '../../../fakes/model-ports.ts';
import { cliAfter, copyOf, modelCli } from '../model-cli.ts';
import { labWithRetainedDisk, addOlderRetainedDisk, runSuccessfully } from '../retained-disk.ts';
import { modelLabHome } from '../../../fakes/model-paths.ts';

const line = 'disk delete meta /data';

test('deletes one disk per run, most recently retained first', async () => {
  const { cli, file } = await labWithRetainedDisk();
  const older = await addOlderRetainedDisk(cli);
  const files = new Set(cli.host.files.keys());
  const deleted = await cli.run(`${line} --yes`);
  expect(deleted).toMatchObject({ exit: 0, answer: { nodes: [{ name: 'meta', action: 'disk_deleted' }] } });
  expect([...files].filter((each) => !cli.host.files.has(each))).toEqual([file]);
  expect(cli.state()?.retained.map((disk) => disk.file)).toEqual([older]);
  await runSuccessfully(cli, `${line} --yes`);
  expect(await cli.run(`${line} --yes`)).toMatchObject({ exit: 2, answer: { reason: 'unknown_disk' } });
});

test('deletes a disk detached by recreate while the node runs, leaving the attached disk', async () => {
  const cli = modelCli();
  const without = twoNodes.replace(/vm_disks: \[\{.*?\]/u, 'vm_disks: []');
  cli.manifests.set('paddock.yml', twoNodes);
  await runSuccessfully(cli, 'up');
  cli.manifests.set('paddock.yml', without);
  await runSuccessfully(cli, 'recreate meta --yes');
  const older = await addOlderRetainedDisk(cli);
  cli.manifests.set('paddock.yml', twoNodes);
  await runSuccessfully(cli, 'recreate meta --yes');
  expect(cli.state()?.retained.map((disk) => disk.file)).toEqual([older]);
  const vms = new Map(cli.host.vms);
  const own = cli.state()?.nodes['meta']?.disks[0]?.file ?? '';
  await runSuccessfully(cli, `${line} --yes`);
  expect([cli.host.files.has(`${modelLabHome}/${own}`), cli.host.files.has(`${modelLabHome}/${older}`)]).toEqual([
    ...[true, false],
  ]);
  expect(cli.host.vms).toEqual(vms);
  expect(await cli.run(`${line} --yes`)).toMatchObject({ answer: { reason: 'disk_attached' } });
});

test('protection also covers disks detached by recreate', async () => {
  const cli = modelCli();
  const without = twoNodes.replace(/vm_disks: \[\{.*?\}\]/u, 'vm_disks: []');
  cli.manifests.set('paddock.yml', twoNodes);
  await runSuccessfully(cli, 'up');
  cli.manifests.set('paddock.yml', without);
  await runSuccessfully(cli, 'recreate meta --yes');
  cli.manifests.set('paddock.yml', without.replace('nodename: meta', 'nodename: meta\n      vm_protect: true'));
  await runSuccessfully(cli, 'up');
  expect(await cli.run(`${line} --yes`)).toMatchObject({ exit: 4, answer: { reason: 'node_protected' } });
  expect(cli.state()?.retained).toHaveLength(1);
});

test('a retry after a kill at any point deletes the same disk and keeps the older disk', async () => {
  const { cli: begun, file } = await labWithRetainedDisk();
  const older = await addOlderRetainedDisk(begun);
  for (let point = 1; ; point += 1) {
    const cli = await copyOf(begun);
    const where = await cli.killedAt(`${line} --yes`, point);
    const left = cli.state();
    // Once the operation is closed, a retry is indistinguishable from a new request.
    if (where === null || (left?.operation === null && !cli.host.files.has(file))) break;
    expect(await cli.run(`${line} --yes`), where).toMatchObject({ exit: 0 });
    expect([where, cli.host.files.has(file)]).toEqual([where, false]);
    expect(cli.state()?.retained.map((disk) => disk.file)).toEqual([older]);
    expect(cli.host.files.has(`${modelLabHome}/${older}`)).toBe(true);
  }
});

test.each([
  ['persistent: true', 'remove it from vm_disks and run paddock reload meta'],
  ['persistent: false', 'it is deleted when the node is destroyed'],
])('refuses to delete an attached disk, %s', async (persistent, words) => {
  const cli = await cliAfter(twoNodes.replace('persistent: true', persistent), 'up');
  const effects = cli.host.effects.length;
  const refused = await cli.run(`${line} --yes`);
  expect(refused).toMatchObject({ exit: 4, answer: { reason: 'disk_attached', next: ['paddock disk list'] } });
  expect(refused.answer.message).toContain(words);
  expect(cli.host.effects).toHaveLength(effects);
});

test('lists the disk and refuses without a terminal or --yes', async () => {
  const { cli, file } = await labWithRetainedDisk();
  const asked = [];
  const ports = {
    ...modelPorts(cli.host, { store: cli.store }),
    approver: {
      confirm: ({ lines }) => {
        asked.push(...lines);
        return Promise.resolve({ kind: 'no_terminal' });
      },
    },
  };
  const refused = await modelCli({ ...cli, ports }).run(line);
  expect(refused).toMatchObject({
    exit: 2,
    answer: { reason: 'confirmation_required', next: ['paddock disk delete meta /data --yes'] },
  });
  expect(asked).toEqual([
    'persistent disk /data of meta, 1GiB, retained 2026-01-01 00:00 UTC',
    `  deletes  ${file.slice(modelLabHome.length + 1)}, last written 2026-01-01 00:00 UTC`,
    '  keeps    every node and every other disk',
  ]);
  expect(cli.host.files.has(file)).toBe(true);
});
