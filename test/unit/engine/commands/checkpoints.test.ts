import { computePlan } from '../../../../src/engine/converge/compute-plan.ts';
import { expect, test } from 'vitest';
import { fail, failure, ok } from '../../../../src/core/errors/result.ts';
import { planCache } from '../../../../src/operations/apply/cache/plan.ts';
import { failedOutcomeJson, operationOutcome } from '../../../../src/ui/outcomes.ts';
import { modelBudgetFile, modelTemplateBytes } from '../../../fakes/model-templates.ts';
import { cachedRecreate, cachedUp, labWithCacheOf, withTimes } from '../cached-lab.ts';
import { lab, upRequest, valueOf } from '../lab.ts';
import { provisioningOf, withSteps } from '../provision/steps-lab.ts';

const names = ['slow1', 'quick', 'slow2', 'last'];
const manifestWith = (edited = '') =>
  withSteps(names.map((name) => `name: ${name}, run: ${name}${name === edited ? '-edited' : ''}`));
const manifest = manifestWith();

const build = async (it, text = manifest, ports = it.ports) => valueOf(await cachedUp(withTimes(ports), text));
const savedSteps = ({ cache }) => cache.checkpoints.map(({ steps }) => steps);
const stored = async ({ ports }) => valueOf(await ports.templates.list()).map(({ record }) => record.key.steps.length);
const runsOnMeta = ({ host }) => host.steps.runs.flatMap((run) => (run.startsWith('meta ') ? run.slice(5) : []));

async function afterFirstBuild() {
  const source = lab();
  await build(source);
  return labWithCacheOf(source);
}

async function plan({ ports }, text) {
  const provisioning = provisioningOf(text);
  const request = upRequest(text, { provisioning });
  const readSteps = async () => ok({ provisioning, playbooks: new Map() });
  const planned = valueOf(computePlan(ports, { ...request, state: null }));
  const { templates, stepHost, images, resources, identifiers, version } = ports;
  const readers = {
    templates: { list: templates.list, digestSecret: templates.digestSecret },
    stepHost,
    images,
    resources: { ...resources, cpuIdentity: () => 'cpu' },
    identifiers,
    version,
  };
  return valueOf(await planCache(readers, { plan: planned, state: null, desired: request.desired, readSteps }));
}

test('checkpoints follow the boot and the slow steps', async () => {
  expect(savedSteps(await build(lab()))).toEqual([0, 1, 3]);
});

test.each([
  [
    ['medium', 'quick', 'last'],
    [0, 2],
  ],
  [['quick', 'last'], [0]],
])('with %j, only the last step gets a checkpoint for less than three saves of work', async (steps, saved) => {
  const text = withSteps(steps.map((name) => `name: ${name}, run: ${name}`));
  expect(savedSteps(await build(lab(), text))).toEqual(saved);
});

test.each([
  ['last', ['last'], 'step last changed (run)'],
  [
    'slow2',
    ['quick', 'slow2', 'last'],
    'step slow2 changed (run), and there is no checkpoint after step quick (quick steps get none)',
  ],
  ['slow1', names, 'step slow1 changed (run)'],
])('after an edit of %s, the plan and the build start from the checkpoint before it', async (edited, runs, message) => {
  const it = await afterFirstBuild();
  const planned = await plan(it, manifestWith(edited));
  expect(planned).toMatchObject({ result: 'prefix', reason: 'step_changed', message });
  expect(planned.steps.flatMap(({ name, willRun }) => (willRun ? name : []))).toEqual(runs);
  expect(planned.unchecked).toContain('the QEMU version');
  const { cache } = await build(it, manifestWith(edited));
  expect([cache.result, cache.template, runsOnMeta(it)]).toEqual(['prefix', planned.template, runs]);
});

test.each([
  ['an edit', (steps) => steps.with(3, 'name: last, run: edited'), []],
  ['an added step', (steps) => [...steps, 'name: added, run: added'], ['added']],
])('after %s, the steps from a repeated step on run in their order', async (_name, change, added) => {
  const steps = names.map((name) => `name: ${name}, run: ${name}${name === 'quick' ? ', rerun: always' : ''}`);
  const [text, changed] = [withSteps(steps), withSteps(change(steps))];
  const source = lab();
  expect(savedSteps(await build(source, text))).toEqual([0, 1]);
  const it = labWithCacheOf(source);
  expect(await plan(it, text)).toMatchObject({ result: 'hit' });
  expect((await plan(it, changed)).message).toContain('step quick, which has rerun: always');
  await build(it, changed);
  expect(runsOnMeta(it)).toEqual(['quick', 'slow2', 'last', ...added]);
});

