import { expect, test } from 'vitest';
import { describeFailure } from '../../../../src/core/errors/catalog.ts';
import { deleteDiskSnapshot, restoreDisk } from '../../../../src/operations/disk/disk.ts';
import { converge } from '../../../../src/engine/converge/converge.ts';
import { destroy } from '../../../../src/engine/lifecycle/destroy.ts';
import { exportDisk } from '../../../../src/operations/disk/read.ts';
import { restart, start } from '../../../../src/engine/lifecycle/lifecycle.ts';
import { status } from '../../../../src/engine/inspect/status.ts';
import { warningText } from '../../../fakes/warning-text.ts';
import { oneNode, reasonsOf, startedLab, stateRequest, stoppedLab, upRequest, valueOf } from '../lab.ts';

const nonPersistent = oneNode.replace(', persistent: true', '');
const { signal } = new AbortController();

/** Truncates the first file with a matching path and returns that path. */
function cut(fixture, part) {
  const [file = '', facts = ''] = [...fixture.host.files].find(([name]) => name.includes(part)) ?? [];
  fixture.host.files.set(file, facts.replace('{', '{"cutOff":true,'));
  return file;
}

function repair(fixture, file) {
  fixture.host.files.set(file, (fixture.host.files.get(file) ?? '').replace('"cutOff":true,', ''));
}

async function warningsOf(fixture) {
  return valueOf(await status(fixture.ports, { scope: null })).nodes[0]?.warnings.map(warningText) ?? [];
}

function suggestedCommands(refused) {
  return refused.ok ? [] : refused.failures.flatMap((each) => describeFailure(each).next);
}

const exporting = ['disk', 'export', 'meta', '/data', 'meta-data.qcow2'];

test.each([
  ['a persistent disk', oneNode, '/disks/', '/data', null, [exporting]],
  ['a non-persistent disk', nonPersistent, '/disks/', '/data', 'recreate', [exporting]],
  ['a root disk', oneNode, '/root.qcow2', null, 'recreate', [['recreate', 'meta']]],
])('truncating %s blocks start until the file is repaired', async (...words) => {
  const [, text, part, path, remedy, next] = words;
  const fixture = await stoppedLab(text);
  const file = cut(fixture, part);
  const larger = text.replace('vm_disk: 1GiB', 'vm_disk: 2GiB');
  const refused = [
    await start(fixture.ports, stateRequest()),
    await restart(fixture.ports, stateRequest()),
    await converge(fixture.ports, upRequest(text)),
    await converge(fixture.ports, upRequest(larger, { command: 'resize' })),
  ];
  for (const each of refused) {
    expect(each).toMatchObject({ failures: [{ reason: 'disk_cut_off', node: 'meta', path, file, remedy }] });
    expect(suggestedCommands(each)).toEqual(next);
  }
  expect(fixture.host.effects).toEqual([]);
  expect(await warningsOf(fixture)).toEqual([expect.stringContaining(`is truncated (${file})`)]);
  repair(fixture, file);
  expect(await warningsOf(fixture)).toEqual([]);
  valueOf(await start(fixture.ports, stateRequest()));
});

test('the suggested commands export the remaining data and recreate the node', async () => {
  const fixture = await stoppedLab(nonPersistent);
  cut(fixture, '/root.qcow2');
  cut(fixture, '/disks/');
  const to = '/tmp/meta-data.qcow2';
  valueOf(
    await exportDisk(fixture.ports, { node: 'meta', path: '/data', snapshot: null, format: 'qcow2', to, signal }),
  );
  valueOf(await converge(fixture.ports, upRequest(nonPersistent, { command: 'recreate' })));
  expect(await warningsOf(fixture)).toEqual([]);
});

test('a replacement instance never reuses a truncated disk, and no suggested command needs the disk', async () => {
  const fixture = await stoppedLab(oneNode);
  cut(fixture, '/root.qcow2');
  const file = cut(fixture, '/disks/');
  const expected = { failures: [{ reason: 'disk_cut_off', node: 'meta', path: '/data', file, remedy: null }] };
  expect(suggestedCommands(await start(fixture.ports, stateRequest()))).toEqual([exporting]);
  expect(await converge(fixture.ports, upRequest(oneNode, { command: 'recreate' }))).toMatchObject(expected);
  expect(fixture.host.effects).toEqual([]);
  valueOf(await destroy(fixture.ports, stateRequest({ scope: ['meta'] })));
  fixture.host.effects.length = 0;
  const refused = await converge(fixture.ports, upRequest(oneNode));
  expect(refused).toMatchObject({ failures: [{ reason: 'kept_disk_lost', file, problem: 'cut_off' }] });
  // The remaining data is exported before the disk is deleted.
  expect(suggestedCommands(refused)).toEqual([
    [...exporting, '--retained'],
    ['disk', 'delete', 'meta', '/data'],
  ]);
  expect(fixture.host.effects).toEqual([]);
});

test('snapshots of a truncated disk cannot be changed, because a write would hide the truncation', async () => {
  const fixture = await stoppedLab(oneNode);
  cut(fixture, '/disks/');
  const request = { node: 'meta', path: '/data', snapshot: 'any', yes: true, signal };
  expect(reasonsOf(await restoreDisk(fixture.ports, request))).toEqual(['disk_cut_off']);
  expect(reasonsOf(await deleteDiskSnapshot(fixture.ports, request))).toEqual(['disk_cut_off']);
  expect(fixture.host.effects).toEqual([]);
});

test('the disk of a running VM is not inspected', async () => {
  const fixture = await startedLab(oneNode);
  cut(fixture, '/disks/');
  expect(await warningsOf(fixture)).toEqual([]);
  expect((await converge(fixture.ports, upRequest(oneNode))).ok).toBe(true);
});

test('the disk of a killed VM is inspected', async () => {
  const fixture = await startedLab(oneNode);
  fixture.host.vms.clear();
  cut(fixture, '/disks/');
  expect(reasonsOf(await start(fixture.ports, stateRequest()))).toEqual(['disk_cut_off']);
});

test('the whole node must be rebuilt if a persistent disk is also missing', async () => {
  const fixture = await stoppedLab(oneNode);
  cut(fixture, '/root.qcow2');
  fixture.host.files.delete([...fixture.host.files.keys()].find((name) => name.includes('/disks/')) ?? '');
  const again = ['destroy', 'meta'];
  expect(suggestedCommands(await start(fixture.ports, stateRequest()))).toEqual([again, again]);
  valueOf(await destroy(fixture.ports, stateRequest({ scope: ['meta'] })));
  valueOf(await converge(fixture.ports, upRequest(oneNode)));
  expect(await warningsOf(fixture)).toEqual([]);
});
