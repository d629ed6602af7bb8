import { expect, test, vi } from 'vitest';
import { frozenFiles, frozenLabSchema } from '../../../../src/core/copy/model.ts';
import { fail, failure, ok } from '../../../../src/core/errors/result.ts';
import { converge } from '../../../../src/engine/converge/converge.ts';
import { startCopy } from '../../../../src/engine/copies/copy.ts';
import { exportLab } from '../../../../src/operations/copies/export.ts';
import { copyForManifest } from '../../../../src/engine/copies/up-from.ts';
import { destroy } from '../../../../src/engine/lifecycle/destroy.ts';
import { start, stop, suspend } from '../../../../src/engine/lifecycle/lifecycle.ts';
import { saveSnapshot } from '../../../../src/operations/snapshot/save.ts';
import { hostKeyEntries } from '../../../../src/engine/inspect/guests.ts';
import { copyInto, freeze, otherLab, sendFrozen } from '../copy.ts';
import { bringUp, oneNode, reasonsOf, startedLab, stateRequest, twoNodes, upRequest, valueOf } from '../lab.ts';

const stateOf = ({ store }) => store.history.at(-1);
const vmsOf = ({ host }) => [...host.vms.values()].sort((a, b) => a.config.name.localeCompare(b.config.name));
const macsOf = (it) => vmsOf(it).map(({ config }) => [config.management.mac, config.nics[0].mac]);
const frozenOf = ({ host }) => [...host.files.keys()].filter((file) => file.includes('/bases/frozen-'));
const save = (it, name) => saveSnapshot(it.ports, { ...stateRequest(), name, diskOnly: false });
const diskFull = [failure('disk_full', { path: '/x', mountPoint: '/' })];

async function running(manifest = twoNodes) {
  const source = await startedLab(manifest);
  for (const vm of vmsOf(source)) vm.memory = `memory of ${vm.config.name}`;
  return source;
}

async function cloned(source, changes = {}, pid = 7) {
  const copy = otherLab(pid);
  const frozen = await sendFrozen(source, copy, changes);
  const created = valueOf(await copyInto(copy.ports, frozen));
  const scope = frozen.nodes.filter(({ wasRunning }) => wasRunning).map(({ applied }) => applied.spec.name);
  expect((await startCopy(copy.ports, created, stateRequest({ scope }))).status).toBe('complete');
  return copy;
}

test('a copy continues from memory with the same MAC addresses and new UUIDs, and has no drift', async () => {
  const source = await running();
  const copy = await cloned(source);
  expect(vmsOf(copy).map(({ memory }) => memory)).toEqual(['memory of meta', 'memory of node-1']);
  expect(macsOf(copy)).toEqual(macsOf(source));
  expect([...copy.host.vms.keys()].filter((uuid) => source.host.vms.has(uuid))).toEqual([]);
  expect(stateOf(copy).lab.controlKey).not.toBe(stateOf(source).lab.controlKey);
  expect((await bringUp(copy, twoNodes)).operationId).toBeNull();
  expect(vmsOf(source).map(({ state }) => state)).toEqual(['running', 'running']);
  expect(stateOf(source).lab.snapshots).toBeUndefined();
});

test("the source's host key and login key are used only until the first setup", async () => {
  const [source, copy] = [await running(oneNode), otherLab()];
  const frozen = await sendFrozen(source, copy);
  valueOf(await copyInto(copy.ports, frozen));
  expect(hostKeyEntries(stateOf(copy))).toHaveLength(2);
  expect(frozenOf(copy).filter((file) => file.endsWith('.key'))).toHaveLength(1);
  await bringUp(copy, oneNode);
  expect(hostKeyEntries(stateOf(copy))).toHaveLength(1);
  expect(frozenOf(copy).filter((file) => !file.endsWith('.qcow2'))).toEqual([]);
});

test('a copy of a copy keeps the first instance ID and MAC addresses, also across a recreate', async () => {
  const source = await running();
  const second = await cloned(await cloned(source), {}, 8);
  expect(stateOf(second).nodes.meta.origin.instanceId).toBe(stateOf(source).nodes.meta.uuid);
  valueOf(await converge(second.ports, upRequest(twoNodes, { command: 'recreate' })));
  expect(macsOf(second).sort()).toEqual(macsOf(source).sort());
  expect(stateOf(second).nodes.meta.origin).toBeUndefined();
  // Only the persistent disk is still on a layer.
  expect(frozenOf(second)).toHaveLength(1);
});

test('a copy of a snapshot has the sizes of the snapshot', async () => {
  const source = await running(oneNode);
  valueOf(await save(source, 'small'));
  valueOf(
    await converge(source.ports, upRequest(oneNode.replace('vm_disk: 1GiB', 'vm_disk: 2GiB'), { command: 'resize' })),
  );
  const copy = await cloned(source, { snapshot: 'small' });
  expect((await bringUp(copy, oneNode)).operationId).toBeNull();
});

