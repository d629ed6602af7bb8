import { expect, test } from 'vitest';
import { migratedFrom } from '../../../lab/state/migrated-state.ts';
import { withDocuments } from '../../engine/with-documents.ts';
import { modelCli } from '../model-cli.ts';
import { runSuccessfully } from '../retained-disk.ts';
import { runningLab, succeed } from '../snapshot-lab.ts';

const manifest = (disks, more = '') =>
  `all:\n  vars: { vm_image: local-mini, vm_mem: 256MiB }\n  hosts:\n    10.10.10.10: { nodename: meta, vm_disks: [${disks.join()}], ${more} }\n`;
const data = '{ path: /data, size: 2GiB }';
const below = '{ path: /data/below, size: 1GiB }';
const kept = '{ path: /kept, size: 2GiB, persistent: true }';
const [osd, wal, log] = ['osd', 'wal', 'log'].map((name) => `{ name: ${name}, size: 1GiB, fs: none }`);

const attached = ({ host }) => [...host.vms.values()].flatMap(({ config }) => config.dataDisks);
const serials = (cli) => attached(cli).map(({ serial }) => serial);
const retained = (cli) => cli.state().retained.map(({ path }) => path);
const planned = async (cli) => (await succeed(cli, 'plan')).nodes[0];
const edit = (cli, disks, more = '') => cli.manifests.set('paddock.yml', manifest(disks, more));

async function reloadWith(cli, disks) {
  edit(cli, disks);
  await runSuccessfully(cli, 'reload', 'plan --exit-code');
}

test('a removed disk keeps its released outcome and refusals, which name reload', async () => {
  const cli = await runningLab(manifest([osd, data, kept], 'vm_protect: true'));
  edit(cli, [osd], 'vm_protect: true');
  const next = 'paddock reload meta';
  expect(await planned(cli)).toMatchObject({
    outcome: 'unchanged',
    action: 'reload',
    next,
    effects: {
      keeps: ['root disk', 'disk osd'],
      setsAside: ['disk /data', 'disk /kept'],
      removes: [],
      replaces: [],
    },
  });
  for (const command of ['up', 'resize meta'])
    expect(await cli.run(command)).toMatchObject({ exit: 4, answer: { reason: 'reload_required', next: [next] } });
  await succeed(cli, next);
  expect([serials(cli), retained(cli)]).toEqual([['osd'], ['/data', '/kept']]);
  expect(cli.ports.seen.filter(({ warning }) => warning?.reason === 'disks_detached')).toHaveLength(1);
  expect((await cli.run('disk delete meta /data --yes')).answer.reason).toBe('node_protected');
});

test.each([
  ['no disks', [osd, data, kept], []],
  ['another mounted disk', [data], [kept]],
  ['another last raw disk', [osd, wal], [osd, log]],
  ['another first raw disk', [osd, wal], [log, wal]],
  ['only the lower of two nested disks', [data, below], [below]],
])('reload switches to a manifest with %s and back', async (_name, first, second) => {
  const cli = await runningLab(manifest(first));
  const original = attached(cli);
  await reloadWith(cli, second);
  const switched = attached(cli);
  expect(switched).toHaveLength(second.length);
  await reloadWith(cli, first);
  expect(attached(cli)).toEqual(original);
  await reloadWith(cli, second);
  expect(attached(cli)).toEqual(switched);
});

test('reload refuses to change the device name of a raw disk', async () => {
  const cli = await runningLab(manifest([osd, wal]));
  edit(cli, [wal]);
  expect(await planned(cli)).toMatchObject({ action: 'recreate' });
  const { answer } = await cli.run('reload');
  expect(answer).toMatchObject({ reason: 'recreate_required', left: 'nothing' });
  expect(answer.message).toContain('device name');
  expect(serials(cli)).toEqual(['osd', 'wal']);
});

