import { expect, test } from 'vitest';
import { fail, failure } from '../../../../src/core/errors/result.ts';
import { knowsPeer } from '../../../../src/core/guest/pending.ts';
import { destroy } from '../../../../src/engine/lifecycle/destroy.ts';
import { retryCommands } from '../../../../src/ui/outcomes.ts';
import { modelTemplateRoot } from '../../../fakes/model-templates.ts';
import { cachedRecreate, cachedUp, labWithCacheOf, withTimes } from '../cached-lab.ts';
import { copyInto, otherLab, sendFrozen } from '../copy.ts';
import { lab, stateRequest, valueOf } from '../lab.ts';
import { apply, withSteps } from '../provision/steps-lab.ts';

const manifestWith = (last) => withSteps(['name: slow, run: one', `name: last, run: ${last}`]);
const [manifest, edited] = [manifestWith('two'), manifestWith('three')];
const unloadable = [failure('saved_memory_unusable', { node: 'db-1', problem: 'x' })];

const stateOf = ({ store }) => store.history.at(-1);
const dataDisk = (it) => stateOf(it).nodes.meta.disks[0];
const dataFiles = ({ host }) => [...host.files.keys()].filter((file) => file.includes('/disks/'));
const running = ({ host }) => [...host.vms].flatMap(([uuid, { state }]) => (state === 'running' ? uuid : [])).sort();
const current = (it) => Object.values(stateOf(it).nodes).map(({ uuid }) => uuid);
const templateFiles = ({ host }) => [...host.files.keys()].filter((file) => file.startsWith(modelTemplateRoot));

function withFullDisk({ ports }, node) {
  const writeSeed = async (permit, ...args) =>
    permit.node === node
      ? fail(failure('disk_full', { path: '/x', mountPoint: '/' }))
      : ports.nodeFiles.writeSeed(permit, ...args);
  return { ...ports, nodeFiles: { ...ports.nodeFiles, writeSeed } };
}

async function builtLab() {
  const it = lab();
  valueOf(await cachedUp(withTimes(it.ports), manifest));
  it.host.steps.runs.length = 0;
  return it;
}

test('the whole lab starts from the last checkpoint that fits, and keeps its ports', async () => {
  const it = await builtLab();
  const before = stateOf(it);
  const report = valueOf(await cachedRecreate(it.ports, edited, { deletePersistent: true }));
  expect(report).toMatchObject({
    status: 'complete',
    nodes: [{ action: 'recreated' }, { action: 'recreated' }],
    cache: { result: 'prefix', saved: null, notSaved: 'quick_steps' },
    retained: [],
  });
  expect(it.host.steps.runs).toEqual(['meta last', 'db-1 last']);
  expect(stateOf(it).nodes.meta.sshPort).toBe(before.nodes.meta.sshPort);
  expect([stateOf(it).lab.id, stateOf(it).replacements]).toEqual([before.lab.id, {}]);
  expect(running(it)).toEqual(current(it).sort());
  expect(dataFiles(it)).toEqual([expect.stringContaining(dataDisk(it).diskUuid)]);
  expect(dataDisk(it).diskUuid).not.toBe(before.nodes.meta.disks[0].diskUuid);
});

test('a node with a kept disk boots, the others start from the boot checkpoint, and nothing is saved', async () => {
  const it = await builtLab();
  const [disk, templates] = [dataDisk(it), templateFiles(it)];
  const { cache } = valueOf(await cachedRecreate(it.ports, edited));
  expect(cache).toMatchObject({ booted: [{ node: 'meta', disks: ['/data'] }], saved: null, notSaved: 'part_of_lab' });
  expect(it.host.steps.runs).toEqual(['meta slow', 'db-1 slow', 'meta last', 'db-1 last']);
  expect(Object.values(stateOf(it).nodes).map(({ origin }) => origin !== undefined)).toEqual([false, true]);
  expect([dataDisk(it).diskUuid, templateFiles(it)]).toEqual([disk.diskUuid, templates]);
});

test('the control node receives the key of a rebuilt node while that node is set up', async () => {
  const it = await builtLab();
  const awaitReady = async (...args) => {
    await expect.poll(() => knowsPeer(stateOf(it).nodes.meta, stateOf(it).nodes['db-1'])).toBe(true);
    return it.ports.guest.awaitReady(...args);
  };
  const oldKey = stateOf(it).nodes['db-1'].hostKey.outputs.publicKey;
  const ports = { ...it.ports, guest: { ...it.ports.guest, awaitReady } };
  expect(valueOf(await cachedRecreate(ports, manifest, { scope: ['db-1'] })).status).toBe('complete');
  expect(stateOf(it).nodes['db-1'].hostKey.outputs.publicKey).not.toBe(oldKey);
});

