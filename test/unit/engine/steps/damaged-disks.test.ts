import { expect, test } from 'vitest';
import { reformatBlocker, maxSnapshots } from '../../../../src/core/spec/disks.ts';
import { deleteDiskSnapshot, restoreDisk } from '../../../../src/operations/disk/disk.ts';
import { converge } from '../../../../src/engine/converge/converge.ts';
import { destroy } from '../../../../src/engine/lifecycle/destroy.ts';
import { stop } from '../../../../src/engine/lifecycle/lifecycle.ts';
import { warningTexts } from '../../../fakes/warning-text.ts';
import { oneNode, stateRequest, stoppedLab, upRequest, valueOf } from '../lab.ts';

const snapshot = 'paddock-reset-20260101T000000Z';
const back =
  `disks: /data: its file system was damaged and was reformatted. To restore the old data, run ` +
  `paddock stop meta, then paddock disk restore meta /data ${snapshot}`;

/** The warning for a disk with two backup snapshots, regardless of how the last reformat ended. */
const later = `${snapshot}-2`;
const both = (end, last) =>
  `disks: /data: its file system was damaged and ${end}. The snapshots from before each reformat are ` +
  `${snapshot}, ${last} (oldest first). To restore one, run ` +
  'paddock stop meta, then paddock disk restore meta /data SNAPSHOT';

/** A lab whose guest will find its data disk damaged. */
async function damagedLab() {
  const fixture = await stoppedLab(oneNode);
  fixture.host.damaged.add('data');
  fixture.host.guests.clear();
  fixture.host.effects.length = 0;
  return fixture;
}

function image(fixture) {
  const [file = '', text = ''] = [...fixture.host.files].find(([name]) => name.includes('/disks/')) ?? [];
  return { file, facts: JSON.parse(text) };
}

function putSnapshots(fixture, names) {
  const { file, facts } = image(fixture);
  const snapshots = names.map((name) => ({ name, takenAt: '2026-01-01T00:00:00.000Z' }));
  fixture.host.files.set(file, JSON.stringify({ ...facts, snapshots }));
}

const reset = async ({ ports }) => valueOf(await converge(ports, upRequest(oneNode, { resetCorruptDisks: true })));

const warnings = (report) => report.nodes.flatMap((node) => warningTexts(node.warnings));

test('a damaged disk is snapshotted, reformatted and mounted, in that order and as recorded steps', async () => {
  const fixture = await damagedLab();
  const report = await reset(fixture);
  expect(fixture.host.effects.filter((effect) => /^(snapshot|script)/u.test(effect))).toEqual([
    'script set-up meta',
    `snapshot ${snapshot}`,
    'script reset-disk meta',
    'script set-up meta',
  ]);
  expect([report.status, report.steps.map(({ kind }) => kind).slice(-2)]).toEqual([
    'complete',
    ['reset_data_disk', 'set_up_guest'],
  ]);
  expect(warnings(report)).toEqual([back]);
  expect(image(fixture).facts.snapshots.map(({ name }) => name)).toEqual([snapshot]);
  expect(fixture.store.history.at(-1)?.events.map(({ text }) => text)).toContainEqual(
    expect.stringContaining(`Its previous contents are in the snapshot ${snapshot}`),
  );
  // The step was committed before the snapshot, and the snapshot name before the first write.
  const recorded = fixture.store.history.map(({ operation, nodes }) => [
    operation?.steps.find(({ action }) => action.kind === 'reset_data_disk')?.state,
    nodes['meta']?.disks[0]?.outputs['resetSnapshot'],
  ]);
  expect(recorded).toContainEqual(['running', undefined]);
  expect(recorded).toContainEqual(['running', snapshot]);
});

test('the restore advice names the snapshot from before the first reformat, even after a recreate', async () => {
  const fixture = await damagedLab();
  await reset(fixture);
  const next = valueOf(await converge(fixture.ports, upRequest(oneNode, { command: 'recreate', yes: true })));
  expect(warnings(next)).toEqual([back]);
  valueOf(await stop(fixture.ports, stateRequest()));
  fixture.host.damaged.add('data');
  fixture.host.guests.clear();
  expect(warnings(await reset(fixture))).toEqual([both('was reformatted', later)]);
});

