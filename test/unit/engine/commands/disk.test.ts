import { expect, test } from 'vitest';
import { maxSnapshots } from '../../../../src/core/spec/disks.ts';
import { describeFailure } from '../../../../src/core/errors/catalog.ts';
import { diskAuthorityTable } from '../../../../src/core/plan/authorize-disk.ts';
import { converge } from '../../../../src/engine/converge/converge.ts';
import { deleteDiskSnapshot, restoreDisk } from '../../../../src/operations/disk/disk.ts';
import { destroy } from '../../../../src/engine/lifecycle/destroy.ts';
import { exportDisk, listDisks } from '../../../../src/operations/disk/read.ts';
import { start, stop } from '../../../../src/engine/lifecycle/lifecycle.ts';
import { withCrashPoints } from '../../../crash/crash-ports.ts';
import { createCrashTrigger } from '../../../crash/crash-trigger.ts';
import { modelPorts } from '../../../fakes/model-ports.ts';
import { oneNode, reasonsOf, stateRequest, stoppedLab, upRequest, valueOf } from '../lab.ts';
import { diskFullPoliciesOf } from '../commit-spy.ts';

const old = 'paddock-reset-20251231T000000Z';
const before = 'paddock-before-restore-20260101T000000Z';

function request(changes = {}) {
  return { node: 'meta', path: '/data', snapshot: old, yes: true, signal: new AbortController().signal, ...changes };
}

function facts(fixture) {
  const [, text = ''] = [...fixture.host.files].find(([name]) => name.includes('/disks/')) ?? [];
  return JSON.parse(text);
}

function putSnapshots(fixture, names) {
  const [file = ''] = [...fixture.host.files].find(([name]) => name.includes('/disks/')) ?? [];
  const snapshots = names.map((name) => ({ name, takenAt: '2025-12-31T00:00:00.000Z' }));
  fixture.host.files.set(file, JSON.stringify({ ...facts(fixture), snapshots }));
}

/** A stopped node whose data disk was reformatted once. */
async function stopped(names = [old]) {
  const fixture = await stoppedLab(oneNode);
  putSnapshots(fixture, names);
  fixture.host.effects.length = 0;
  return fixture;
}

test('restore takes a backup snapshot first, so that it can be undone', async () => {
  const fixture = await stopped();
  const report = valueOf(await restoreDisk(fixture.ports, request()));
  expect(fixture.host.effects).toEqual([`snapshot ${before}`, `restore ${old}`]);
  expect([report.status, report.nodes[0]?.action]).toEqual(['complete', 'restored']);
  valueOf(await restoreDisk(fixture.ports, request({ snapshot: before })));
  expect(fixture.host.effects.at(-1)).toBe(`restore ${before}`);
  expect(facts(fixture).snapshots.map(({ name }) => name)).toEqual([old, before, `${before}-2`]);
});

test('restore expands the filesystem only if the snapshot predates a resize', async () => {
  const fixture = await stopped();
  const warnings = () => fixture.ports.seen.filter(({ kind }) => kind === 'warning');
  // The restored filesystem is still damaged, so the guest does not mount it.
  fixture.host.growthBlocker.set('data', 'unmounted');
  valueOf(await restoreDisk(fixture.ports, request()));
  valueOf(await converge(fixture.ports, upRequest(oneNode)));
  expect(warnings()).toEqual([]);
  valueOf(await stop(fixture.ports, stateRequest()));
  const grown = oneNode.replace('path: /data, size: 1GiB', 'path: /data, size: 2GiB');
  valueOf(await converge(fixture.ports, upRequest(grown, { command: 'resize', scope: ['meta'] })));
  fixture.host.growthBlocker.clear();
  valueOf(await converge(fixture.ports, upRequest(grown)));
  valueOf(await stop(fixture.ports, stateRequest()));
  valueOf(await restoreDisk(fixture.ports, request({ snapshot: before })));
  const { steps } = valueOf(await converge(fixture.ports, upRequest(grown)));
  expect(steps.at(-1)).toMatchObject({ kind: 'grow_guest_disks', state: 'complete' });
});

test('restore refuses a running VM and suggests the stop command', async () => {
  const fixture = await stopped();
  valueOf(await start(fixture.ports, stateRequest()));
  const effects = fixture.host.effects.length;
  expect(reasonsOf(await restoreDisk(fixture.ports, request()))).toEqual(['disk_in_use']);
  fixture.host.silent.add(fixture.store.history.at(-1)?.nodes['meta']?.uuid ?? '');
  expect(reasonsOf(await restoreDisk(fixture.ports, request()))).toEqual(['evidence_unknown']);
  expect(fixture.host.effects).toHaveLength(effects);
});

test.each([
  [{ node: 'nobody' }, 'unknown_node'],
  [{ path: '/none' }, 'unknown_disk'],
  [{ snapshot: 'none' }, 'unknown_snapshot'],
])('a restore of %o is refused', async (changes, reason) => {
  const fixture = await stopped();
  expect(reasonsOf(await restoreDisk(fixture.ports, request(changes)))).toEqual([reason]);
  expect(reasonsOf(await deleteDiskSnapshot(fixture.ports, request(changes)))).toEqual([reason]);
  expect(fixture.host.effects).toEqual([]);
});

