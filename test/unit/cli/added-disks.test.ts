import { expect, test } from 'vitest';
import { computePlan } from '../../../src/engine/commands/nodes/apply.ts';
import { upRequest, valueOf } from '../engine/lab.ts';
import { withDocuments } from '../engine/with-documents.ts';
import { type ModelCli, modelCli } from './model-cli.ts';
import { runningLab, succeed } from './snapshot-lab.ts';

const manifest = (disks: readonly string[], more = '') =>
  `all:\n  vars: { vm_image: local-mini, vm_mem: 256MiB }\n  hosts:\n    10.10.10.10: { nodename: meta, vm_disks: [${disks.join()}], ${more} }\n`;
const data = '{ path: /srv/data, size: 1GiB }';
const osd = '{ name: osd, size: 1GiB, fs: none }';
const wal = '{ name: wal, size: 1GiB, fs: none }';
const kept = '{ path: /kept, size: 2GiB, persistent: true }';

const attached = ({ host }: ModelCli) => [...host.vms.values()].flatMap(({ config }) => config.dataDisks);
const serials = (cli: ModelCli) => attached(cli).map(({ serial }) => serial);
const planned = async (cli: ModelCli) => (await succeed(cli, 'plan')).nodes[0];

async function editedLab(edited: string, original = manifest([osd, data])) {
  const cli = await runningLab(original);
  cli.manifests.set('paddock.yml', edited);
  return cli;
}

test('an added disk keeps its released outcome and refusals, which name reload', async () => {
  const cli = await editedLab(manifest([kept, osd, data, wal], 'vm_protect: true'));
  const [before, next] = [attached(cli), 'paddock reload meta'];
  expect(await planned(cli)).toMatchObject({ outcome: 'recreate', next });
  for (const command of ['up', 'resize meta'])
    expect(await cli.run(command)).toMatchObject({ exit: 4, answer: { reason: 'recreate_required', next: [next] } });
  await succeed(cli, next);
  expect(serials(cli)).toEqual(['osd', 'wal', 'kept', 'srv-data']);
  expect(attached(cli)).toEqual(expect.arrayContaining(before));
  await succeed(cli, 'plan --exit-code');
});

test.each([
  ['a raw disk before another', [wal, osd, data]],
  ['a removed disk', [osd, wal]],
  ['a disk above a mount point', [osd, data, '{ path: /srv }']],
])('%s needs recreate', async (_name, disks) => {
  const cli = await editedLab(manifest(disks));
  expect(await planned(cli)).toMatchObject({ next: 'paddock recreate meta' });
  expect((await cli.run('reload')).answer).toMatchObject({ reason: 'recreate_required', left: 'nothing' });
});

test('reload applies sizes with NICs, and leaves sizes alone to resize', async () => {
  const cli = await editedLab(manifest([osd, data], 'vm_cpu: 3'));
  expect((await cli.run('reload')).answer).toMatchObject({ reason: 'resize_required', next: ['paddock resize meta'] });
  cli.manifests.set('paddock.yml', manifest([osd, data], 'vm_cpu: 3, vm_nics: [dmz]'));
  const next = 'paddock reload meta';
  expect(await planned(cli)).toMatchObject({ outcome: 'resize', next, effects: { restarts: true } });
  expect((await cli.run('up')).answer).toMatchObject({ reason: 'resize_required', next: [next] });
  await succeed(cli, next);
  expect([...cli.host.vms.values()]).toMatchObject([{ cpus: 3, config: { nics: [{}, {}] } }]);
  await succeed(cli, 'plan --exit-code');
});

test('a retained disk is reattached, and refused if it does not match', async () => {
  const cli = await editedLab(manifest([]), manifest([kept]));
  const before = attached(cli);
  await succeed(cli, 'recreate meta --yes');
  for (const wrong of [kept.replace('2GiB', '1GiB'), kept.replace('true', 'false')]) {
    cli.manifests.set('paddock.yml', manifest([wrong]));
    expect(await planned(cli)).toMatchObject({ next: null });
    expect((await cli.run('reload')).answer).toMatchObject({ reason: 'retained_incompatible', left: 'nothing' });
  }
  cli.manifests.set('paddock.yml', manifest([kept]));
  expect(await succeed(cli, 'reload')).toMatchObject({ retained: [] });
  expect(attached(cli)).toEqual(before);
});

test('a plan knows that reload reattaches the disk that a restore detached', async () => {
  const edited = manifest([osd, data, wal]);
  const cli = await editedLab(edited);
  const effects = () =>
    valueOf(computePlan(cli.ports, { ...upRequest(edited), state: cli.state() })).nodes[0].actionEffects;
  expect(effects()).toMatchObject({ makes: ['disk wal'], attaches: [] });
  for (const line of ['snapshot save old', 'reload', 'snapshot restore old --yes']) await succeed(cli, line);
  expect(effects()).toMatchObject({ makes: [], attaches: [expect.stringContaining('disk wal')] });
});

test('a snapshot whose detached disk was deleted is refused', async () => {
  const cli = await editedLab(manifest([osd, data, wal]));
  for (const line of ['snapshot save old', 'reload', 'snapshot save new', 'snapshot restore old --yes'])
    await succeed(cli, line);
  await succeed(cli, 'disk delete meta wal --yes');
  expect((await cli.run('snapshot restore new --yes')).answer).toMatchObject({ reason: 'snapshot_damaged' });
  expect(serials(cli)).toEqual(['osd', 'srv-data']);
});

test.each(['start', 'up', 'snapshot restore old --yes'])('%s creates the disk of a killed reload', async (line) => {
  const cli = await editedLab(manifest([osd, data, wal]));
  await succeed(cli, 'snapshot save old');
  expect(await cli.killedAt('reload', 'before hypervisor.createDisk')).not.toBeNull();
  expect((await cli.run('snapshot save new')).answer.reason).toBe('change_unfinished');
  await succeed(cli, line);
  await succeed(cli, 'reload');
  expect(attached(cli).map(({ file }) => cli.host.files.has(file))).toEqual([true, true, true]);
  await succeed(cli, 'plan --exit-code');
});

test('an adoption leaves out the disk that a killed reload did not create', async () => {
  const killed = await editedLab(manifest([osd, data, wal]));
  expect(await killed.killedAt('reload', 'before hypervisor.createDisk')).not.toBeNull();
  const cli = modelCli(withDocuments(killed, []));
  cli.manifests.set('paddock.yml', manifest([osd, data, wal]));
  for (const line of ['recover --adopt --yes', 'start']) await succeed(cli, line);
  expect(serials(cli)).toEqual(['osd', 'srv-data']);
  await succeed(cli, 'reload');
  expect(serials(cli)).toEqual(['osd', 'wal', 'srv-data']);
});