test('restore clears the guest diagnostics about the previous disk contents', async () => {
  const fixture = await damagedLab();
  const late = { reason: 'guest_script_late', node: 'meta', script: 'reset-disk', timeoutMs: 1 };
  fixture.host.failing.set('script reset-disk meta', [late]);
  expect(warnings(await reset(fixture))).toContain('disks: /data: it is damaged');
  valueOf(await stop(fixture.ports, stateRequest()));
  const about = { node: 'meta', path: '/data', yes: true, signal: new AbortController().signal };
  expect(warnings(valueOf(await restoreDisk(fixture.ports, { ...about, snapshot })))).toEqual([]);
});

test('if the snapshot fails, the disk is unchanged and the guest is still usable', async () => {
  const fixture = await damagedLab();
  fixture.host.failing.set(`snapshot ${snapshot}`, [
    { reason: 'vm_refused', node: 'meta', command: 'blockdev-snapshot-internal-sync', detail: 'no space left' },
  ]);
  const report = await reset(fixture);
  expect(fixture.host.effects).not.toContain('script reset-disk meta');
  expect([report.status, report.nodes[0]?.ready]).toEqual(['error', true]);
  expect(warnings(report)).toEqual([
    'disks: /data: it is damaged',
    'disks: /data: it was not reformatted: node meta: QEMU refused blockdev-snapshot-internal-sync (no space left)',
  ]);
  // The next command retries and clears the warning.
  expect(warnings(await reset(fixture))).toEqual([back]);
});

test('repeated reformats that write nothing leave no snapshots', async () => {
  const fixture = await damagedLab();
  const refusal = { reason: 'guest_script_refused', node: 'meta', script: 'reset-disk', detail: 'no room' };
  for (let attempt = 0; attempt < 2; attempt++) {
    fixture.host.failing.set('script reset-disk meta', [refusal]);
    expect(warnings(await reset(fixture))).toEqual([
      'disks: /data: it is damaged',
      expect.stringContaining('was not reformatted'),
    ]);
    expect(fixture.host.effects).toContain('script reset-disk meta');
    expect(image(fixture).facts.snapshots).toEqual([]);
  }
});

test.each([
  ['that a person has brought back', ['paddock-before-restore-20260101T000000Z'], 'it was restored from a snapshot'],
  [
    'that has as many snapshots as are kept',
    Array.from({ length: maxSnapshots }, (_, index) => `s${index}`),
    'it has 8 snapshots',
  ],
])('a damaged disk %s is not reformatted', async (_what, names, why) => {
  const fixture = await damagedLab();
  putSnapshots(fixture, names);
  const report = await reset(fixture);
  expect(fixture.host.effects.filter((effect) => /^(snapshot|script)/u.test(effect))).toEqual(['script set-up meta']);
  expect(report.steps.map(({ kind }) => kind)).not.toContain('reset_data_disk');
  expect(warnings(report)).toEqual([
    'disks: /data: it is damaged',
    expect.stringContaining(`it was not reformatted: ${why}`),
  ]);
});

test.each([
  ['the same instance', []],
  ['after a recreate', ['recreate']],
  ['a new node with the same name', ['destroy', 'up']],
  ['after two replacements', ['recreate', 'destroy', 'up']],
])('a restored disk is never reformatted, even after its snapshot is deleted: %s', async (_what, then) => {
  const fixture = await stoppedLab(oneNode);
  putSnapshots(fixture, [snapshot]);
  const about = { node: 'meta', path: '/data', yes: true, signal: new AbortController().signal };
  valueOf(await restoreDisk(fixture.ports, { ...about, snapshot }));
  for (const { name } of image(fixture).facts.snapshots)
    valueOf(await deleteDiskSnapshot(fixture.ports, { ...about, snapshot: name }));
  for (const command of then) {
    if (command === 'destroy') valueOf(await destroy(fixture.ports, stateRequest()));
    else valueOf(await converge(fixture.ports, upRequest(oneNode, { command, yes: true })));
  }
  expect(image(fixture).facts.snapshots).toEqual([]);
  valueOf(await stop(fixture.ports, stateRequest()));
  fixture.host.damaged.add('data');
  fixture.host.guests.clear();
  fixture.host.effects.length = 0;
  expect(warnings(await reset(fixture))).toEqual([
    'disks: /data: it is damaged',
    expect.stringContaining('it was restored from a snapshot'),
  ]);
  expect(fixture.host.effects.filter((effect) => /^(snapshot|script)/u.test(effect))).toEqual(['script set-up meta']);
});

