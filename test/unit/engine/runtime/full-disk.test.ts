import { expect, it } from 'vitest';
import { fail, failure, ok } from '../../../../src/core/errors/result.ts';
import { converge } from '../../../../src/engine/converge/converge.ts';
import { restart, start, stop } from '../../../../src/engine/lifecycle/lifecycle.ts';
import { orDiskFull } from '../../../../src/engine/steps/disk-full.ts';
import { lab, oneNode, startedLab, stateRequest, stoppedLab, upRequest } from '../lab.ts';
import { diskFullPoliciesOf, interceptCommits } from '../commit-spy.ts';

const full = failure('disk_full', { path: '/home/u/.paddock/state', mountPoint: '/home' });
const qemuImg = failure('command_failed', {
  command: { name: 'qemu-img', argv: [], exitStatus: 1, signal: null, timedOut: false, stderr: 'No space left' },
});

function withFreeSpace(freeBytes) {
  const { ports } = lab();
  const diskSpace = () => Promise.resolve(ok({ freeBytes, mountPoint: '/mnt' }));
  return { ...ports, resources: { ...ports.resources, diskSpace } };
}

it.each([
  [4096, failure('disk_full', { path: '/mnt/x.qcow2', mountPoint: '/mnt' })],
  [2 ** 30, qemuImg],
])('with %i bytes free, a failed image creation reports its cause', async (freeBytes, expected) => {
  const told = await orDiskFull({ ports: withFreeSpace(freeBytes) }, '/mnt/x.qcow2', fail(qemuImg));
  expect(told).toEqual(fail(expected));
});

it('on a full disk, stop may prune old state versions, but up does so only to record completed effects', async () => {
  const fixture = lab();
  expect(await diskFullPoliciesOf(fixture, (ports) => converge(ports, upRequest(oneNode)))).toEqual([
    'fail',
    'delete_old_versions',
  ]);
  expect(await diskFullPoliciesOf(fixture, (ports) => stop(ports, stateRequest()))).toEqual(['delete_old_versions']);
});

it.each([1, 2])('up leaves nothing behind and releases the lock if the disk is full at commit %i', async (commit) => {
  const fixture = await stoppedLab(oneNode);
  let commits = 0;
  fixture.store.beforeCommit = () => {
    commits += 1;
    if (commits === commit) fixture.store.failNext(full);
  };
  const effects = fixture.host.effects.length;
  const ended = await converge(fixture.ports, upRequest(oneNode));
  expect(ended).toMatchObject({ ok: false, failures: [{ ...full, left: 'nothing' }] });
  expect(fixture.host.effects).toHaveLength(effects);
  expect(fixture.store.history.at(-1)?.fence.owner).toBeNull();
});

it('a restart whose stop fails on a full disk is recorded and does not block later commands', async () => {
  const fixture = await startedLab(oneNode);
  const disk = { full: false };
  const roomy = interceptCommits(fixture, (whenFull) =>
    disk.full && whenFull !== 'delete_old_versions' ? full : null,
  );
  const stopVm = () => {
    disk.full = true;
    return Promise.resolve(
      fail(failure('guest_unwritten', { node: 'meta', file: null, noSpace: true, shutdownRequested: false })),
    );
  };
  const ports = { ...roomy, hypervisor: { ...roomy.hypervisor, stop: stopVm } };
  expect(await restart(ports, stateRequest())).toMatchObject({ ok: true, value: { status: 'error' } });
  expect(fixture.store.history.at(-1)).toMatchObject({ operation: null, fence: { owner: null } });
  expect(await start(fixture.ports, stateRequest())).toMatchObject({ ok: true, value: { status: 'complete' } });
});
