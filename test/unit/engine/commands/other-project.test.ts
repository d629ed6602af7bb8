import { createHash } from 'node:crypto';
import { mkdirSync, realpathSync, rmSync, symlinkSync, writeFileSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { beforeEach, expect, test } from 'vitest';
import { requireOwnData } from '../../../../src/api/selection/discard-guard.ts';
import { converge } from '../../../../src/engine/commands/nodes/apply.ts';
import { destroy, purge } from '../../../../src/engine/commands/nodes/destroy.ts';
import { importDisk } from '../../../../src/engine/commands/disks/import.ts';
import { deleteRetainedDisk } from '../../../../src/engine/commands/disks/disk.ts';
import { stop, suspend } from '../../../../src/engine/commands/nodes/lifecycle.ts';
import { restoreSnapshot } from '../../../../src/engine/commands/snapshots/restore.ts';
import { saveSnapshot } from '../../../../src/engine/commands/snapshots/save.ts';
import { deleteSnapshot } from '../../../../src/engine/commands/snapshots/snapshot.ts';
import { directories, labRegistry } from '../../../../src/host/state/lab-registry.ts';
import { temporaryDirectory } from '../../../fakes/temporary-directory.ts';
import { lab, oneNode, reasonsOf, stateRequest, twoNodes, upRequest, valueOf } from '../lab.ts';

const refused = ['lab_of_other_project'];
const { signal } = new AbortController();
let root;
let fixture;

/** The ports of a command that runs in `directory` and reaches the lab of `original`. */
function from(directory, selectedBy = 'directory', choice = {}) {
  const project = join(root, 'original');
  const selected = { name: 'default', home: '/h', project, selectedBy, manifest: null, ...choice };
  const location = { selected, cwd: join(root, directory), env: { HOME: root }, home: null };
  // The model's clock is unrelated to the times of real directories.
  const guardPorts = { store: fixture.store, directories: { ...directories, createdAtMs: () => null }, labRegistry };
  const discardGuard = (document, discarded) => requireOwnData(guardPorts, location, { state: document, discarded });
  return { ...fixture.ports, discardGuard };
}

function request(text, manifest, changes = {}) {
  const sha256 = createHash('sha256').update(text).digest('hex');
  return upRequest(text, { source: { kind: 'file', path: join(root, manifest), sha256 }, ...changes });
}

async function up(text, manifest, changes = {}) {
  valueOf(await converge(from(dirname(manifest)), request(text, manifest, changes)));
}

beforeEach(() => {
  root = realpathSync(temporaryDirectory('paddock-projects-'));
  fixture = lab();
  for (const project of ['original', 'copy', 'original/.worktrees/fix']) {
    mkdirSync(join(root, project, 'src'), { recursive: true });
    writeFileSync(join(root, project, 'paddock.yml'), oneNode);
  }
  mkdirSync(join(root, 'elsewhere'));
  symlinkSync(join(root, 'original'), join(root, 'link'));
});

const snapshot = { name: 's', scope: null, yes: true, signal };
const nothing = async () => undefined;
const save = async (ports) => valueOf(await saveSnapshot(ports, snapshot));

test.each([
  ['destroy', nothing, (ports) => destroy(ports, stateRequest())],
  ['purge', nothing, (ports) => purge(ports, stateRequest())],
  ['recreate', nothing, (ports) => converge(ports, request(oneNode, 'copy/paddock.yml', { command: 'recreate' }))],
  ['snapshot restore', save, (ports) => restoreSnapshot(ports, snapshot)],
  ['snapshot delete', save, (ports) => deleteSnapshot(ports, snapshot)],
  ['stop --force', (ports) => suspend(ports, stateRequest()), (ports) => stop(ports, stateRequest({ force: true }))],
  [
    'disk delete',
    (ports) => destroy(ports, stateRequest()),
    (ports) => deleteRetainedDisk(ports, { node: 'meta', path: '/data', yes: true, signal }),
  ],
  ...['/', '/data'].map((path) => [
    `disk import to ${path}`,
    (ports) => stop(ports, stateRequest()),
    (ports) => importDisk(ports, { node: 'meta', path, file: '/tmp/disk.qcow2', yes: true, signal }),
  ]),
  ['purge of retained disks', (ports) => destroy(ports, stateRequest()), (ports) => purge(ports, stateRequest())],
])('%s in a copy changes nothing, unless one lab is named', async (_name, prepare, command) => {
  await up(oneNode, 'original/paddock.yml');
  await prepare(from('original'));
  const before = [fixture.store.history.length, new Map(fixture.host.files)];
  expect(await command(from('copy'))).toMatchObject({
    failures: [{ reason: refused[0], owner: join(root, 'original'), directory: join(root, 'copy') }],
  });
  expect(reasonsOf(await command(from('copy', 'home', { ignored: { name: 'other', nameFrom: '--lab' } })))).toEqual([
    'lab_ambiguous',
  ]);
  expect([fixture.store.history.length, fixture.host.files]).toEqual(before);
  expect(valueOf(await command(from('copy', 'name'))).status).toBe('complete');
});

test.each([
  ['copy/src', refused],
  ['original/.worktrees/fix', refused],
  ['original/.worktrees/fix/src', refused],
  ['original', []],
  ['original/src', []],
  ['link/src', []],
  ['elsewhere', []],
])('destroy in %s gives %j', async (directory, reasons) => {
  await up(oneNode, 'original/paddock.yml');
  expect(reasonsOf(await destroy(from(directory), stateRequest()))).toEqual(reasons);
});

test('a copy is recognized by a manifest with another name', async () => {
  await up(oneNode, 'original/lab.yml');
  writeFileSync(join(root, 'elsewhere', 'lab.yml'), oneNode);
  expect(reasonsOf(await destroy(from('elsewhere'), stateRequest()))).toEqual(refused);
});

test('a lab whose project is gone can be destroyed from a copy', async () => {
  await up(oneNode, 'original/paddock.yml');
  rmSync(join(root, 'original'), { recursive: true });
  expect(reasonsOf(await destroy(from('copy'), stateRequest()))).toEqual([]);
});

test("adding a node to another project's lab gives no right to discard data there", async () => {
  await up(oneNode, 'original/paddock.yml');
  await up(twoNodes, 'copy/paddock.yml');
  expect(reasonsOf(await destroy(from('copy'), stateRequest()))).toEqual(refused);
  expect(reasonsOf(await destroy(from('copy/src'), stateRequest({ scope: ['node-1'] })))).toEqual(refused);
});

test('nodes that were created here from a manifest elsewhere can be purged', async () => {
  await up(oneNode, 'original/paddock.yml', { workingDirectory: join(root, 'copy') });
  expect(reasonsOf(await purge(from('copy'), stateRequest()))).toEqual([]);
});

test("a copy attaches the original's persistent disk only by name, and the disk stays protected", async () => {
  await up(oneNode, 'original/paddock.yml');
  valueOf(await destroy(from('original'), stateRequest()));
  expect(reasonsOf(await converge(from('copy'), request(oneNode, 'copy/paddock.yml')))).toEqual(refused);
  valueOf(await converge(from('copy', 'name'), request(oneNode, 'copy/paddock.yml')));
  expect(reasonsOf(await purge(from('copy'), stateRequest()))).toEqual(refused);
  expect(reasonsOf(await destroy(from('copy'), stateRequest({ deletePersistent: true })))).toEqual(refused);
});

test('commands that keep the data work in a copy', async () => {
  await up(oneNode, 'original/paddock.yml');
  await save(from('copy'));
  expect(valueOf(await stop(from('copy'), stateRequest())).status).toBe('complete');
});

test.each([
  ['elsewhere', refused],
  ['original/src', []],
])('a Vagrantfile in %s counts as a project only outside the owner', async (directory, reasons) => {
  await up(oneNode, 'original/paddock.yml');
  writeFileSync(join(root, directory, 'Vagrantfile'), '');
  expect(reasonsOf(await destroy(from(directory), stateRequest()))).toEqual(reasons);
});
