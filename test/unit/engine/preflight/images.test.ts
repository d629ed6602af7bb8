import { computePlan } from '../../../../src/engine/converge/compute-plan.ts';
import { expect, test } from 'vitest';
import { fail, ok } from '../../../../src/core/errors/result.ts';
import { converge } from '../../../../src/engine/converge/converge.ts';
import { addPreflightBlockers } from '../../../../src/engine/assess/plan-blockers.ts';
import { findMissingImages } from '../../../../src/engine/preflight/images.ts';
import { baseImagePath } from '../../../../src/engine/steps/base-images.ts';
import { modelFeatures } from '../../../fakes/model-hypervisor.ts';
import { bringUp, lab, oneNode, reasonsOf, twoNodes, upRequest, valueOf } from '../lab.ts';

const withImage = (image) => twoNodes.replace('local-mini', image);
const recreate = (changes = {}) => upRequest(withImage('u24'), { command: 'recreate', ...changes });

/** A lab that records each fetch with the number of effects before it. */
async function watchedLab(manifest) {
  const fixture = lab();
  if (manifest !== undefined) await bringUp(fixture, manifest);
  fixture.host.effects.length = 0;
  const fetches = [];
  const { ensure } = fixture.ports.images;
  fixture.ports.images.ensure = (selector, arch, request) => {
    fetches.push({ selector, effects: fixture.host.effects.length });
    return ensure(selector, arch, request);
  };
  fixture.ports.hypervisor.features = async () =>
    ok({ ...modelFeatures, firmwares: [{ code: '/code', varsTemplate: '/vars', varsBytes: 2 ** 17 }] });
  return { ...fixture, fetches };
}

test.each([
  ['up', undefined, withImage('u24'), 'u24:stable'],
  ['up', undefined, withImage('local-debian'), 'local-debian'],
  ['recreate', twoNodes, withImage('u24'), 'u24:stable'],
  ['up', oneNode, twoNodes.replace('node-1,', 'node-1, vm_image: u24,'), 'u24:stable'],
])('%s fetches a missing image once, before any effect (%#)', async (command, before, manifest, selector) => {
  const fixture = await watchedLab(before);
  expect(valueOf(await converge(fixture.ports, upRequest(manifest, { command }))).status).toBe('complete');
  expect(fixture.fetches).toEqual([{ selector, effects: 0 }]);
  expect(fixture.ports.seen.some(({ kind }) => kind === 'download')).toBe(selector === 'u24:stable');
});

test('a failed download leaves the lab and its state unchanged', async () => {
  const fixture = await watchedLab(twoNodes);
  const before = await fixture.store.read();
  fixture.ports.images.ensure = async () =>
    fail({ reason: 'file_error', path: '/cache', doing: 'write it', code: 'EIO' });
  expect(reasonsOf(await converge(fixture.ports, recreate()))).toEqual(['file_error']);
  expect(fixture.host.effects).toEqual([]);
  expect(await fixture.store.read()).toEqual(before);
});

test.each([
  ['cannot be downloaded', { kind: 'download', alias: 'local-mini', title: '' }],
  ['is unknown', { kind: 'unknown', nearest: null }],
])("recreate uses the lab's copy of an image that %s, if that copy is intact", async (_name, availability) => {
  const { ports, store, host } = await watchedLab(twoNodes);
  const before = valueOf(await store.read());
  host.files.set(baseImagePath(ports, before.nodes.meta.image.digest), JSON.stringify({ virtualSizeBytes: 2 ** 29 }));
  const problem = { reason: 'file_error', path: '/cache', doing: 'write it', code: 'EIO' };
  const images = {
    ...ports.images,
    availability: async () => ok(availability),
    resolve: async () => fail({ reason: 'image_unknown', selector: 'local-mini', nearest: null }),
    ensure: async () => fail(problem),
  };
  const request = upRequest(twoNodes, { command: 'recreate' });
  const damaged = { ...images, verify: async () => fail(problem) };
  expect((await converge({ ...ports, images: damaged }, request)).ok).toBe(false);
  expect(valueOf(await store.read())).toEqual(before);

  expect(valueOf(await converge({ ...ports, images }, request)).status).toBe('complete');
  const { meta } = valueOf(await store.read()).nodes;
  expect(meta.uuid).not.toBe(before.nodes.meta.uuid);
  expect(meta.image).toMatchObject({
    digest: before.nodes.meta.image.digest,
    path: expect.stringContaining('/bases/'),
  });
  expect(ports.seen.filter((event) => event.warning?.reason === 'lab_image_used')).toHaveLength(1);
});

test.each([
  ['confirmation_required', 'approver', { confirm: async () => ({ kind: 'no_terminal' }) }],
  ['tool_missing', 'hypervisor', { features: async () => ok(modelFeatures) }],
  ['disk_space_short', 'resources', { diskSpace: async () => ok({ freeBytes: 1, mountPoint: '/' }) }],
])('a command refused with %s downloads nothing', async (reason, port, methods) => {
  const fixture = await watchedLab(twoNodes);
  Object.assign(fixture.ports[port], methods);
  expect(reasonsOf(await converge(fixture.ports, recreate({ yes: false })))).toEqual([reason]);
  expect(fixture.fetches).toEqual([]);
});

test.each([
  ['el8', 'arm64', 'hvf', true],
  ['"rocky:8.10"', 'arm64', 'hvf', true],
  ['el9', 'arm64', 'hvf', false],
  ['el8', 'arm64', 'tcg', false],
  ['el8', 'arm64', 'kvm', false],
  ['el8', 'amd64', 'hvf', false],
])('%s on %s with %s needs emulation: %s', async (image, arch, accelerator, isRefused) => {
  const { ports, fetches } = await watchedLab();
  ports.resources.arch = () => arch;
  ports.hypervisor.probeAccelerator = async () => ok({ accelerator, reason: 'a stand-in' });
  const result = await converge(ports, upRequest(withImage(image)));
  const refusal = { reason: 'image_needs_emulation', image: 'el8', nodes: ['meta', 'node-1'] };
  expect(result.failures).toEqual(isRefused ? [expect.objectContaining(refusal)] : undefined);
  expect(fetches).toHaveLength(isRefused ? 0 : 1);
});

test.each([
  ['u24:stable', 'download', null, []],
  ['local-debian', 'build', null, []],
  ['local-mimi', 'unknown', 'local-mini', ['image_unknown']],
])('the plan reports %s as %s', async (image, status, nearest, blocked) => {
  const { ports } = lab();
  const planned = valueOf(computePlan(ports, { ...upRequest(withImage(image)), state: null }));
  const plan = await addPreflightBlockers(ports, { plan: planned, state: null });
  const specs = plan.nodes.map(({ desired }) => desired.spec);
  const missingImages = await findMissingImages(ports, specs, 'native');
  expect(missingImages).toEqual([{ image, nodes: ['meta', 'node-1'], status, nearest }]);
  expect(plan.blocked.map(({ reason }) => reason)).toEqual(blocked);
});

test.each([
  ['u24', ['recreate meta node-1']],
  ['local-mimi', ['image list']],
])('a plan that changes the image to %s suggests only commands that can succeed', async (image, suggested) => {
  const fixture = await watchedLab(twoNodes);
  const state = valueOf(await fixture.ports.store.read());
  const planned = valueOf(computePlan(fixture.ports, { ...upRequest(withImage(image)), state }));
  const plan = await addPreflightBlockers(fixture.ports, { plan: planned, state });
  expect(plan.blocked.flatMap(({ next }) => next.map((argv) => argv.join(' ')))).toEqual(suggested);
});
