import { describe, expect, test } from 'vitest';
import { failure } from '../../../../src/core/errors/result.ts';
import { allResources } from '../../../../src/core/state/resources.ts';
import { converge } from '../../../../src/engine/converge/converge.ts';
import { lastState, startedLab, upRequest, valueOf } from '../lab.ts';
import { positionOf } from '../../../fakes/position.ts';

const node1 = (words) => `
all:
  vars: { vm_image: local-mini, vm_cpu: 1, vm_mem: 256MiB, vm_disk: 1GiB }
  hosts:
    10.10.10.10: { nodename: meta, vm_disks: [] }
    10.10.10.11: { nodename: node-1, ${words} }
`;
const before = node1(
  'vm_disks: [{ path: /data, size: 1GiB, persistent: true }, { path: /log, size: 1GiB }, { path: /old, size: 1GiB, persistent: true }]',
);
const after = node1(
  'vm_disk: 768MiB, vm_disks: [{ path: /data, size: 1GiB, persistent: true }, { path: /log, size: 1GiB }]',
);
const dying = [{ reason: 'qemu_exited', node: 'node-1', command: 'qemu', stderr: 'no', exitStatus: 1 }];

function recreate(fixture, text, changes = {}) {
  return converge(fixture.ports, upRequest(text, { command: 'recreate', scope: ['node-1'], ...changes }));
}

const nodeOf = (fixture) => lastState(fixture).nodes['node-1'];

async function runningLab(text = before) {
  const fixture = await startedLab(text);
  return { ...fixture, old: nodeOf(fixture) };
}

function diskUuid(record, disk) {
  return record.disks.find((resource) => resource.disk === disk)?.diskUuid;
}

describe('recreating one node', () => {
  test('keeps its address, port and persistent disk, and removes the superseded instance', async () => {
    const fixture = await runningLab();
    const others = [...fixture.host.vms.keys()].filter((uuid) => uuid !== fixture.old.uuid);
    const report = valueOf(await recreate(fixture, after));
    const now = nodeOf(fixture);
    expect(report).toMatchObject({ status: 'complete', nodes: [{ name: 'node-1', action: 'recreated', ready: true }] });
    expect(now.uuid).not.toBe(fixture.old.uuid);
    expect(now).toMatchObject({ phase: 'committed', address: fixture.old.address, sshPort: fixture.old.sshPort });
    expect(diskUuid(now, 'data')).toBe(diskUuid(fixture.old, 'data'));
    expect(diskUuid(now, 'log')).not.toBe(diskUuid(fixture.old, 'log'));
    expect(lastState(fixture).replacements).toEqual({});
    expect(lastState(fixture).retained.map(({ path }) => path)).toEqual(['/old']);
    expect([...fixture.host.vms.keys()]).toEqual([...others, now.uuid]);
    const files = [...fixture.host.files.keys()].join('\n');
    expect(files).toContain(String(diskUuid(fixture.old, 'old')));
    expect(files).not.toContain(String(diskUuid(fixture.old, 'log')));
    expect(files).not.toContain(fixture.old.uuid.slice(0, 8));
  });

  test('prepares the replacement before stopping the old VM, and deletes the old root disk last', async () => {
    const fixture = await runningLab();
    fixture.host.effects.length = 0;
    valueOf(await recreate(fixture, after));
    const at = (pattern) => positionOf(fixture.host.effects, pattern);
    expect(at(/write .*seed/u)).toBeLessThan(at(/^stop node-1/u));
    expect(at(/^stop node-1/u)).toBeLessThan(at(/^launch node-1/u));
    expect(at(/^ready node-1/u)).toBeLessThan(at(/^remove .*root/u));
  });
});

describe('a recreate that fails before the new VM has run', () => {
  test.each([
    ['create disk', /create .*root/u],
    ['seed', /write .*seed/u],
    ['launch', /^launch node-1/u],
    ['cont', /^cont node-1/u],
  ])('restores the old VM automatically (%s)', async (_, pattern) => {
    const fixture = await runningLab();
    const pid = fixture.host.vms.get(fixture.old.uuid)?.identity.pid;
    failOnce(fixture, pattern);
    const report = valueOf(await recreate(fixture, after));
    expect(report.status).toBe('error');
    expect(report.nodes).toMatchObject([{ name: 'node-1', action: 'failed', state: 'running' }]);
    expect(nodeOf(fixture)).toMatchObject({ uuid: fixture.old.uuid, phase: 'committed' });
    expect(fixture.host.vms.get(fixture.old.uuid)?.state).toBe('running');
    expect(fixture.host.vms.size).toBe(2);
    // A failure before the stop leaves the process alone. A later failure relaunches the same VM.
    const stopped = /launch|cont/u.test(String(pattern));
    expect(fixture.host.vms.get(fixture.old.uuid)?.identity.pid === pid).toBe(!stopped);
    expect(lastState(fixture)).toMatchObject({ replacements: {}, retained: [], operation: null });
    expect(lastState(fixture).lab?.applied['node-1']?.spec).toEqual(fixture.old.spec);
    expect(orphanedFiles(fixture)).toEqual([]);
  });
});

