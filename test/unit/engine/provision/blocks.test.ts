import { expect, test } from 'vitest';
import { parseManifest } from '../../../../src/core/manifest/inventory.ts';
import { renderSavedManifest } from '../../../../src/core/manifest/render.ts';
import { resolveManifest } from '../../../../src/core/manifest/resolve.ts';
import { lab, reasonsOf, resolved, valueOf } from '../lab.ts';
import { apply, provision, statuses, withSteps } from './steps-lab.ts';

const ab = 'steps: [{ name: a, run: x }, { name: b, run: y }]';
const manifest = (dbNodes = 2, steps = ab) =>
  withSteps([`hosts: db, serial: true, ${steps}`, 'name: c, hosts: meta, run: z'], { dbNodes });

test('the options of a block are the defaults of the steps that can have them', () => {
  const steps = [
    '{ name: a, run: x, env: { B: own } }',
    '{ name: b, run: x, hosts: meta, become: false, login: false }',
    '{ name: c, copy: f, to: g }',
    '{ name: d, playbook: p }',
  ];
  const block = `name: base, hosts: db, sudo: true, login: true, env: { A: a, B: b }, steps: [${steps.join()}]`;
  const options = resolved(withSteps([block])).steps.map(({ nodes, sudo, login, env }) => [nodes, sudo, login, env]);
  expect(options).toEqual([
    [['db-1'], true, true, { A: 'a', B: 'own' }],
    [['meta'], false, undefined, { A: 'a', B: 'b' }],
    [['db-1'], true, undefined, {}],
    [['db-1'], true, undefined, { A: 'a', B: 'b' }],
  ]);
});

test.each([
  [`steps: [{ ${ab} }]`, 'bad_step'],
  ['steps: [{ name: a, run: x }, { name: a, run: y }]', 'bad_step'],
  ['steps: [{ name: c, run: x }]', 'bad_step'],
  ['serial: true, steps: [{ name: a, run: x, serial: false }]', 'bad_step'],
  [`sudo: true, become: false, ${ab}`, 'bad_step'],
  [`run: x, ${ab}`, 'unknown_field'],
  [`hosts: dbs, ${ab}`, 'unknown_step_host'],
  [`serial: 2, ${ab}`, 'wrong_type'],
  ['steps: null', 'wrong_type'],
])('the block { %s } fails with %s', (block, reason) => {
  const parsed = parseManifest(withSteps([block, 'name: c, run: z']), 'paddock.yml');
  expect(new Set(reasonsOf(parsed.ok ? resolveManifest(parsed.value) : parsed))).toEqual(new Set([reason]));
});

test('each node finishes a serial block before the next begins, also if the nodes are named in another order', async () => {
  const it = lab();
  await apply(it.ports, manifest(), { scope: ['db-2', 'meta', 'db-1'] });
  expect(it.host.steps.runs.splice(0)).toEqual(['db-1 a', 'db-1 b', 'db-2 a', 'db-2 b', 'meta c']);
  await provision(it.ports, manifest(), { step: 'b' });
  expect(it.host.steps.runs).toEqual(['db-1 b', 'db-2 b']);
});

test('two serial blocks in a row stay apart, also in the saved manifest', async () => {
  const second = 'steps: [{ name: c, run: v }, { name: d, run: w }]';
  const it = lab();
  const text = withSteps([`serial: true, ${ab}`, `serial: true, ${second}`]);
  await apply(it.ports, renderSavedManifest(resolved(text)));
  expect(it.host.steps.runs.join()).toBe('meta a,meta b,db-1 a,db-1 b,meta c,meta d,db-1 c,db-1 d');
});

test('a failure stops a serial block, and the next up continues there', async () => {
  const it = lab();
  it.host.steps.ends.set('db-1 b', [{ kind: 'exit', status: 3 }]);
  expect(statuses(valueOf(await apply(it.ports, manifest())))).toMatchObject({
    a: 'done pending',
    b: 'failed pending',
  });
  it.host.steps.runs.length = 0;
  await apply(it.ports, manifest());
  expect(it.host.steps.runs).toEqual(['db-1 b', 'db-2 a', 'db-2 b', 'meta c']);
});

test('wrapping finished steps is no edit, and a new node reruns nothing on the others', async () => {
  const it = lab();
  const plain = ['name: a, run: x', 'name: b, run: y'].map((step) => `${step}, hosts: db, sudo: true, rerun: changed`);
  await apply(it.ports, withSteps([...plain, 'name: c, hosts: meta, run: z']));
  it.host.steps.runs.length = 0;
  const wrapped = `sudo: true, ${ab.replaceAll(' }', ', rerun: changed }')}`;
  expect(statuses(valueOf(await apply(it.ports, manifest(1, wrapped))))).toEqual({ a: 'done', b: 'done', c: 'done' });
  await apply(it.ports, manifest(2, wrapped));
  expect(it.host.steps.runs).toEqual(['db-2 a', 'db-2 b']);
});
