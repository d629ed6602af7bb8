import { describe, expect, test } from 'vitest';
import { converged, dataDisk, buildResource, planOf, uuidOf, buildLab, buildNode, withRecord } from './model-lab.ts';

const gib = 2 ** 30;
const pg = { ...dataDisk, id: 'pg', path: '/pg', persistent: true };
const both = { disks: [dataDisk, pg] };
const before = buildLab([buildNode('node-1', 11, { spec: both })]);
const running = converged(before);
const stopped = withVm(running, { power: 'stopped' });
const noDisks = { replaces: [], removes: [], keeps: [], setsAside: [], attaches: [], makes: [] };
const none = { starts: false, restarts: false, ...noDisks, introducedTo: null };

function withVm(state, outputs) {
  return withRecord(state, 'node-1', { vm: { ...state.nodes['node-1'].vm, outputs } });
}

function kept({ id, path, fs, sizeBytes }) {
  return {
    diskUuid: uuidOf(`kept ${id}`),
    node: 'node-1',
    disk: id,
    path,
    fs,
    virtualSizeBytes: sizeBytes,
    file: 'disks/kept.qcow2',
    retainedAt: '2026-01-02T03:04:05.678Z',
  };
}

function effectsOf(spec, state) {
  return planOf(buildLab([buildNode('node-1', 11, { spec: { ...both, ...spec } })]), state).nodes[0]?.actionEffects;
}

