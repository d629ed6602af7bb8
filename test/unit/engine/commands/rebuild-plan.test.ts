import { computePlan } from '../../../../src/engine/converge/compute-plan.ts';
import { expect, test } from 'vitest';
import { predictsRebuild } from '../../../../src/core/copy/cache-setting.ts';
import { fail, failure, ok } from '../../../../src/core/errors/result.ts';
import { planCache, planRebuild } from '../../../../src/operations/apply/cache/plan.ts';
import { baseImagePath } from '../../../../src/engine/steps/base-images.ts';
import { rebuildPlanLines } from '../../../../src/ui/steps.ts';
import { cachedRecreate, cachedUp, labWithCacheOf, withTimes } from '../cached-lab.ts';
import { lab, upRequest, valueOf } from '../lab.ts';
import { provisioningOf, withSteps } from '../provision/steps-lab.ts';

const steps = ['name: slow, run: one', 'name: last, run: two', 'name: only, hosts: meta, run: three'];
const withDisk = withSteps(steps, { vars: 'vm_cache: true' });
const plain = withDisk.replace(', persistent: true', '');
const manualOnly = withSteps(['name: seed, run: one, manual: true']).replace(', persistent: true', '');
const same = (text) => text;
const editStep = (text) => text.replace('run: two', 'run: edited');

async function built(text) {
  const it = lab();
  valueOf(await cachedUp(withTimes(it.ports), text));
  return it;
}

function planRequest({ ports, store }, text, scope = null) {
  const provisioning = provisioningOf(text);
  const request = upRequest(text, { provisioning, scope });
  const state = store.history.at(-1) ?? null;
  const readSteps = async () => ok({ provisioning, playbooks: new Map() });
  return { plan: valueOf(computePlan(ports, { ...request, state })), state, desired: request.desired, readSteps };
}

/** Has no port that writes or runs QEMU. */
function readers({ ports: { templates, stepHost, images, resources, identifiers, version } }) {
  const { list, digestSecret } = templates;
  return { templates: { list, digestSecret }, stepHost, images, resources, identifiers, version };
}

test.each([
  ['an unchanged lab', plain, same, null, 'hit', ['meta', 'db-1']],
  ['an edited step', plain, editStep, null, 'prefix', ['meta', 'db-1']],
  ['one node', plain, editStep, ['db-1'], 'prefix', ['db-1']],
  ['one node with only a manual step', manualOnly, same, ['db-1'], 'hit', ['db-1']],
  ['a kept disk', withDisk, editStep, null, 'prefix', ['db-1']],
  ['only a node with a kept disk', withDisk, same, ['meta'], 'skipped', []],
  ['more memory', plain, (text) => text.replace('256MiB', '512MiB'), null, 'miss', []],
  ['one node with more memory', plain, (text) => text.replace('256MiB', '512MiB'), ['db-1'], 'miss', []],
])('the plan predicts the rebuild of %s', async (_name, text, edit, scope, result, cachedNodes) => {
  const it = await built(text);
  const planned = await planRebuild(readers(it), planRequest(it, edit(text), scope));
  expect(planned.result).toBe(result);
  expect(planned.nodes.flatMap(({ name, cached }) => (cached ? name : []))).toEqual(cachedNodes);

  it.host.steps.runs.length = 0;
  // The model keeps the evidence of steps outside the disks that a rebuild replaces.
  it.host.steps.evidence.clear();
  const { cache } = valueOf(await cachedUp(it.ports, edit(text), { command: 'recreate', scope, yes: true }));
  expect([cache.result, cache.template]).toEqual([result, planned.template]);
  if (planned.template === null) expect([cache.reason, cache.message]).toEqual([planned.reason, planned.message]);
  if (result === 'skipped') return;
  const ran = new Set(it.host.steps.runs.map((run) => run.split(' ')[1]));
  expect(planned.steps.flatMap(({ name, willRun }) => (willRun ? name : []))).toEqual([...ran]);
});

test('the text names the command, the steps that run, and the node that boots', async () => {
  const it = await built(withDisk);
  const planned = await planRebuild(readers(it), planRequest(it, withDisk));
  expect(rebuildPlanLines({ ...planned, unchecked: [] }, null)).toEqual([
    `  recreate --cache starts from template ${planned.template}`,
    '  run     slow (a part of a lab can use only the boot checkpoint)',
    '  run     last',
    '  run     only',
    '  meta cannot use the cache, because it keeps /data; --delete-persistent deletes such disks',
  ]);
});

test('an input that cannot be read does not fail the plan of a lab that exists', async () => {
  const it = await built(plain);
  const readSteps = async () =>
    fail(failure('step_file_unusable', { subject: 'step p', path: '/x', problem: 'is gone' }));
  const planned = await planRebuild(readers(it), { ...planRequest(it, plain), readSteps });
  expect(planned).toMatchObject({ result: 'skipped', reason: 'check_failed', message: expect.stringContaining('/x') });
});

test('vm_cache alone predicts a rebuild only if one is in question', async () => {
  const it = await built(plain);
  const predicts = (text, option) => {
    const { plan, state, desired } = planRequest(it, text);
    return predictsRebuild(plan, { option, desired, state });
  };
  const needsRecreate = plain.replace('/data', '/data, fs: xfs');
  expect([editStep(plain), needsRecreate].map((text) => predicts(text))).toEqual([true, true]);
  const everyday = [plain, plain.replace('256MiB', '512MiB'), editStep(plain).replace('vm_cache: true', '')];
  expect(everyday.map((text) => predicts(text))).toEqual([false, false, false]);
  expect([predicts(plain, true), predicts(needsRecreate, false)]).toEqual([true, false]);
});

test('a network fault is the reason why a whole lab starts from the boot checkpoint', async () => {
  const it = await built(plain);
  const request = planRequest(it, plain);
  const networkFaults = [{ kind: 'partition', groups: [['meta'], ['db-1']] }];
  const state = { ...request.state, lab: { ...request.state.lab, networkFaults } };
  expect(await planRebuild(readers(it), { ...request, state })).toMatchObject({
    result: 'prefix',
    message: 'a lab with a network fault can use only the boot checkpoint',
  });
});

function withoutImageName({ ports }) {
  const resolve = async (selector) => fail(failure('image_absent', { selector, recipe: null }));
  const availability = async () => ok({ kind: 'unknown', nearest: null });
  return { ...ports, images: { ...ports.images, resolve, availability } };
}

test("after an image's name was removed, the plan and the rebuild both find the template", async () => {
  const it = await built(plain);
  it.host.files.set(
    baseImagePath(it.ports, 'sha256:mini'),
    JSON.stringify({ virtualSizeBytes: 2 ** 29, snapshots: [] }),
  );
  const planned = await planRebuild(withoutImageName(it), planRequest(it, plain));
  const { cache } = valueOf(await cachedRecreate(withoutImageName(it), plain));
  expect([planned.result, cache.result, planned.template]).toEqual(['hit', 'hit', cache.template]);
});

test('the plan of a new lab does not say that an absent image has changed', async () => {
  const it = labWithCacheOf(await built(plain));
  expect(valueOf(await planCache(withoutImageName(it), planRequest(it, plain))).message).toBe(
    'the templates cannot be compared with the image local-mini, which is not in the cache',
  );
});