test('the plan reports a hit, and a miss in an empty cache', async () => {
  expect(await plan(await afterFirstBuild(), manifest)).toMatchObject({ result: 'hit', reason: null });
  expect(await plan(lab(), manifest)).toMatchObject({ result: 'miss', reason: 'no_template', template: null });
});

test('a failed build keeps its earlier checkpoints, but none with a part of the failed step', async () => {
  const source = lab();
  source.host.steps.ends.set('db-1 slow2', [{ kind: 'exit', status: 1 }]);
  expect(await build(source)).toMatchObject({ status: 'error', cache: { notSaved: 'up_failed' } });
  const it = labWithCacheOf(source);
  await build(it);
  expect(runsOnMeta(it)).toEqual(['quick', 'slow2', 'last']);
});

test.each([0, 1])('a build names the command that rebuilds only if it fails: step status %i', async (status) => {
  const it = lab();
  it.host.steps.ends.set('db-1 slow2', [{ kind: 'exit', status }]);
  const { cache } = await build(it);
  expect(cache.rebuildCommand).toEqual(status === 0 ? undefined : ['recreate', '--cache', '--delete-persistent']);
});

test('no checkpoint falls between the nodes of a serial step, or follows a playbook without inputs', async () => {
  const text = withSteps([
    'name: slow1, run: a, serial: true',
    'name: p, playbook: site.yml',
    'name: slow2, run: b',
    'name: c, run: c',
  ]);
  const report = await build(lab(), text);
  expect([savedSteps(report), report.cache.notSaved]).toEqual([[0, 1], 'undeclared_inputs']);
});

const inBlock = (...steps) => `serial: true, steps: [${steps.map((step) => `{ ${step} }`).join()}]`;
const blockSteps = ['name: slow1, run: a, hosts: db', 'name: slow2, run: b'];

test('checkpoints precede and follow a serial block, also if its first node skips its first step', async () => {
  const text = withSteps([inBlock(...blockSteps, 'name: slow3, run: c'), 'name: last, run: d']);
  expect(savedSteps(await build(lab(), text))).toEqual([0, 3]);
});

test('a step that joins a serial block reruns the block, because its order changes', async () => {
  const source = lab();
  await build(source, withSteps([inBlock(...blockSteps)]));
  const it = await labWithCacheOf(source);
  await build(it, withSteps([inBlock(...blockSteps, 'name: last, run: c')]));
  expect(it.host.steps.runs).toEqual(['meta slow2', 'meta last', 'db-1 slow1', 'db-1 slow2', 'db-1 last']);
});

test.each(['save db-1', 'freeze meta', 'publish template'])(
  'a full disk at "%s" costs one checkpoint',
  async (effect) => {
    const it = lab();
    it.host.failing.set(effect, [failure('disk_full', { path: '/x', mountPoint: '/' })]);
    const report = await build(it);
    expect([report.status, savedSteps(report), runsOnMeta(it)]).toEqual(['complete', [1, 3], names]);
  },
);

test('low free space skips the checkpoints', async () => {
  const it = lab();
  const diskSpace = async (path) =>
    ok({ freeBytes: path === it.ports.layout.cache ? 2 ** 30 : 2 ** 40, mountPoint: '/' });
  const report = await build(it, manifest, { ...it.ports, resources: { ...it.ports.resources, diskSpace } });
  expect([report.status, savedSteps(report)]).toEqual(['complete', []]);
});