describe('effects', () => {
  test('create: reattaches disks retained under the same node name', () => {
    const makes = ['root disk', 'disk /data'];
    expect(effectsOf({}, null)).toEqual({ ...none, starts: true, makes: [...makes, 'disk /pg'] });
    const gone = withRecord({ ...running, retained: [kept(pg)] }, 'node-1', { phase: 'destroyed' });
    expect(effectsOf({}, gone)).toEqual({ ...none, starts: true, makes, attaches: ['disk /pg (disks/kept.qcow2)'] });
  });

  test('new host key: updates only the running control node', () => {
    const lab = buildLab([buildNode('node-1', 11), buildNode('node-2', 12)]);
    const image = buildLab([
      buildNode('node-1', 11, { spec: { image: 'other' } }),
      buildNode('node-2', 12, { spec: { image: 'other' } }),
    ]);
    const guest = { controlKey: null };
    const state = converged(lab);
    const held = { ...state.lab, controlKey: uuidOf('key') };
    const ready = withRecord({ ...state, lab: held }, 'node-1', { guest });
    const heard = (state, more = image) =>
      planOf(more, state).nodes.map(({ actionEffects }) => actionEffects.introducedTo);
    expect(heard(ready)).toEqual([null, 'node-1']);
    expect(heard(ready, lab)).toEqual([null, null]);
    expect(heard(withVm(ready, { power: 'stopped' }))).toEqual([null, null]);
    expect(heard(withRecord(ready, 'node-1', { guest: null }))).toEqual([null, null]);
    const earlier = { controlKey: uuidOf('earlier key') };
    expect(heard(withRecord(ready, 'node-1', { guest: earlier }))).toEqual([null, null]);
    const more = buildLab([buildNode('node-1', 11), buildNode('node-2', 12), buildNode('node-3', 13)]);
    expect(heard(ready, more)).toEqual([null, null, 'node-1']);
    expect(heard(ready, { ...more, adminAddress: '10.10.10.13' })).toEqual([null, null, null]);
  });

  test('resize: applies live, by restart or at the next start', () => {
    const keeps = ['root disk', 'disk /data', 'disk /pg'];
    expect(effectsOf({ cpus: 3 }, running)).toEqual({ ...none, keeps });
    expect(effectsOf({ cpus: 1 }, running)).toEqual({ ...none, restarts: true, keeps });
    expect(effectsOf({ cpus: 1 }, stopped)).toEqual({ ...none, keeps });
    expect(effectsOf({ cpus: 3 }, withVm(running, { maxCpus: 2 }))).toMatchObject({ restarts: true });
    expect(effectsOf({ disks: [{ ...dataDisk, sizeBytes: 256 * gib }, pg] }, running)).toEqual({ ...none, keeps });
  });

  test('recreate: keeps persistent disks and replaces or deletes the others', () => {
    const image = 'local-b';
    const replaces = ['root disk', 'disk /data'];
    expect(effectsOf({ image }, running)).toEqual({ ...none, restarts: true, replaces, keeps: ['disk /pg'] });
    expect(effectsOf({ image }, stopped)).toEqual({ ...none, starts: true, replaces, keeps: ['disk /pg'] });
    expect(effectsOf({ image, disks: [] }, running)).toEqual({
      ...none,
      restarts: true,
      replaces: ['root disk'],
      removes: ['disk /data'],
      setsAside: ['disk /pg'],
    });
  });

  test('recreate with a new path: retains the old disk and creates or reattaches another', () => {
    const moved = { ...pg, id: 'new', path: '/new' };
    const to = { image: 'local-b', disks: [dataDisk, moved] };
    const set = { ...none, restarts: true, replaces: ['root disk', 'disk /data'], setsAside: ['disk /pg'] };
    expect(effectsOf(to, running)).toEqual({ ...set, makes: ['disk /new'] });
    expect(effectsOf(to, { ...running, retained: [kept(moved)] })).toEqual({
      ...set,
      attaches: ['disk /new (disks/kept.qcow2)'],
    });
  });

  test('recreate with a newly persistent disk: prefers it to an older retained disk', () => {
    const disks = [{ ...dataDisk, persistent: true }, pg];
    expect(effectsOf({ image: 'local-b', disks }, { ...running, retained: [kept(dataDisk)] })).toEqual({
      ...none,
      restarts: true,
      replaces: ['root disk'],
      keeps: ['disk /data', 'disk /pg'],
    });
  });

  test('destroy: lists deleted and retained resources', () => {
    const gone = { ...none, removes: ['root disk', 'disk /data'], keeps: ['disk /pg'] };
    expect(planOf(buildLab([]), running).nodes[0]?.actionEffects).toEqual(gone);
    expect(effectsOf({}, withRecord(running, 'node-1', { phase: 'destroying' }))).toEqual(gone);
    const changed = withRecord(running, 'node-1', { phase: 'creating', vm: buildResource('vm', 'error') });
    expect(effectsOf({ cpus: 8 }, changed)).toEqual(gone);
  });
});

describe('disk changes', () => {
  test.each([
    [
      [{ ...dataDisk, sizeBytes: 256 * gib }, pg],
      'resize',
      { path: 'vm_disks[/data].size', from: '128GiB', to: '256GiB' },
    ],
    [
      [{ ...dataDisk, sizeBytes: 64 * gib }, pg],
      'recreate',
      { path: 'vm_disks[/data].size', from: '128GiB', to: '64GiB' },
    ],
    [[{ ...dataDisk, fs: 'xfs' }, pg], 'recreate', { path: 'vm_disks[/data].fs', from: 'auto', to: 'xfs' }],
    [
      [{ ...dataDisk, persistent: true }, pg],
      'unchanged',
      { path: 'vm_disks[/data].persistent', from: false, to: true },
    ],
    [[dataDisk, { ...pg, persistent: false }], 'recreate', { path: 'vm_disks[/pg].persistent', from: true, to: false }],
    [
      [pg],
      'unchanged',
      { path: 'vm_disks[/data]', from: { path: '/data', size: '128GiB', fs: 'auto', persistent: false }, to: null },
    ],
  ])('%j is %s', (disks, outcome, change) => {
    const plan = planOf(buildLab([buildNode('node-1', 11, { spec: { disks } })]), running);
    expect(plan.nodes[0]).toMatchObject({ outcome, changes: [change] });
  });
});
