import { expect, test } from 'vitest';
import { renderSavedManifest } from '../../../../src/core/manifest/render.ts';
import { hasOpenSteps } from '../../../../src/core/provision/status.ts';
import { cachedUp, labWithTemplate } from '../cached-lab.ts';
import { lab, resolved, valueOf } from '../lab.ts';
import { apply, planOf, statuses, withSteps } from './steps-lab.ts';

const manifest = (names, vars = '') =>
  withSteps(['name: a, run: one, rerun: changed'], { vars: `vm_packages: [${names}]\n    ${vars}`, dbNodes: 0 });

const plannedSteps = (it, text) => planOf(it, text).nodes[0].steps;

async function runsOf(it, text, options = {}) {
  it.host.steps.runs.length = 0;
  valueOf(await apply(it.ports, text, options));
  return it.host.steps.runs;
}

test('packages follow the guest settings and precede the steps, and an addition runs no step', async () => {
  const it = lab();
  const settings = 'vm_proxy: http://proxy.test:3128';
  expect(await runsOf(it, manifest('git', settings))).toEqual(['meta guest settings', 'meta vm_packages', 'meta a']);
  const more = manifest('make, git', settings);
  expect(plannedSteps(it, more).slice(1)).toMatchObject([
    { willRun: true, packages: { added: ['make'], removed: [] } },
    { name: 'a', status: 'done', willRun: false },
  ]);
  expect(await runsOf(it, more)).toEqual(['meta vm_packages']);
  expect(hasOpenSteps(plannedSteps(it, manifest('git, make, git', settings))), 'order and repetition').toBe(false);
});

test('a plan names the removed packages until up has recorded the list', async () => {
  const it = lab();
  await runsOf(it, manifest('git, make'));
  expect(plannedSteps(it, manifest('git'))[0].packages).toEqual({ added: [], removed: ['make'] });
  expect(plannedSteps(it, manifest(''))[0].packages).toEqual({ added: [], removed: ['git', 'make'] });
  await runsOf(it, manifest(''));
  expect(plannedSteps(it, manifest('')).map(({ name }) => name)).toEqual(['a']);
});

test('--no-provision leaves the packages pending', async () => {
  const it = lab();
  expect(await runsOf(it, manifest('git'), { provision: false })).toEqual([]);
  expect(await runsOf(it, manifest('git'))).toEqual(['meta vm_packages', 'meta a']);
});

test.each([{ kind: 'unknown' }, { kind: 'exit', status: 100 }])('up repeats an installation after %j', async (end) => {
  const it = lab();
  it.host.steps.ends.set('meta vm_packages', [end]);
  expect(statuses(valueOf(await apply(it.ports, manifest('git')))).a).toBe('pending');
  expect(await runsOf(it, manifest('git'))).toEqual(['meta vm_packages', 'meta a']);
});

test.each([
  ['git', []],
  ['git, make', ['meta vm_packages', 'meta a']],
  ['', ['meta a']],
])('after a template with git, a new lab with [%s] runs %j', async (names, runs) => {
  const it = await labWithTemplate(manifest('git'));
  valueOf(await cachedUp(it.ports, manifest(names)));
  expect(it.host.steps.runs).toEqual(runs);
});

test('two groups may give a node the same list, which the saved manifest keeps', () => {
  const group = { vars: { vm_packages: ['g++', 'python3.11', 'NetworkManager'] }, hosts: { '10.10.10.10': {} } };
  const saved = renderSavedManifest(resolved(JSON.stringify({ all: { children: { a: group, b: group } } })));
  expect(resolved(saved).nodes[0].packages.map(({ name }) => name)).toEqual(group.vars.vm_packages);
});