test.each([
  [
    'an edited file',
    (info) => ok({ ...info, files: 'new', marker: { ...info.marker, files: 'old' } }),
    'guest_modified',
  ],
  ['an unmounted disk', (info) => ok({ ...info, mounts: {} }), 'guest_modified'],
  [
    'a failed check',
    () => fail(failure('guest_identity', { node: 'meta', detail: '', differs: 'host key' })),
    'save_failed',
  ],
])('after %s, neither a checkpoint nor the finished lab is saved', async (_name, answer, notSaved) => {
  const it = lab();
  // The wait for cloud-init passes a signal, and is not under test.
  const check = async (target, signal) => {
    const info = await it.ports.guest.check(target);
    return it.host.steps.runs.length === 0 || signal !== undefined ? info : answer(valueOf(info));
  };
  const report = await build(it, manifest, { ...it.ports, guest: { ...it.ports.guest, check } });
  expect(report).toMatchObject({ status: 'complete', cache: { saved: null, notSaved } });
  expect(await stored(it)).toEqual([0]);
  const next = labWithCacheOf(it);
  await build(next);
  expect(runsOnMeta(next)).toEqual(names);
});

test('a guest that misses the short check is waited for, and the lab is saved', async () => {
  const it = lab();
  const slow = fail(failure('guest_not_ready', { node: 'meta', waitedMs: 10_000, lastError: 'too slow' }));
  const check = () => Promise.resolve(slow);
  const report = await build(it, manifest, { ...it.ports, guest: { ...it.ports.guest, check } });
  expect(report).toMatchObject({ status: 'complete', cache: { saved: expect.any(String) } });
});

test('an interrupt during a checkpoint is reported once, with a command that continues the lab', async () => {
  const it = lab();
  const interrupt = new AbortController();
  const saveVm = (...args) => {
    interrupt.abort();
    return it.ports.hypervisor.saveVm(...args);
  };
  const ports = { ...it.ports, hypervisor: { ...it.ports.hypervisor, saveVm } };
  const report = valueOf(await cachedUp(ports, manifest, { signal: interrupt.signal }));
  const commandOptions = { file: null, home: null };
  const context = { commandOptions, arguments: [], options: { cache: true }, savedManifest: null };
  const { failures, next } = failedOutcomeJson(await operationOutcome('up', report, context), commandOptions);
  expect([failures.map(({ reason }) => reason), next]).toEqual([['interrupted'], ['paddock up']]);
});

test.each([
  ['a cache miss', async () => lab(), false],
  ['a cache hit', afterFirstBuild, true],
])('%s connects a new lab to the tap device that its directory owns', async (_name, open, isCached) => {
  for (const [mac, hostLink] of [
    ['02:00:00:00:01:f5', true],
    ['02:00:00:00:00:07', undefined],
  ]) {
    const it = await open();
    const tap = { name: 'pdh0a0a0a', kind: 'tun', mac, up: true, carrier: false, addresses: ['10.10.10.1/24'] };
    const host = valueOf(await it.ports.hostNetwork.inspect());
    const ports = { ...it.ports, hostNetwork: { inspect: async () => ok({ ...host, links: [tap] }) } };
    expect((await build(it, manifest, ports)).cache.result).toBe(isCached ? 'hit' : 'miss');
    expect(valueOf(await it.store.read()).lab.hostLink).toBe(hostLink);
  }
});

test('the least recently used checkpoints go first, and the finished lab stays', async () => {
  const it = await afterFirstBuild();
  it.host.files.set(modelBudgetFile, String(2 * modelTemplateBytes));
  await build(it, manifestWith('slow2'));
  // The checkpoint that the build started from, its own checkpoint and its result.
  expect((await stored(it)).sort()).toEqual([1, 3, 4]);
  expect(await plan(it, manifestWith('slow2'))).toMatchObject({ result: 'hit' });
});

test.each([
  ['last', { saved: null, notSaved: 'quick_steps' }, 'prefix'],
  ['slow2', { saved: expect.any(String), notSaved: null }, 'hit'],
])(
  'a recreate after an edit of %s saves the lab only if that is quicker than its steps',
  async (step, saving, next) => {
    const it = lab();
    await build(it);
    const edited = manifestWith(step);
    const { cache } = valueOf(await cachedRecreate(withTimes(it.ports), edited, { deletePersistent: true }));
    expect(cache).toMatchObject({ result: 'prefix', ...saving });
    expect(runsOnMeta(it).at(-1)).toBe('last');
    const other = labWithCacheOf(it);
    expect((await build(other, edited)).cache).toMatchObject({ result: next, notSaved: null });
    expect((await build(labWithCacheOf(other), edited)).cache.result).toBe('hit');
  },
);
