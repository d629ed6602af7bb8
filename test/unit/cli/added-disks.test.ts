import { computePlan } from '../../../src/engine/converge/compute-plan.ts';
import { expect, test, vi } from 'vitest';
import { ok } from '../../../src/core/errors/result.ts';
import { upRequest, valueOf } from '../engine/lab.ts';
import { withDocuments } from '../engine/with-documents.ts';
import { modelCli } from './model-cli.ts';
import { runningLab, succeed } from './snapshot-lab.ts';

const manifest = (disks, more = '') =>
  `all:\n  vars: { vm_image: local-mini, vm_mem: 256MiB }\n  hosts:\n    10.10.10.10: { nodename: meta, vm_disks: [${disks.join()}], ${more} }\n`;
const data = '{ path: /srv/data, size: 1GiB }';
const osd = '{ name: osd, size: 1GiB, fs: none }';
const wal = '{ name: wal, size: 1GiB, fs: none }';
const kept = '{ path: /kept, size: 2GiB, persistent: true }';

const attached = ({ host }) => [...host.vms.values()].flatMap(({ config }) => config.dataDisks);
const serials = (cli) => attached(cli).map(({ serial }) => serial);
const warningCodes = ({ ports }) => ports.seen.map(({ warning }) => warning?.reason);
const planned = async (cli) => (await succeed(cli, 'plan')).nodes[0];

async function editedLab(edited, original = manifest([osd, data])) {
  const cli = await runningLab(original);
  cli.manifests.set('paddock.yml', edited);
  return cli;
}

test('an added disk needs only a reload, even on a protected node', async () => {
  const cli = await editedLab(manifest([kept, osd, data, wal], 'vm_protect: true'));
  const [before, next] = [attached(cli), 'paddock reload meta'];
  expect(await planned(cli)).toMatchObject({ outcome: 'unchanged', obstacles: [], next });
  for (const command of ['up', 'resize meta'])
    expect(await cli.run(command)).toMatchObject({ exit: 4, answer: { reason: 'reload_required', next: [next] } });
  await succeed(cli, next);
  expect(serials(cli)).toEqual(['osd', 'wal', 'kept', 'srv-data']);
  expect(attached(cli)).toEqual(expect.arrayContaining(before));
  await succeed(cli, 'plan --exit-code');
});

test.each([
  ['a raw disk before another', [wal, osd, data]],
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
  expect(await planned(cli)).toMatchObject({ outcome: 'unchanged', next, effects: { restarts: true } });
  expect((await cli.run('up')).answer).toMatchObject({ reason: 'reload_required', next: [next] });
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

test.each([
  ['answers', { status: 0, syncs: 1, warns: false }],
  ['is unreachable', { status: 255, syncs: 1, warns: true }],
  ['is paused', { isPaused: true, syncs: 0, warns: true }],
])('a restore syncs only before it detaches a disk, and succeeds if the guest %s', async (_name, row) => {
  const cli = await editedLab(manifest([osd, data, wal]));
  for (const line of ['snapshot save old', 'reload']) await succeed(cli, line);
  if (row.isPaused) for (const [key, vm] of cli.host.vms) cli.host.vms.set(key, { ...vm, state: 'paused' });
  const calls = [];
  vi.spyOn(cli.ports.guest, 'capture').mockImplementation(async (_target, { command }) => {
    calls.push([...command, serials(cli).includes('wal')]);
    return ok(row.status);
  });
  const restored = await cli.run('snapshot restore old --yes');
  expect([restored.exit, warningCodes(cli).includes('sync_failed')]).toEqual([0, row.warns]);
  await succeed(cli, 'snapshot restore old --yes');
  expect(calls).toEqual(Array(row.syncs).fill(['sync', true]));
});

test('the deletion of a detached disk names the snapshots that need it, which are then marked and refused', async () => {
  const cli = await editedLab(manifest([osd, data, wal]));
  for (const line of ['snapshot save old', 'reload', 'snapshot save new', 'snapshot restore old --yes'])
    await succeed(cli, line);
  const lost = async () => (await succeed(cli, 'snapshot list')).snapshots.map(({ lostNodes }) => lostNodes);
  const preview = JSON.stringify(await succeed(cli, 'disk delete meta wal --dry-run'));
  expect(preview.match(/snapshot \w+ unusable/gu)).toEqual(['snapshot new unusable']);
  expect(await lost()).toEqual([[], []]);
  await succeed(cli, 'disk delete meta wal --yes');
  expect(warningCodes(cli)).toContain('snapshot_lost_nodes');
  expect(await lost()).toEqual([[], ['meta']]);
  expect((await cli.run('snapshot restore new --yes')).answer).toMatchObject({ reason: 'snapshot_damaged' });
  expect(serials(cli)).toEqual(['osd', 'srv-data']);
});

const persistentWal = manifest([wal.replace(' }', ', persistent: true }')]);

async function labWithDetachedDisk(...later) {
  const cli = await editedLab(manifest([wal]), manifest([]));
  for (const line of ['snapshot save old', 'reload']) await succeed(cli, line);
  const [{ file }] = attached(cli);
  await succeed(cli, 'snapshot restore old --yes');
  cli.manifests.set('paddock.yml', manifest([]));
  for (const line of later) await succeed(cli, line);
  return { cli, file };
}

test.each([
  ['recreate --yes', []],
  ['up', ['destroy --yes']],
  ['reload', ['recreate --yes']],
])('%s reattaches a detached disk that is now persistent, after %j', async (line, earlier) => {
  const { cli, file } = await labWithDetachedDisk(...earlier);
  cli.manifests.set('paddock.yml', persistentWal.replace('1GiB', '512MiB'));
  expect((await cli.run(line)).answer).toMatchObject({ reason: 'retained_incompatible', left: 'nothing' });
  cli.manifests.set('paddock.yml', persistentWal);
  await succeed(cli, line);
  expect([attached(cli), cli.state().retained]).toMatchObject([[{ file }], []]);
});

test.each(['recreate --yes', 'destroy --yes'])(
  '%s keeps the detached disk that a killed recreate took',
  async (line) => {
    const { cli, file } = await labWithDetachedDisk();
    cli.manifests.set('paddock.yml', persistentWal);
    expect(await cli.killedAt('recreate --yes', 'before hypervisor.stop')).not.toBeNull();
    for (const each of [line, 'up']) await succeed(cli, each);
    expect([attached(cli), cli.host.files.has(file)]).toMatchObject([[{ file }], true]);
  },
);

test('disk export selects between an attached and a retained disk of one name', async () => {
  const { cli, file } = await labWithDetachedDisk();
  cli.manifests.set('paddock.yml', manifest([wal]));
  await succeed(cli, 'recreate --yes');
  const [current] = attached(cli);
  const exportImage = vi.spyOn(cli.ports.hypervisor, 'exportImage');
  for (const line of ['disk export meta wal /old --retained', 'stop', 'disk export meta wal /new'])
    await succeed(cli, line);
  expect(exportImage.mock.calls).toMatchObject([[{ file }], [{ file: current.file }]]);
  expect((await cli.run('disk export meta / /root --retained')).answer.reason).toBe('unknown_disk');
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
