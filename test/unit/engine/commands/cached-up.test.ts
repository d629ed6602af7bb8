import { expect, test } from 'vitest';
import { failure, ok } from '../../../../src/core/errors/result.ts';
import { withCrashPoints } from '../../../crash/crash-ports.ts';
import { modelBudgetFile, modelTemplateRoot } from '../../../fakes/model-templates.ts';
import { cachedUp, labWithTemplate } from '../cached-lab.ts';
import { lab, reasonsOf, valueOf } from '../lab.ts';
import { provisioningOf, withSteps } from '../provision/steps-lab.ts';
import { releaseTest } from '../../../setup/tiers.ts';

const steps = ['name: a, run: one', 'name: b, hosts: db, copy: conf, to: /etc'];
const manifest = withSteps(steps);
const allRuns = ['meta a', 'db-1 a', 'db-1 b'];
const diskFull = [failure('disk_full', { path: '/x', mountPoint: '/' })];

const templateFiles = ({ host }) => [...host.files.keys()].filter((file) => file.startsWith(modelTemplateRoot));
const vmStates = ({ host }) => [...host.vms.values()].map(({ state }) => state);

test('--no-provision saves the booted nodes, from which a later up runs every step', async () => {
  const it = await labWithTemplate(manifest, { provision: false });
  const { cache } = valueOf(await cachedUp(it.ports, manifest));
  expect(cache).toMatchObject({ result: 'prefix', saved: expect.any(String) });
  expect(it.host.steps.runs).toEqual(allRuns);
});

test('--no-provision uses the checkpoint of the boot, not a template with steps', async () => {
  const it = await labWithTemplate(manifest);
  const { cache } = valueOf(await cachedUp(it.ports, manifest, { provision: false }));
  expect(cache).toMatchObject({ result: 'hit' });
  expect(it.store.history.at(-1).nodes.meta.provisioning?.results ?? []).toEqual([]);
});

test('a step that fails after a prefix hit keeps the nodes and the template, and saves nothing', async () => {
  const it = await labWithTemplate(withSteps(steps.slice(0, 1)));
  const before = templateFiles(it);
  it.host.steps.ends.set('db-1 b', [{ kind: 'exit', status: 1 }]);
  const report = valueOf(await cachedUp(it.ports, manifest));
  expect(report).toMatchObject({ status: 'error', cache: { result: 'prefix', saved: null, notSaved: 'up_failed' } });
  expect([templateFiles(it), vmStates(it)]).toEqual([before, ['running', 'running']]);
});

test('a playbook starts from the steps before it, and is saved only with inputs', async () => {
  const text = withSteps([...steps, 'name: p, playbook: site.yml']);
  const it = await labWithTemplate(manifest);
  const { cache } = valueOf(await cachedUp(it.ports, text));
  expect(cache).toMatchObject({ result: 'prefix', saved: null, notSaved: 'undeclared_inputs' });

  const playbooks = new Map([['p', { declared: [], confidential: [{ name: 'the manifest', digest: text }] }]]);
  const declared = { readSteps: async () => ok({ provisioning: provisioningOf(text), playbooks }) };
  const next = await labWithTemplate(text, declared);
  expect(valueOf(await cachedUp(next.ports, text, declared)).cache).toMatchObject({ result: 'hit' });
  expect(next.host.steps.runs).toEqual([]);
});

test('a file that is edited while the steps run prevents the save', async () => {
  const it = lab();
  const current = () => (it.host.steps.runs.length === 0 ? manifest : manifest.replace('conf', 'edited'));
  const readSteps = async () => ok({ provisioning: provisioningOf(current()), playbooks: new Map() });
  const report = valueOf(await cachedUp(it.ports, manifest, { readSteps }));
  expect(report).toMatchObject({ status: 'complete', cache: { saved: null, notSaved: 'lab_changed' } });
});

test('a missing secret fails before any node is created', async () => {
  const it = await labWithTemplate(manifest);
  const text = withSteps([...steps, 'name: s, run: x, env: { A: { from_env: A } }']);
  expect(reasonsOf(await cachedUp(it.ports, text))).toEqual(['secret_missing']);
  expect(it.store.history).toEqual([]);
});

test.each(['save db-1', 'freeze meta', 'publish template'])('a full disk at "%s" only warns', async (effect) => {
  const it = lab();
  it.host.files.set(modelBudgetFile, '0');
  it.host.failing.set(effect, diskFull);
  const report = valueOf(await cachedUp(it.ports, manifest));
  expect(report).toMatchObject({ status: 'complete', cache: { saved: null, notSaved: 'save_failed' } });
  expect(it.ports.seen).toContainEqual(
    expect.objectContaining({ warning: expect.objectContaining({ reason: 'template_not_saved' }) }),
  );
  expect([templateFiles(it), vmStates(it)]).toEqual([[], ['running', 'running']]);
  expect(it.store.history.at(-1)?.lab?.snapshots ?? []).toEqual([]);
});

test('memory that one node cannot load replaces all nodes and the template', async () => {
  const it = await labWithTemplate(manifest);
  it.host.failing.set('load db-1', [failure('saved_memory_unusable', { node: 'db-1', problem: 'x' })]);
  const report = valueOf(await cachedUp(it.ports, manifest));
  expect(report).toMatchObject({
    status: 'complete',
    cache: { reason: 'template_unusable', saved: expect.any(String) },
  });
  expect([it.host.steps.runs, vmStates(it)]).toEqual([allRuns, ['running', 'running']]);
  expect(it.store.history.at(-1)?.retained).toEqual([]);
});

test('a lab boots if none of its nodes can load its memory', async () => {
  const it = await labWithTemplate(manifest);
  for (const node of ['meta', 'db-1'])
    it.host.failing.set(`load ${node}`, [failure('saved_memory_unusable', { node, problem: 'x' })]);
  const report = valueOf(await cachedUp(it.ports, manifest));
  expect(report).toMatchObject({ status: 'complete', cache: { reason: 'template_unusable' }, retained: [] });
  expect(it.host.steps.runs).toEqual(allRuns);
});

test('no command can take the lock between the check of an unusable copy and its deletion', async () => {
  const it = await labWithTemplate(manifest);
  it.host.failing.set('load db-1', [failure('saved_memory_unusable', { node: 'db-1', problem: 'x' })]);
  valueOf(await cachedUp(it.ports, manifest));
  const { history } = it.store;
  const deletion = history.findIndex(({ operation }) => operation?.command === 'destroy');
  const start = history.slice(0, deletion).findLast(({ operation }) => operation !== null);
  expect(history[deletion].fence).toMatchObject({ epoch: start.fence.epoch + 1, owner: { command: 'up' } });
  expect(history.at(-1).fence.owner).toBeNull();
});

releaseTest('a prune at any point of a hit still gives a provisioned lab', async () => {
  const results = new Set();
  for (let point = 1, isReached = true; isReached; point += 1) {
    const it = await labWithTemplate(manifest);
    let passed = 0;
    const reach = async () => {
      passed += 1;
      if (passed === point) for (const file of templateFiles(it)) it.host.files.delete(file);
    };
    const { status, cache } = valueOf(await cachedUp(withCrashPoints(it.ports, { reach }), manifest));
    expect([status, it.host.steps.runs], `point ${point}`).toEqual([
      'complete',
      cache?.result === 'hit' ? [] : allRuns,
    ]);
    results.add(cache?.result);
    // Once the lab has its own links, later points add nothing.
    isReached = cache?.result !== 'hit';
  }
  expect(results).toEqual(new Set(['miss', 'hit']));
});