const lost = [
  { reason: 'guest_script_cut_off', node: 'meta', script: 'reset-disk', detail: 'gone', connectionLost: true },
];

test('a reformat with an unknown outcome keeps its snapshot and reports it', async () => {
  const fixture = await damagedLab();
  fixture.host.failing.set('script reset-disk meta', lost);
  const report = await reset(fixture);
  expect(image(fixture).facts.snapshots.map(({ name }) => name)).toEqual([snapshot]);
  expect(warnings(report)).toEqual([
    'disks: /data: it is damaged',
    expect.stringContaining('it was not reformatted: node meta: '),
    back.replace('was reformatted', 'a reformat was started, which may still be running unless the guest has rebooted'),
  ]);
  // The same damage is found, so the reformat is retried. The user may have changed the disk in between.
  fixture.host.failing.set('script reset-disk meta', lost);
  const told = both('reformatting it failed (it was interrupted twice)', later);
  expect(warnings(await reset(fixture))).toContainEqual(told);
  expect(warnings(await reset(fixture))).toContainEqual(told);
  expect(image(fixture).facts.snapshots.map(({ name }) => name)).toEqual([snapshot, later]);
  const about = { node: 'meta', path: '/data', yes: true, signal: new AbortController().signal };
  valueOf(await deleteDiskSnapshot(fixture.ports, { ...about, snapshot }));
  const last = valueOf(await deleteDiskSnapshot(fixture.ports, { ...about, snapshot: later }));
  expect(warnings(last)).toContain(
    'disks: /data: its file system was damaged and reformatting it failed (it was interrupted twice)',
  );
  fixture.host.effects.length = 0;
  await reset(fixture);
  expect(fixture.host.effects).not.toContain('script reset-disk meta');
});

test('a reformat that was interrupted once is retried', async () => {
  const fixture = await damagedLab();
  fixture.host.failing.set('script reset-disk meta', lost);
  await reset(fixture);
  expect(warnings(await reset(fixture))).toEqual([both('was reformatted', later)]);
});

test.each([[[]], [['recreate']], [['destroy', 'up']]])(
  'a failed reformat that may have written is not retried, and its reason is stored: after %j',
  async (then) => {
    const fixture = await damagedLab();
    const late = { reason: 'guest_script_late', node: 'meta', script: 'reset-disk', timeoutMs: 1000 };
    fixture.host.failing.set('script reset-disk meta', [late]);
    const told = [
      'disks: /data: it is damaged',
      'disks: /data: it was not reformatted: an earlier reformat failed, so you must repair it manually',
      back.replace(
        'was reformatted',
        'reformatting it failed (node meta: reset-disk timed out in the guest after 1 s)',
      ),
    ];
    expect(warnings(await reset(fixture))).toEqual(told);
    for (const command of then) {
      if (command === 'destroy') valueOf(await destroy(fixture.ports, stateRequest()));
      else valueOf(await converge(fixture.ports, upRequest(oneNode, { command, yes: true })));
    }
    fixture.host.effects.length = 0;
    expect(warnings(await reset(fixture))).toEqual(told);
    expect(fixture.host.effects).not.toContain('script reset-disk meta');
    // The user has repaired or formatted the disk.
    fixture.host.damaged.clear();
    expect(warnings(await reset(fixture))).toEqual([
      back.replace('was reformatted', 'has since been repaired or reformatted'),
    ]);
  },
);

test.each([
  ['the same damage', 'ext4-4-a', null],
  ['another one', 'ext4-4-b', expect.stringContaining('an earlier reformat was interrupted')],
])('after an unfinished reformat, %s is compared with the original diagnosis', (_what, proof, problem) => {
  expect(reformatBlocker({ outputs: { reset: 'begun', resetProof: 'ext4-4-a' } }, proof, [])).toEqual(problem);
});

test.each([true, false])(
  'destroying the node clears the restore advice (disk deleted: %s)',
  async (deletePersistent) => {
    const fixture = await damagedLab();
    expect(warnings(await reset(fixture))).toEqual([back]);
    const report = valueOf(await destroy(fixture.ports, stateRequest({ deletePersistent })));
    expect([report.nodes[0]?.state, warnings(report)]).toEqual(['destroyed', []]);
  },
);
