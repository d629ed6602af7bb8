// The records of `paddock changes` through the life of a lab. The guests are stand-ins, and the lab directory is real.
import { existsSync, readdirSync, readFileSync, statSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { afterAll, afterEach, beforeEach, expect, test } from 'vitest';
import { changesReportSchema } from '../../src/core/changes/report.ts';
import { releaseTest } from '../setup/tiers.ts';
import { openRig } from './run-sequence.ts';
import { World } from './world.ts';

const rig = await openRig();
afterAll(rig.close);
let world;

const pathOf = (name = '') => join(world.labDirectory('project'), 'paddock-changes', name);
const edit = (node, text) => world.host.surveys.set(node, { files: { '/etc/a': text } });
const statuses = async (line) =>
  changesReportSchema.parse(await world.paddock(null, line)).nodes.map(({ status }) => status);
const refusal = (line, lab = null) => world.paddock(lab, line).catch(({ reason, message }) => ({ reason, message }));

beforeEach(async () => {
  world = new World(rig);
  await world.paddock(null, `image import ${rig.baseImage} --name base --boot bios`);
  world.writeManifest({
    vars: { vm_image: 'local-base', vm_cpu: 1, vm_mem: 256, vm_disk: 1, vm_disks: [] },
    hosts: { a: { vm_address: '10.10.10.10' }, b: { vm_address: '10.10.10.11' } },
  });
  await world.paddock(null, 'up');
});
afterEach(() => world.remove());

test('records are private, stay out of the state and of copies, and last until a purge', async () => {
  await world.paddock(null, 'snapshot save s');
  const state = await world.readState('project');
  expect(await statuses('changes --save one')).toEqual([]);
  expect(await world.readState('project')).toEqual(state);
  expect([pathOf(), pathOf('one@a')].map((path) => statSync(path).mode & 0o777)).toEqual([0o700, 0o600]);
  for (const line of ['snapshot restore s --yes', 'recreate a --yes', 'clone copy', 'destroy b --yes'])
    await world.paddock(null, line);
  expect((await world.paddock(null, 'changes')).nodes).toMatchObject([{ event: 'recreated' }, { event: 'absent' }]);
  expect(await refusal('changes', 'copy')).toMatchObject({ reason: 'record_unavailable' });
  await world.paddock(null, 'changes --save one');
  expect(readdirSync(pathOf())).toEqual(['one@a']);
  await world.paddock(null, 'purge --yes');
  expect(existsSync(pathOf())).toBe(false);
});

releaseTest('the options select the records, and only unchanged nodes give exit status 0', async () => {
  const exitOf = async (...args) => (await world.run(['changes', '--exit-code', ...args])).exit;
  await statuses('changes --save one a');
  expect(await statuses('changes')).toEqual(['unchanged', 'unknown']);
  expect([await exitOf('a'), await exitOf()]).toEqual([0, 10]);
  await statuses('changes --save one');
  edit('a', 'new');
  expect(await statuses('changes --save two --since one')).toEqual(['changed', 'unchanged']);
  expect([await exitOf(), await exitOf('--since', 'one')]).toEqual([0, 10]);
  await world.paddock(null, 'stop');
  expect(await statuses('changes --until two')).toEqual(['changed', 'unchanged']);
  expect((await refusal('changes --since tow')).message).toContain('it has two, one');
  for (const line of ['--save ../x', '--save x --until one'])
    expect(await refusal(`changes ${line}`)).toMatchObject({ reason: 'usage_error' });
});

releaseTest('two records are compared after the lab is destroyed', async () => {
  await statuses('changes --save one');
  edit('a', 'new');
  await statuses('changes --save two');
  await world.paddock(null, 'destroy --yes');
  expect(await statuses('changes --since one --until two')).toEqual(['changed', 'unchanged']);
  expect(await statuses('changes b --until two')).toEqual(['unchanged']);
  expect(await refusal('changes c --until two')).toMatchObject({ reason: 'unknown_node' });
  expect(await refusal('changes --until tow')).toMatchObject({ reason: 'record_unavailable' });
  expect(await refusal('changes')).toMatchObject({ reason: 'no_deployment' });
});

releaseTest('large records take turns, also after a failure', async () => {
  const files = Object.fromEntries(Array.from({ length: 34 }, (_, n) => [`/etc/${n}`, `${n}`.padEnd(230_000, 'x')]));
  for (const node of ['a', 'b']) world.host.surveys.set(node, { files, mounts: 'x'.repeat(2 ** 20) });
  await statuses('changes --save one');
  expect(statSync(pathOf('one@a')).size).toBeGreaterThan(8 * 2 ** 20);
  expect(await statuses('changes')).toEqual(['unchanged', 'unchanged']);
  world.host.surveys.set('a', null);
  expect(await refusal('changes')).toMatchObject({ reason: 'guest_script_cut_off' });
});

releaseTest('a failed save keeps the earlier record, and a save replaces a damaged record', async () => {
  await statuses('changes --save one');
  const saved = readFileSync(pathOf('one@a'), 'utf8');
  edit('a', 'new');
  world.host.surveys.set('b', null);
  expect(await refusal('changes --save one')).toMatchObject({ reason: 'guest_script_cut_off' });
  expect(readdirSync(pathOf())).toEqual(['one@a', 'one@b']);
  expect(await statuses('changes a')).toEqual(['changed']);
  for (const text of ['', saved.split('\n', 2).join('\n'), saved.replace('"format":1', '"format":2')]) {
    writeFileSync(pathOf('one@a'), text);
    expect(await refusal('changes a')).toMatchObject({ reason: 'record_unavailable' });
  }
  await statuses('changes --save one a');
  expect(await statuses('changes a')).toEqual(['unchanged']);
});

test('a record of format 1 is read', async () => {
  await statuses('changes --save one a');
  const lines = [
    { format: 1, instance: 'other', unread: [], rows: 2 },
    ['files', ['/etc/a'], ['0f|-rw-r--r-- 0:0 4|1.5|1.5|']],
    ['texts', ['0f'], ['old\n']],
  ];
  writeFileSync(pathOf('one@a'), lines.map((line) => JSON.stringify(line)).join('\n'));
  edit('a', 'new\n');
  expect((await world.paddock(null, 'changes a --show-private')).nodes[0].changes.at(-1).patch).toContain('-old\n+new');
});