test('a selected node that keeps a disk skips the cache', async () => {
  const it = await builtLab();
  const { cache } = valueOf(await cachedRecreate(it.ports, manifest, { scope: ['meta'] }));
  expect(cache).toMatchObject({ result: 'skipped', reason: 'persistent_disk' });
});

test('one node starts from the boot checkpoint, whatever has changed on the others', async () => {
  const it = await builtLab();
  const { meta } = stateOf(it).nodes;
  const text = manifest.replace('nodename: meta,', 'nodename: meta, vm_mem: 512MiB,');
  const { cache } = valueOf(await cachedRecreate(it.ports, text, { scope: ['db-1'] }));
  expect(cache).toMatchObject({ result: 'prefix', notSaved: 'part_of_lab' });
  expect(it.host.steps.runs).toEqual(['db-1 slow', 'db-1 last']);
  expect(stateOf(it).nodes.meta).toMatchObject({ uuid: meta.uuid, process: meta.process });
});

test('a playbook on the control node runs again for each rebuild of another node', async () => {
  const text = withSteps(['name: p, hosts: db, playbook: site.yml, run_on: control']);
  const it = lab();
  valueOf(await cachedUp(it.ports, text));
  for (const count of [2, 3]) {
    expect(valueOf(await cachedRecreate(it.ports, text, { scope: ['db-1'] })).cache.result).toBe('prefix');
    expect(it.host.steps.runs).toHaveLength(count);
  }
});

test.each([
  ['another size', 'nodename: db-1, vm_mem: 512MiB', 'db-1', 'nodes_changed'],
  ['no checkpoint of its own', 'nodename: db-2', 'db-2', 'no_template'],
])('a node with %s boots', async (_, host, name, reason) => {
  const it = labWithCacheOf(await builtLab());
  const text = manifest.replace('nodename: db-1', host);
  valueOf(await apply(it.ports, text));
  const { cache } = valueOf(await cachedRecreate(it.ports, text, { scope: [name] }));
  expect([cache, stateOf(it).nodes[name].origin]).toMatchObject([{ result: 'miss', reason }, undefined]);
});

test('a node from the template of another lab keeps its MAC addresses in a copy', async () => {
  const source = await builtLab();
  const it = labWithCacheOf(source);
  valueOf(await apply(it.ports, manifest));
  valueOf(await cachedRecreate(it.ports, manifest, { scope: ['db-1'] }));
  const seeds = [stateOf(it).lab.id, stateOf(source).lab.id];
  expect(new Set(seeds).size).toBe(2);
  const target = otherLab();
  const frozen = await sendFrozen(it, target);
  valueOf(await copyInto(target.ports, frozen));
  expect(Object.values(stateOf(target).nodes).map(({ macSeed }) => macSeed)).toEqual(seeds);
});

test.each([
  ['the whole lab', { deletePersistent: true }, false],
  ['a lab with a kept disk', {}, true],
])('%s boots if the memory cannot be loaded, after one question', async (_, changes, keepsDisk) => {
  const it = await builtLab();
  const disk = dataDisk(it);
  it.host.failing.set('load db-1', unloadable);
  let questions = 0;
  const approver = { ...it.ports.approver, confirm: async () => ((questions += 1), { kind: 'approved' }) };
  const report = valueOf(await cachedRecreate({ ...it.ports, approver }, edited, { ...changes, yes: false }));
  expect(report).toMatchObject({ status: 'complete', cache: { reason: 'template_unusable' }, retained: [] });
  expect([questions, it.host.steps.runs.length, running(it)]).toEqual([1, 4, current(it).sort()]);
  expect(dataDisk(it).diskUuid === disk.diskUuid).toBe(keepsDisk);
  expect([dataFiles(it).length, stateOf(it).nodes.meta.origin]).toEqual([1, undefined]);
});

test('a template survives a host on which no VM starts', async () => {
  const it = await builtLab();
  const before = templateFiles(it);
  const launch = async () => fail(failure('file_error', { path: '/qemu', doing: 'run it', code: 'ENOMEM' }));
  const broken = { ...it.ports, hypervisor: { ...it.ports.hypervisor, launch } };
  const failed = valueOf(await cachedRecreate(broken, manifest, { deletePersistent: true }));
  expect([failed.status, failed.cache.result, templateFiles(it)]).toEqual(['error', 'miss', before]);
  const report = valueOf(await cachedUp(labWithCacheOf(it).ports, manifest));
  expect(report).toMatchObject({ status: 'complete', cache: { result: 'hit' } });
});