test.each([data.replace('2GiB', '1GiB'), '{ name: data, size: 2GiB, fs: none }', kept.replace('true', 'false')])(
  'plan and reload refuse to reattach a disk as %s',
  async (disk) => {
    const cli = await runningLab(manifest([data, kept]));
    await reloadWith(cli, []);
    edit(cli, [disk]);
    expect(await planned(cli)).toMatchObject({ next: null });
    expect((await cli.run('reload')).answer).toMatchObject({ reason: 'retained_incompatible', left: 'nothing' });
  },
);

test('a snapshot restores the order of raw disks', async () => {
  const cli = await runningLab(manifest([osd, wal]));
  await succeed(cli, 'snapshot save old');
  for (const disks of [[], [wal, osd]]) await reloadWith(cli, disks);
  await succeed(cli, 'snapshot restore old --yes');
  expect(serials(cli)).toEqual(['osd', 'wal']);
});

test('a snapshot without disk UUIDs gets its disks back', async () => {
  const saved = await runningLab(manifest([osd, data]));
  const original = attached(saved);
  await succeed(saved, 'snapshot save old');
  const state = structuredClone(saved.state());
  for (const disk of state.lab.snapshots[0].nodes[0].disks) delete disk.diskUuid;
  const cli = modelCli(withDocuments(saved, [migratedFrom(4, state)]));
  await reloadWith(cli, []);
  await succeed(cli, 'snapshot restore old --yes');
  expect([attached(cli), retained(cli)]).toEqual([original, []]);
});

test.each([[['recreate --yes']], [['destroy --yes', 'up']]])(
  '%j keeps the detached disks, and reattaches only the persistent disk',
  async (lines) => {
    const cli = await runningLab(manifest([data, kept]));
    const [ordinary, persistent] = attached(cli);
    await reloadWith(cli, []);
    edit(cli, [data, kept]);
    await runSuccessfully(cli, ...lines);
    expect([attached(cli)[1], retained(cli), cli.host.files.has(ordinary.file)]).toEqual([persistent, ['/data'], true]);
  },
);

test('plan and reload warn that a recreated node gets an empty disk instead of the detached one', async () => {
  const cli = await runningLab(manifest([data]));
  await reloadWith(cli, []);
  await succeed(cli, 'recreate --yes');
  edit(cli, [data.replace(' }', ', persistent: true }')]);
  expect(await succeed(cli, 'plan')).not.toHaveProperty('warnings');
  edit(cli, [data]);
  expect((await succeed(cli, 'plan')).warningDetails).toMatchObject([{ reason: 'disk_not_reattached' }]);
  await succeed(cli, 'reload');
  expect(cli.ports.seen.filter(({ warning }) => warning?.reason === 'disk_not_reattached')).toHaveLength(1);
});

test.each([
  ['recreate', /keeps +retained disk \/data/u],
  ['recreate --delete-persistent', /deletes disk \/data, [^"]*a retained disk/u],
  ['snapshot restore old', /attaches disk \/data again/u],
])('the dry run of %s says what happens to a detached disk', async (command, line) => {
  const cli = await runningLab(manifest([data]));
  await succeed(cli, 'snapshot save old');
  const preview = async () => JSON.stringify(await succeed(cli, `${command} --dry-run`));
  expect(await preview()).not.toMatch(line);
  await reloadWith(cli, []);
  expect(await preview()).toMatch(line);
});

test('the cleanup of a replaced instance keeps a disk that was detached from its successor', async () => {
  const cli = await runningLab(manifest([kept.replace('true', 'false')]));
  const [{ file }] = attached(cli);
  edit(cli, [kept]);
  await succeed(cli, 'recreate --yes --no-wait');
  edit(cli, []);
  await runSuccessfully(cli, 'reload', 'up');
  expect([retained(cli), cli.host.files.has(file)]).toEqual([['/kept'], true]);
});

test('an adoption finds the detached disks', async () => {
  const lost = await runningLab(manifest([data, kept]));
  const original = attached(lost);
  await reloadWith(lost, []);
  const cli = modelCli(withDocuments(lost, []));
  await succeed(cli, 'recover --adopt --yes');
  await reloadWith(cli, [data, kept]);
  expect(attached(cli)).toEqual(original);
});
