import { expect, test, vi } from 'vitest';
import { fail, failure } from '../../../../src/core/errors/result.ts';
import { cachedRecreate, cachedUp } from '../cached-lab.ts';
import { lab, valueOf } from '../lab.ts';
import { apply, withSteps } from '../provision/steps-lab.ts';

const manifest = withSteps(['name: only, run: one']);
const everything = { deletePersistent: true };
const unreachable = failure('vm_unreachable', { node: 'db-1', detail: 'no listener' });
const nodesOf = ({ store }) => store.history.at(-1).nodes;

/** A lab that was built from `text`, with the templates of `manifest`. */
async function builtLab(text = manifest) {
  const it = lab();
  it.host.files.set('/srv/a', 'folder');
  valueOf(await cachedUp(it.ports, manifest));
  if (text !== manifest) valueOf(await apply(it.ports, text, { command: 'recreate' }));
  return it;
}

/** Recreates the lab, and returns the nodes whose guests were asked to shut down. */
async function shutdownsOf({ ports }, changes = {}) {
  const stop = vi.spyOn(ports.hypervisor, 'stop');
  const report = valueOf(await cachedRecreate(ports, manifest, changes));
  expect(report).toMatchObject({ status: 'complete', cache: { template: expect.any(String) } });
  return stop.mock.calls.filter(([, , options]) => !options.skipsShutdown).map(([{ node }]) => node);
}

function interruptAt({ hypervisor }, method) {
  const controller = new AbortController();
  const original = hypervisor[method];
  hypervisor[method] = (...args) => {
    controller.abort();
    return original(...args);
  };
  return controller.signal;
}

test('guests whose data is deleted do not shut down', async () => {
  const it = await builtLab();
  expect(await shutdownsOf(it, everything)).toEqual([]);
  expect(it.host.vms.size).toBe(2);
});

test.each([
  ['a persistent disk that is detached', 'vm_disks: [{ path: /old, size: 1GiB, persistent: true }]', ['db-1']],
  ['a writable share', 'vm_shares: [{ host: /srv/a, guest: /mnt/a, readonly: false }]', ['db-1']],
  ['a read-only share', 'vm_shares: [{ host: /srv/a, guest: /mnt/a, readonly: true }]', []],
])('the shutdowns of a guest with %s', async (_, setting, expected) => {
  const it = await builtLab(manifest.replace('nodename: db-1', `nodename: db-1, ${setting}`));
  expect(await shutdownsOf(it, { scope: ['db-1'] })).toEqual(expected);
});

test('a guest that passes its disk on shuts down', async () => {
  expect(await shutdownsOf(await builtLab())).toEqual(['meta']);
});

test.each(['availableBytes', 'belowLimitBytes'])('guests shut down if %s has no room for both VMs', async (key) => {
  const it = await builtLab();
  const { resources } = it.ports;
  const memory = { ...resources.memory(), [key]: 2 ** 28 };
  vi.spyOn(resources, 'memory').mockReturnValue(memory);
  expect((await shutdownsOf(it, everything)).sort()).toEqual(['db-1', 'meta']);
});

test('a guest shuts down if its forwards cannot be closed', async () => {
  const it = await builtLab();
  vi.spyOn(it.ports.hypervisor, 'listForwards').mockResolvedValue(fail(unreachable));
  expect(await shutdownsOf(it, { scope: ['db-1'] })).toEqual(['db-1']);
});

test.each(['pause', 'close forwards'])('the old VMs continue after a failure to %s', async (effect) => {
  const it = await builtLab();
  const before = Object.fromEntries(
    [...it.host.vms].map(([uuid, { identity, ports }]) => [uuid, { identity, ports, state: 'running' }]),
  );
  it.host.failing.set(`${effect} db-1`, [unreachable]);
  const report = valueOf(await cachedRecreate(it.ports, manifest, everything));
  expect(report).toMatchObject({ status: 'error', cache: { result: 'hit' } });
  expect([it.host.vms.size, Object.fromEntries(it.host.vms)]).toMatchObject([2, before]);
});

test('an interrupt before the new VM runs continues the old VM', async () => {
  const it = await builtLab();
  const { uuid, process, sshPort } = nodesOf(it)['db-1'];
  const signal = interruptAt(it.ports, 'closeForwards');
  valueOf(await cachedRecreate(it.ports, manifest, { scope: ['db-1'], signal }));
  expect(it.host.vms.get(uuid)).toMatchObject({ identity: process, state: 'running', ports: [sshPort] });
  expect(nodesOf(it)['db-1'].vm.outputs.isParked).not.toBe(true);
});

test('a later interrupt ends the old VM, and retains its flushed disk', async () => {
  const it = await builtLab();
  const { uuid, disks } = nodesOf(it).meta;
  const capture = vi.spyOn(it.ports.guest, 'capture');
  const signal = interruptAt(it.ports, 'cont');
  valueOf(await cachedRecreate(it.ports, manifest, { ...everything, signal }));
  expect([it.host.vms.size, it.host.vms.has(uuid)]).toEqual([2, false]);
  expect(it.store.history.at(-1).retained).toMatchObject([{ diskUuid: disks[0].diskUuid }]);
  expect(capture.mock.calls).toMatchObject([[{ uuid }, { command: ['sync'] }]]);
});