test('a template is deleted once a plain boot has worked', async () => {
  const it = await builtLab();
  const before = valueOf(await it.ports.templates.list());
  it.host.failing.set('load db-1', unloadable);
  valueOf(await cachedRecreate(it.ports, manifest));
  expect(valueOf(await it.ports.templates.list())).toHaveLength(before.length - 1);
});

test('a persistent disk from an unusable template is not kept', async () => {
  const source = await builtLab();
  const it = labWithCacheOf(source);
  valueOf(await apply(it.ports, manifest.replace(', persistent: true', '').replace('/data', '/old')));
  it.host.failing.set('load db-1', unloadable);
  const report = valueOf(await cachedRecreate(it.ports, manifest));
  expect(report).toMatchObject({ status: 'complete', cache: { reason: 'template_unusable' }, retained: [] });
  expect([dataFiles(it).length, dataDisk(it).outputs.reattached]).toEqual([1, undefined]);
});

test('no node is replaced unless the files of all are complete', async () => {
  const it = await builtLab();
  const before = current(it);
  const report = valueOf(await cachedRecreate(withFullDisk(it, 'db-1'), edited, { deletePersistent: true }));
  expect([report.status, current(it), running(it)]).toEqual(['error', before, before.toSorted()]);
  expect(dataFiles(it)).toEqual([expect.stringContaining(dataDisk(it).diskUuid)]);
});

test('--delete-persistent lists and deletes the retained disks of the recreated nodes', async () => {
  const it = await builtLab();
  valueOf(await destroy(it.ports, stateRequest({ scope: ['meta'] })));
  const asked = [];
  const approver = { ...it.ports.approver, confirm: async ({ lines }) => (asked.push(...lines), { kind: 'approved' }) };
  const changes = { deletePersistent: true, yes: false };
  valueOf(await cachedRecreate({ ...it.ports, approver }, manifest, { ...changes, scope: ['db-1'] }));
  expect([stateOf(it).retained.length, asked.filter((line) => line.includes('/data'))]).toEqual([1, []]);
  const report = valueOf(await cachedRecreate({ ...it.ports, approver }, manifest, changes));
  expect(report).toMatchObject({ status: 'complete', retained: [] });
  expect(asked).toContainEqual(expect.stringMatching(/deletes persistent disk \/data/u));
  expect(dataFiles(it)).toHaveLength(1);
});

test.each([
  [{ deletePersistent: true }, 'recreate --cache --delete-persistent'],
  [{}, 'recreate --cache'],
  [{ scope: ['db-1'] }, 'recreate --cache db-1'],
])('after a failed step of a recreate with %j, the next command is %s', async (changes, next) => {
  const it = await builtLab();
  it.host.steps.ends.set('db-1 last', [{ kind: 'exit', status: 1 }]);
  const report = valueOf(await cachedRecreate(it.ports, edited, changes));
  expect(retryCommands('recreate', report, { arguments: [], options: {} })).toEqual([next.split(' ')]);
});

test('the retry of a failed recreate with --delete-persistent keeps its nodes', async () => {
  const it = await builtLab();
  const options = { deletePersistent: true, cache: true };
  const report = valueOf(await cachedRecreate(withFullDisk(it, 'meta'), manifest, { ...options, scope: ['meta'] }));
  const retry = retryCommands('recreate', report, { arguments: ['meta'], options });
  expect(retry).toEqual([['recreate', '--cache', '--delete-persistent', 'meta']]);
});

test.each([
  { refused: 'a.test.cdn.test', added: 'a.test.cdn.test', isHit: false },
  { refused: 'a.test.cdn.test', added: 'b.test', isHit: true },
  { refused: 'motd.ubuntu.com', added: 'motd.ubuntu.com', isHit: false },
  { refused: 'gcr.io', added: '', isHit: false },
])('a template with a refusal: %j', async ({ refused, added, isHit }) => {
  const listing = (entry) => withSteps(['name: slow, run: one'], { vars: `vm_internet: [packages, a.test, ${entry}]` });
  const { ports, host } = lab();
  const log = [{ destination: refused, protocol: 'dns', count: 1, lastAt: '1970-01-01T00:00:00Z' }];
  const labSwitch = { ...ports.labSwitch, readRefusals: async () => [log] };
  valueOf(await cachedUp(withTimes({ ...ports, labSwitch }), listing('')));
  host.steps.runs.length = 0;
  valueOf(await cachedRecreate(ports, listing(added), { deletePersistent: true }));
  expect(host.steps.runs).toEqual(isHit ? [] : ['meta slow', 'db-1 slow']);
});