test('restore and delete require confirmation', async () => {
  const fixture = await stopped();
  for (const answer of [{ kind: 'no_terminal' }, { kind: 'declined', typed: 'yes' }]) {
    const ports = modelPorts(fixture.host, { store: fixture.store, answer });
    for (const change of [restoreDisk, deleteDiskSnapshot]) {
      const refused = await change(ports, request({ yes: false }));
      expect(reasonsOf(refused)).toEqual([answer.kind === 'no_terminal' ? 'confirmation_required' : 'declined']);
    }
  }
  expect(fixture.host.effects).toEqual([]);
});

test('at the snapshot limit, restore is refused until a snapshot is deleted', async () => {
  const names = [old, ...Array.from({ length: maxSnapshots - 1 }, (_, index) => `s${index}`)];
  const fixture = await stopped(names);
  const refused = await restoreDisk(fixture.ports, request());
  expect(reasonsOf(refused)).toEqual(['snapshot_limit']);
  // The oldest snapshot is the restore target, and only the user can choose among the others.
  const advice = refused.ok ? [] : refused.failures.map((each) => describeFailure(each));
  expect(advice).toMatchObject([{ message: expect.stringContaining(`other than ${old}`), next: [['disk', 'list']] }]);
  expect(valueOf(await deleteDiskSnapshot(fixture.ports, request({ snapshot: 's0' }))).nodes[0]?.action).toBe(
    'snapshot_deleted',
  );
  expect(valueOf(await restoreDisk(fixture.ports, request())).status).toBe('complete');
});

test('on a full disk, deletion may prune old state versions, but restore does so only to record completed effects', async () => {
  const fixture = await stopped();
  expect(await diskFullPoliciesOf(fixture, (ports) => restoreDisk(ports, request()))).toEqual([
    'fail',
    'delete_old_versions',
  ]);
  expect(await diskFullPoliciesOf(fixture, (ports) => deleteDiskSnapshot(ports, request()))).toEqual([
    'delete_old_versions',
  ]);
});

test('an interrupted restore blocks start and resumes with its original backup', async () => {
  const fixture = await stopped();
  fixture.host.failing.set(`restore ${old}`, [
    { reason: 'vm_refused', node: 'meta', command: 'snapshot', detail: 'no space left' },
  ]);
  expect(valueOf(await restoreDisk(fixture.ports, request())).status).toBe('error');
  expect(reasonsOf(await start(fixture.ports, stateRequest()))).toEqual(['restore_unfinished']);
  expect(reasonsOf(await converge(fixture.ports, upRequest(oneNode)))).toEqual(['restore_unfinished']);
  expect(valueOf(await listDisks(fixture.ports)).disks[1]?.restoring).toBe(old);
  // A retained disk would look intact without its node. Deleting the disk is still allowed.
  const commits = fixture.store.history.length;
  for (const snapshot of [old, before])
    expect(reasonsOf(await deleteDiskSnapshot(fixture.ports, request({ snapshot })))).toEqual(['restore_unfinished']);
  expect(reasonsOf(await destroy(fixture.ports, stateRequest({ scope: ['meta'] })))).toEqual(['restore_unfinished']);
  expect(fixture.store.history).toHaveLength(commits);
  expect(valueOf(await restoreDisk(fixture.ports, request())).status).toBe('complete');
  expect(facts(fixture).snapshots.map(({ name }) => name)).toEqual([old, before]);
  expect(valueOf(await start(fixture.ports, stateRequest())).status).toBe('complete');
});

test.each([restoreDisk, deleteDiskSnapshot])(
  'a disk change killed at any point takes effect exactly once when rerun (%o)',
  async (change) => {
    const undisturbed = await stopped();
    valueOf(await change(undisturbed.ports, request()));
    for (let point = 1; ; point += 1) {
      const fixture = await stopped();
      const trigger = createCrashTrigger(point);
      const died = await Promise.race([change(withCrashPoints(fixture.ports, trigger), request()), trigger.death]);
      const left = fixture.store.history.at(-1);
      const isClosed = fixture.host.effects.length > 0 && left?.operation === null && left.fence.owner === null;
      if (typeof died !== 'string' || isClosed) break;
      const ports = modelPorts(fixture.host, { store: fixture.store, pid: 2 });
      expect([point, valueOf(await change(ports, request())).status]).toEqual([point, 'complete']);
      expect(facts(fixture).snapshots).toEqual(facts(undisturbed).snapshots);
    }
  },
);

test('attached and retained disks are listed with their snapshots', async () => {
  const fixture = await stopped();
  const listed = async () =>
    valueOf(await listDisks(fixture.ports)).disks.map(({ node, path, state, snapshots }) => [
      ...[node, path, state],
      snapshots.length,
    ]);
  expect(await listed()).toEqual([
    ['meta', null, 'attached', 0],
    ['meta', '/data', 'attached', 1],
  ]);
  valueOf(await destroy(fixture.ports, stateRequest()));
  expect(await listed()).toEqual([['meta', '/data', 'kept', 1]]);
  expect(reasonsOf(await restoreDisk(fixture.ports, request()))).toEqual(['disk_retained']);
});