test('recreate does not kill a slow-stopping guest that has a persistent disk, and can be rerun', async () => {
  const fixture = await runningLab();
  const late = failure('guest_still_up', { node: 'node-1', waitedMs: 90_000 });
  fixture.host.failing.set('stop node-1', [late]);
  const report = valueOf(await recreate(fixture, after));
  expect(report).toMatchObject({ status: 'error', failures: [{ stage: 'stop_vm', failure: late }] });
  expect(nodeOf(fixture).uuid).toBe(fixture.old.uuid);
  expect(fixture.host.vms.get(fixture.old.uuid)?.state).toBe('running');
  expect(valueOf(await recreate(fixture, after))).toMatchObject({ status: 'complete' });
  expect(diskUuid(nodeOf(fixture), 'data')).toBe(diskUuid(fixture.old, 'data'));
});

describe('a recreate whose new guest is not ready', () => {
  test('keeps the old root disk until up finds the guest ready', async () => {
    const fixture = await runningLab();
    fixture.host.failing.set('ready node-1', [
      { reason: 'guest_not_ready', node: fixture.old.name, waitedMs: 1, lastError: 'no' },
    ]);
    expect(valueOf(await recreate(fixture, after)).status).toBe('error');
    expect(nodeOf(fixture).uuid).not.toBe(fixture.old.uuid);
    expect([...fixture.host.files.keys()].filter((file) => file.includes(fixture.old.folder))).not.toEqual([]);
    const recreating = lastState(fixture).events.findLast(({ kind }) => kind.startsWith('operation.'))?.operationId;
    const report = valueOf(await converge(fixture.ports, upRequest(after)));
    expect(report.status).toBe('complete');
    const repairs = [`recreate (operation ${recreating}) was finished: the superseded instance was removed`];
    expect(report.nodes.find(({ name }) => name === 'node-1')).toMatchObject({ action: 'none', repairs });
    expect(lastState(fixture).replacements).toEqual({});
    expect([...fixture.host.files.keys()].filter((file) => file.includes(fixture.old.folder))).toEqual([]);
  });

  test('keeps the superseded instance through a resize, which does not report it as removed', async () => {
    const fixture = await runningLab();
    await recreate(fixture, after, { wait: false });
    const larger = after.replace('vm_mem: 256MiB', 'vm_mem: 512MiB');
    const report = valueOf(await converge(fixture.ports, upRequest(larger, { command: 'resize', scope: ['node-1'] })));
    expect(report).toMatchObject({ status: 'complete', nodes: [{ repairs: [] }] });
    expect(lastState(fixture).replacements['node-1']?.superseded.map(({ uuid }) => uuid)).toEqual([fixture.old.uuid]);
  });

  test('keeps the old root disk with --no-wait, and the next recreate creates another instance', async () => {
    const fixture = await runningLab();
    expect(valueOf(await recreate(fixture, after, { wait: false })).nodes).toMatchObject([{ ready: false }]);
    expect(lastState(fixture).replacements['node-1']?.superseded.map(({ uuid }) => uuid)).toEqual([fixture.old.uuid]);
    const { uuid } = nodeOf(fixture);
    const report = valueOf(await recreate(fixture, after));
    expect(lastState(fixture).replacements).toEqual({});
    expect(nodeOf(fixture).uuid).not.toBe(uuid);
    expect(report.nodes).toMatchObject([{ action: 'recreated', ready: true, repairs: [] }]);
    expect([...fixture.host.files.keys()].filter((file) => file.includes(fixture.old.folder))).toEqual([]);
  });
});

describe('without --yes', () => {
  test('the prompt lists deleted and retained disks with their sizes and modification times', async () => {
    const fixture = await runningLab();
    const lines = [];
    const confirm = (question) => {
      lines.push(...question.lines, question.expected);
      return Promise.resolve({ kind: 'approved' });
    };
    valueOf(
      await converge(
        { ...fixture.ports, approver: { confirm } },
        upRequest(after, { command: 'recreate', scope: ['node-1'], yes: false }),
      ),
    );
    expect(lines).toEqual([
      'node node-1 (10.10.10.11)',
      '  deletes root disk, 1GiB, last written 2026-01-01 00:00 UTC, and makes a new one of 768MiB',
      '  deletes disk /log, 1GiB, last written 2026-01-01 00:00 UTC, and makes an empty one',
      '  keeps   persistent disk /data, 1GiB, last written 2026-01-01 00:00 UTC',
      '  keeps   persistent disk /old, 1GiB, last written 2026-01-01 00:00 UTC, set aside: to reattach it, add its path or name to the manifest and recreate again',
      'node-1',
    ]);
  });
});

function failOnce(fixture, pattern) {
  const get = fixture.host.failing.get.bind(fixture.host.failing);
  let failed = false;
  fixture.host.failing.get = (effect) => {
    if (failed || !pattern.test(effect) || effect.includes('meta')) return get(effect);
    failed = true;
    return dying;
  };
}

function orphanedFiles(fixture) {
  const known = Object.values(lastState(fixture).nodes).flatMap((record) => [
    record.folder,
    ...allResources(record).flatMap((resource) => resource.file ?? []),
  ]);
  return [...fixture.host.files.keys()].filter((file) => !known.some((path) => file.includes(path)));
}
