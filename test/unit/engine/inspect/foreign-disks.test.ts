import { expect, test } from 'vitest';
import { describeFailure } from '../../../../src/core/errors/catalog.ts';
import { deleteDiskSnapshot, restoreDisk } from '../../../../src/operations/disk/disk.ts';
import { converge } from '../../../../src/engine/converge/converge.ts';
import { destroy } from '../../../../src/engine/lifecycle/destroy.ts';
import { exportDisk, listDisks } from '../../../../src/operations/disk/read.ts';
import { restart, start } from '../../../../src/engine/lifecycle/lifecycle.ts';
import { oneNode, startedLab, stateRequest, stoppedLab, twoNodes, upRequest, valueOf } from '../lab.ts';

const snapshot = 'paddock-reset-20251231T000000Z';

/** Images that reference external files, each with its expected message. */
const altered = [
  [{ backingFile: '/etc/shadow' }, 'has /etc/shadow as its backing file instead of none'],
  [{ externalDataFile: '/dev/sda' }, 'keeps its data in /dev/sda'],
  [{ format: 'raw' }, 'is raw instead of qcow2'],
];

/** Changes the image metadata of the disk with a matching path and returns that path. */
function alter(fixture, part, facts) {
  const [file = '', text = ''] = [...fixture.host.files].find(([name]) => name.includes(part)) ?? [];
  fixture.host.files.set(file, JSON.stringify({ ...JSON.parse(text), ...facts }));
  fixture.host.effects.length = 0;
  return file;
}

test.each(altered)('a data disk with %o is not attached, and the other node starts', async (facts, problem) => {
  for (const command of ['start', 'up']) {
    const fixture = await stoppedLab(twoNodes);
    const file = alter(fixture, '/disks/', facts);
    const report = valueOf(
      await (command === 'start' ? start(fixture.ports, stateRequest()) : converge(fixture.ports, upRequest(twoNodes))),
    );
    expect(report.status).toBe('partial');
    expect(report.failures.map(({ failure }) => failure)).toEqual([
      { reason: 'data_disk_broken', node: 'meta', path: '/data', file, problem },
    ]);
    expect(fixture.host.effects).toContain('launch node-1');
    expect(fixture.host.effects).not.toContain('launch meta');
  }
});

test.each([...altered, [{ backingFile: null }, 'has no image as its backing file']])(
  'a root disk with %o is not started',
  async (facts, problem) => {
    const fixture = await stoppedLab(twoNodes);
    alter(fixture, '/root.qcow2', facts);
    const report = valueOf(await start(fixture.ports, stateRequest()));
    const [failed, ...others] = report.failures.map(({ failure }) => failure);
    expect(others).toEqual([]);
    expect(failed).toMatchObject({ reason: 'image_chain_broken', node: 'meta' });
    expect(failed === undefined ? '' : describeFailure(failed).message).toContain(problem.replace(/ instead.*/, ''));
    expect(fixture.host.effects).not.toContain('launch meta');
  },
);

test.each(['/disks/', '/root.qcow2'])('a restart with a changed %s stops nothing', async (part) => {
  const fixture = await startedLab(twoNodes);
  alter(fixture, part, { backingFile: '/etc/shadow' });
  const reason = part === '/disks/' ? 'data_disk_broken' : 'image_chain_broken';
  const harder = twoNodes.replace('vm_mem: 256MiB', 'vm_mem: 384MiB');
  const resized = upRequest(harder, { command: 'resize', restart: true });
  for (const refused of [await restart(fixture.ports, stateRequest()), await converge(fixture.ports, resized)]) {
    expect(refused).toMatchObject({ failures: [{ reason, node: 'meta' }] });
  }
  expect(fixture.host.effects).toEqual([]);
});

test('a data disk that is marked corrupt is not attached', async () => {
  const fixture = await stoppedLab(oneNode);
  const file = alter(fixture, '/disks/', { corrupt: true });
  const report = valueOf(await start(fixture.ports, stateRequest()));
  const problem = 'is marked corrupt';
  expect(report.failures[0]?.failure).toEqual({
    reason: 'data_disk_broken',
    node: 'meta',
    path: '/data',
    file,
    problem,
  });
});

test.each(altered)('export, restore and delete refuse a data disk with %o', async (facts, problem) => {
  const fixture = await stoppedLab(oneNode);
  const snapshots = [{ name: snapshot, takenAt: '2025-12-31T00:00:00.000Z' }];
  const file = alter(fixture, '/disks/', { ...facts, snapshots });
  const { signal } = new AbortController();
  const request = { node: 'meta', path: '/data', snapshot, yes: true, signal };
  const refused = { ok: false, failures: [{ reason: 'data_disk_broken', path: '/data', file, problem }] };
  for (const of of [null, snapshot]) {
    const to = '/tmp/copy.qcow2';
    expect(await exportDisk(fixture.ports, { ...request, snapshot: of, format: 'qcow2', to })).toMatchObject(refused);
    expect(fixture.host.files.has(to)).toBe(false);
  }
  expect(await restoreDisk(fixture.ports, request)).toMatchObject(refused);
  expect(await deleteDiskSnapshot(fixture.ports, request)).toMatchObject(refused);
  expect(fixture.host.effects).toEqual([]);
  expect(valueOf(await listDisks(fixture.ports)).disks.find(({ path }) => path === '/data')?.problem).toBe(
    `${file} ${problem}`,
  );
});

test('a corrupt disk can still be exported', async () => {
  const fixture = await stoppedLab(oneNode);
  alter(fixture, '/disks/', { corrupt: true });
  const { signal } = new AbortController();
  const request = {
    node: 'meta',
    path: '/data',
    snapshot: null,
    format: 'qcow2',
    to: '/tmp/copy.qcow2',
    signal,
  };
  expect((await exportDisk(fixture.ports, request)).ok).toBe(true);
});

test.each(altered)('resize refuses a root or data disk with %o', async (facts, problem) => {
  for (const [part, reason] of [
    ['/disks/', 'data_disk_broken'],
    ['/root.qcow2', 'image_chain_broken'],
  ]) {
    const fixture = await startedLab(oneNode);
    alter(fixture, part, facts);
    const larger = upRequest(oneNode.replaceAll('1GiB', '2GiB'), { command: 'resize' });
    const report = valueOf(await converge(fixture.ports, larger));
    const [failed] = report.failures.map(({ failure }) => failure);
    expect(failed).toMatchObject({ reason });
    expect(failed === undefined ? '' : describeFailure(failed).message).toContain(problem.replace(/ instead.*/, ''));
  }
});

test.each(altered)('a retained disk with %o is not reused', async (facts, problem) => {
  const fixture = await stoppedLab(oneNode);
  valueOf(await destroy(fixture.ports, stateRequest()));
  const file = alter(fixture, '/disks/', facts);
  expect(await converge(fixture.ports, upRequest(oneNode))).toMatchObject({
    failures: [{ reason: 'data_disk_broken', node: 'meta', path: '/data', file, problem }],
  });
  expect(fixture.host.effects).toEqual([]);
});