test('export reads an unused disk or any snapshot, and never overwrites a file', async () => {
  const fixture = await stopped();
  const asked = { node: 'meta', path: '/data', format: 'qcow2', signal: new AbortController().signal };
  const commits = fixture.store.history.length;
  const waits = fixture.ports.seen.filter(({ kind }) => kind === 'waiting').length;
  valueOf(await exportDisk(fixture.ports, { ...asked, snapshot: null, to: '/home/u/now' }));
  expect(reasonsOf(await exportDisk(fixture.ports, { ...asked, snapshot: null, to: '/home/u/now' }))).toEqual([
    'export_exists',
  ]);
  // The second export did not report a wait.
  expect(fixture.ports.seen.filter(({ kind }) => kind === 'waiting')).toHaveLength(waits + 1);
  expect(fixture.store.history).toHaveLength(commits);
  valueOf(await start(fixture.ports, stateRequest()));
  const running = { ...asked, to: '/home/u/running' };
  expect(reasonsOf(await exportDisk(fixture.ports, { ...running, snapshot: null }))).toEqual(['disk_in_use']);
  expect(reasonsOf(await exportDisk(fixture.ports, { ...running, snapshot: 'none' }))).toEqual(['unknown_snapshot']);
  expect(valueOf(await exportDisk(fixture.ports, { ...running, snapshot: old })).file).toBe('/home/u/running');
  valueOf(await destroy(fixture.ports, stateRequest()));
  expect(valueOf(await exportDisk(fixture.ports, { ...asked, snapshot: null, to: '/home/u/kept' })).path).toBe('/data');
});

test('export reads a disk detached by a recreate while the node is running', async () => {
  const fixture = await stopped();
  const without = oneNode.replace(/vm_disks: \[.*?\]/u, 'vm_disks: []');
  valueOf(await converge(fixture.ports, upRequest(without, { command: 'recreate', scope: ['meta'] })));
  const { signal } = new AbortController();
  const asked = { node: 'meta', path: '/data', snapshot: null, format: 'qcow2', to: '/home/u/aside', signal };
  expect(valueOf(await exportDisk(fixture.ports, asked)).path).toBe('/data');
});

test('a manifest cannot request disk changes, and they apply only to committed instances', () => {
  const granted = Object.values(diskAuthorityTable).map((row) =>
    Object.entries(row).flatMap(([phase, authority]) => ('grant' in authority ? [phase] : [])),
  );
  expect(granted).toEqual([['committed'], ['committed']]);
});

test('a disk with an interrupted restore can be deleted with its node', async () => {
  const fixture = await stopped();
  fixture.host.failing.set(`restore ${old}`, [
    { reason: 'vm_refused', node: 'meta', command: 'snapshot', detail: 'no space left' },
  ]);
  valueOf(await restoreDisk(fixture.ports, request()));
  expect(valueOf(await destroy(fixture.ports, stateRequest({ deletePersistent: true }))).status).toBe('complete');
});

test.each([
  ['refused', 'unknown_snapshot', { snapshot: 'none' }, { kind: 'approved' }],
  ['declined at the prompt', 'declined', { yes: false }, { kind: 'declined', typed: 'no' }],
  ['refused', 'unknown_disk', { path: '/none', yes: false }, { kind: 'approved' }],
])('a disk change that is %s (%s) still recovers an interrupted operation', async (_how, reason, changes, answer) => {
  for (const change of [restoreDisk, deleteDiskSnapshot]) {
    const fixture = await stopped();
    const trigger = createCrashTrigger(6);
    await Promise.race([start(withCrashPoints(fixture.ports, trigger), stateRequest()), trigger.death]);
    const open = fixture.store.history.at(-1);
    expect([open?.operation?.command, open?.fence.owner === null]).toEqual(['start', false]);
    const effects = fixture.host.effects.length;
    const ports = modelPorts(fixture.host, { store: fixture.store, pid: 2, answer });
    expect(reasonsOf(await change(ports, request(changes)))).toEqual([reason]);
    const left = fixture.store.history.at(-1);
    expect([left?.operation, left?.fence.owner]).toEqual([null, null]);
    expect(fixture.host.effects).toHaveLength(effects);
  }
});

test('export refuses a target in the lab directory, where it would block purge', async () => {
  const fixture = await stopped();
  const { home } = fixture.ports.layout;
  for (const [snapshot, to] of [
    [null, `${home}/copy.qcow2`],
    [old, `${home}/disks/copy.qcow2`],
  ]) {
    const { signal } = new AbortController();
    const asked = { node: 'meta', path: '/data', snapshot, format: 'qcow2', to, signal };
    expect(await exportDisk(fixture.ports, asked)).toMatchObject({
      failures: [{ reason: 'path_in_home', path: to, home }],
    });
    expect(fixture.host.files.has(to)).toBe(false);
  }
});
