import { expect, test } from 'vitest';
import { fail, ok } from '../../../../src/core/errors/result.ts';
import { destroy } from '../../../../src/engine/lifecycle/destroy.ts';
import { importDisk } from '../../../../src/operations/disk/import.ts';
import { exportDisk } from '../../../../src/operations/disk/read.ts';
import { restoreDisk } from '../../../../src/operations/disk/disk.ts';
import { start, stop, suspend } from '../../../../src/engine/lifecycle/lifecycle.ts';
import { saveSnapshot } from '../../../../src/operations/snapshot/save.ts';
import { modelPorts } from '../../../fakes/model-ports.ts';
import { oneNode, reasonsOf, startedLab, stateRequest, valueOf } from '../lab.ts';

const { signal } = new AbortController();
const request = (path, changes = {}) => ({ node: 'meta', path, file: '/tmp/d.qcow2', yes: true, signal, ...changes });
const paths = ['/', '/data'];

async function prepared(command = stop, manifest = oneNode) {
  const fixture = await startedLab(manifest);
  valueOf(await command(fixture.ports, stateRequest()));
  fixture.host.effects.length = 0;
  return fixture;
}

function withFile({ ports }, facts) {
  const inspectFile = async (file) => ok({ ...valueOf(await ports.images.inspectFile(file)), ...facts });
  return { ...ports, images: { ...ports.images, inspectFile } };
}

const importedFiles = ({ host }) =>
  [...host.files].filter(([, text]) => text.includes('importedFrom')).map(([name]) => name);
const dataOutputs = ({ store }) => store.history.at(-1).nodes.meta.disks[0].outputs;

test.each([
  ['/', '/root.qcow2'],
  ['/data', '/disks/'],
])('an import to %s replaces only that disk', async (path, file) => {
  const fixture = await prepared();
  const report = valueOf(await importDisk(fixture.ports, request(path)));
  expect(report).toMatchObject({ status: 'complete', nodes: [{ action: 'disk_imported', state: 'stopped' }] });
  expect(importedFiles(fixture)).toEqual([expect.stringContaining(file)]);
  expect(valueOf(await start(fixture.ports, stateRequest())).status).toBe('complete');
});

test('imported data is never reformatted, and only a smaller file system is grown', async () => {
  const fixture = await prepared();
  const { virtualSizeBytes } = dataOutputs(fixture);
  valueOf(await importDisk(withFile(fixture, { virtualSizeBytes }), request('/data')));
  expect([dataOutputs(fixture).restored, dataOutputs(fixture).growthDue]).toEqual([true, undefined]);
  valueOf(await importDisk(fixture.ports, request('/data')));
  expect(dataOutputs(fixture)).toMatchObject({ growthDue: true, virtualSizeBytes });
});

test.each([
  ['disk_in_use', start, oneNode],
  ['node_suspended', suspend, oneNode],
  ['node_protected', stop, `${oneNode}      vm_protect: true\n`],
])('an import is refused with %s', async (reason, command, manifest) => {
  const fixture = await prepared(command, manifest);
  for (const path of paths) expect(reasonsOf(await importDisk(fixture.ports, request(path)))).toEqual([reason]);
  expect(fixture.host.effects).toEqual([]);
});

test('an import needs an existing disk of an existing node', async () => {
  expect(reasonsOf(await importDisk((await prepared()).ports, request('/other')))).toEqual(['unknown_disk']);
  const { ports } = await prepared(destroy);
  expect(await importDisk(ports, request('/'))).toMatchObject({ ok: false });
  const exported = await exportDisk(ports, { ...request('/'), snapshot: null, format: 'raw', to: '/tmp/out' });
  expect(reasonsOf(exported)).toEqual(['not_created']);
});

test.each([
  ['/data', { virtualSizeBytes: 2 ** 42 }],
  ['/', { virtualSizeBytes: 2 ** 42 }],
  ['/', { hasBootRecord: false }],
])('%s refuses a file with %o', async (path, facts) => {
  const fixture = await prepared();
  expect(reasonsOf(await importDisk(withFile(fixture, facts), request(path)))).toEqual(['disk_import_refused']);
  expect(fixture.host.effects).toEqual([]);
});

test('an import asks first', async () => {
  const { host, store } = await prepared();
  const ports = modelPorts(host, { store, answer: { kind: 'no_terminal' } });
  for (const path of paths)
    expect(reasonsOf(await importDisk(ports, request(path, { yes: false })))).toEqual(['confirmation_required']);
  expect(host.effects).toEqual([]);
});

test.each(paths)('a failed import to %s leaves a node that starts', async (path) => {
  const fixture = await prepared();
  const importImage = async () => fail({ reason: 'file_error', path: '/x', doing: 'write', code: 'ENOSPC' });
  const ports = { ...fixture.ports, hypervisor: { ...fixture.ports.hypervisor, importImage } };
  expect(valueOf(await importDisk(ports, request(path))).failures).toMatchObject([
    { failure: { reason: 'disk_full' } },
  ]);
  expect(valueOf(await start(fixture.ports, stateRequest())).status).toBe('complete');
});

test('export and restore take the plain name of a lab snapshot', async () => {
  const fixture = await prepared();
  valueOf(await saveSnapshot(fixture.ports, { ...stateRequest(), name: 'installed', diskOnly: true }));
  const snapshots = [{ name: 'paddock-snapshot-installed', takenAt: '2025-12-31T00:00:00.000Z' }];
  for (const [name, text] of fixture.host.files) {
    if (/root\.qcow2|\/disks\//u.test(name))
      fixture.host.files.set(name, JSON.stringify({ ...JSON.parse(text), snapshots }));
  }
  const exportAs = (snapshot) =>
    exportDisk(fixture.ports, { ...request('/'), snapshot, format: 'raw', to: '/tmp/out' });
  expect(reasonsOf(await exportAs('other'))).toEqual(['unknown_snapshot']);
  expect(valueOf(await exportAs('installed'))).toMatchObject({ path: '/', snapshot: 'installed' });
  valueOf(await restoreDisk(fixture.ports, request('/data', { snapshot: 'installed' })));
  expect(fixture.host.effects.at(-1)).toBe('restore paddock-snapshot-installed');
});