test('a stopped node stays stopped, and a copy of the disks has no memory and no private key', async () => {
  const source = await running();
  valueOf(await stop(source.ports, stateRequest({ scope: ['node-1'] })));
  const frozen = valueOf(await freeze(source.ports, { contents: 'disks' }));
  expect(frozenLabSchema.safeParse(frozen).error?.issues.filter(({ path }) => !path.includes('digest')) ?? []).toEqual(
    [],
  );
  expect(frozenFiles(frozen).filter((name) => !name.endsWith('.qcow2'))).toEqual([]);
  const copy = await cloned(source, { contents: 'disks' });
  expect(vmsOf(copy).map(({ config, memory }) => [config.name, memory])).toEqual([['meta', undefined]]);
});

test('a suspended node, an unknown snapshot and a target with data are refused', async () => {
  const [source, target] = [await running(), otherLab()];
  const frozen = await sendFrozen(source, target);
  await bringUp(target, oneNode);
  expect(reasonsOf(await copyInto(target.ports, frozen))).toEqual(['lab_not_empty']);
  valueOf(await destroy(target.ports, stateRequest()));
  expect(stateOf(target).retained).toHaveLength(1);
  expect(reasonsOf(await copyInto(target.ports, frozen))).toEqual(['lab_not_empty']);
  expect(reasonsOf(await freeze(source.ports, { snapshot: 'absent' }))).toEqual(['snapshot_not_found']);
  valueOf(await suspend(source.ports, stateRequest({ scope: ['meta'] })));
  expect(reasonsOf(await freeze(source.ports))).toEqual(['node_suspended']);
});

test('up --from reports a full file system as such', async () => {
  const source = await running();
  source.host.failing.set('freeze node-1', diskFull);
  expect(reasonsOf(await copyForManifest(source.ports, otherLab().ports, upRequest(twoNodes)))).toEqual(['disk_full']);
});

test.each(['save node-1', 'freeze node-1'])('the source continues and keeps no data if "%s" fails', async (effect) => {
  const source = await running();
  source.host.failing.set(effect, diskFull);
  expect(reasonsOf(await freeze(source.ports))).toEqual(['disk_full']);
  expect(vmsOf(source).map(({ state }) => state)).toEqual(['running', 'running']);
  expect([...source.host.files.keys()].filter((file) => file.includes('paddock-copy'))).toEqual([]);
  expect(stateOf(source).lab.snapshots).toBeUndefined();
});

test('a failure on one node leaves no node, disk or layer, even with vm_protect', async () => {
  const [source, copy] = [await running(twoNodes.replace('vars: {', 'vars: { vm_protect: true,')), otherLab()];
  const frozen = await sendFrozen(source, copy);
  copy.host.failing.set('save node-1', diskFull);
  expect(reasonsOf(await copyInto(copy.ports, frozen))).toEqual(['disk_full']);
  expect(stateOf(copy)).toMatchObject({ lab: null, retained: [] });
  expect([...copy.host.files.keys()].filter((file) => file.startsWith(copy.ports.layout.home))).toEqual([]);
  valueOf(await copyInto(copy.ports, frozen));
  expect(stateOf(copy).lab.applied.meta.protect).toBe(true);
});

test("a copy whose guest cannot replace its source's keys fails, and the suggested start repairs it", async () => {
  const [source, copy] = [await running(oneNode), otherLab()];
  const created = valueOf(await copyInto(copy.ports, await sendFrozen(source, copy)));
  copy.host.refusesKeys = true;
  const report = await startCopy(copy.ports, created, stateRequest({ scope: ['meta'] }));
  expect(report).toMatchObject({ status: 'error', failures: [{ failure: { reason: 'keys_not_replaced' } }] });
  // The guest still has the source's host key, so the suggested ssh has to accept it.
  expect(hostKeyEntries(stateOf(copy))).toHaveLength(2);

  const again = valueOf(await start(copy.ports, stateRequest()));
  expect(again.failures).toMatchObject([{ failure: { reason: 'keys_not_replaced' } }]);
  copy.host.refusesKeys = false;
  expect(valueOf(await start(copy.ports, stateRequest())).status).toBe('complete');
  expect(hostKeyEntries(stateOf(copy))).toHaveLength(1);
});

test('a lab in the middle of a lab-wide change cannot be exported until the change is finished', async () => {
  const source = await running();
  const renamed = twoNodes.replace('vars: {', 'vars: { node_admin_username: other,');
  const recreate = (ports) => converge(ports, upRequest(renamed, { command: 'recreate' }));
  const { hypervisor } = source.ports;
  const createOverlay = (permit, ...rest) =>
    permit.node === 'node-1' ? Promise.resolve(fail(...diskFull)) : hypervisor.createOverlay(permit, ...rest);
  expect(valueOf(await recreate({ ...source.ports, hypervisor: { ...hypervisor, createOverlay } })).status).toBe(
    'partial',
  );
  const archives = { prepareDestination: async () => ok(undefined), write: vi.fn(async () => ok(1)) };
  const request = { ...stateRequest(), file: '/work/lab.tgz', snapshot: null };
  expect(await exportLab({ ...source.ports, archives }, request)).toMatchObject({
    failures: [{ reason: 'lab_not_exportable', problem: expect.stringContaining('node_admin_username') }],
  });
  expect(archives.write).not.toHaveBeenCalled();
  expect(stateOf(source).lab.snapshots).toBeUndefined();

  expect(valueOf(await recreate(source.ports)).status).toBe('complete');
  expect(valueOf(await exportLab({ ...source.ports, archives }, request)).nodes).toEqual(['meta', 'node-1']);
});
