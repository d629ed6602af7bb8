import * as fc from 'fast-check';
import { expect, test } from 'vitest';
import { authorize } from '../../../../src/core/plan/authorize.ts';
import { withOutputs } from '../../../../src/core/state/resources.ts';
import { planJson, planText } from '../../../../src/ui/plan.ts';
import { isRelease } from '../../../setup/sampling.ts';
import { provisioningOf, withSteps } from '../../engine/provision/steps-lab.ts';
import { buildLab, buildNode, converged, dataDisk, planOf, withRecord } from './model-lab.ts';

const edits = {
  nothing: {},
  alias: { aliases: ['db'] },
  cpus: { cpus: 4 },
  nic: { nics: [{ network: 'dmz', addresses: [] }] },
  closed: { internet: false },
  disk: { disks: [dataDisk, { ...dataDisk, id: 'pg', path: '/pg' }] },
  share: { shares: [{ host: '/src', guest: '/src', readonly: true }] },
  image: { image: 'local-b' },
};

const conditions = ['running', 'stopped', 'suspended', 'creating', 'destroying'];

const specOf = (names) => Object.assign({}, ...names.map((name) => edits[name]));
const labWith = (...names) => buildLab([buildNode('meta', 10, { spec: specOf(names) })]);

function inCondition(state, name, condition) {
  if (condition === 'running') return state;
  if (condition === 'creating' || condition === 'destroying') return withRecord(state, name, { phase: condition });
  const vm = withOutputs(state.nodes[name].vm, { power: 'stopped' });
  return withRecord(state, name, { vm, ...(condition === 'suspended' && { suspended: { tag: 'paddock-suspend' } }) });
}

const view = { note: null, probed: null, commandOptions: { file: null, home: null }, color: false };
const nextLines = (plan) => planText(plan, view).match(/(?<=^next: paddock ).*/gmu) ?? [];

test.each([
  ['running', [], 'unchanged', 'none', []],
  ['stopped', [], 'unchanged', 'start', ['up']],
  ['suspended', [], 'unchanged', 'start', ['up']],
  ['running', ['alias'], 'unchanged', 'update', ['up']],
  ['running', ['cpus'], 'resize', 'resize', ['resize meta']],
  ['suspended', ['cpus'], 'resize', 'resize', ['resume meta', 'resize meta']],
  ['running', ['nic'], 'unchanged', 'reload', ['reload meta']],
  ['stopped', ['closed'], 'unchanged', 'reload', ['reload meta']],
  ['suspended', ['nic'], 'unchanged', 'reload', ['resume meta', 'reload meta']],
  ['running', ['nic', 'cpus'], 'unchanged', 'reload', ['reload meta']],
  ['running', ['disk'], 'unchanged', 'reload', ['reload meta']],
  ['running', ['disk', 'cpus'], 'unchanged', 'reload', ['reload meta']],
  ['running', ['share'], 'unchanged', 'reload', ['reload --shares meta']],
  ['suspended', ['share'], 'unchanged', 'reload', ['resume meta', 'reload --shares meta']],
  ['suspended', ['share', 'image'], 'recreate', 'recreate', ['recreate meta']],
  ['creating', [], 'create', 'create', ['up']],
  ['creating', ['nic', 'cpus'], 'recreate', 'destroy', ['destroy meta', 'up']],
  ['destroying', [], 'recreate', 'destroy', ['destroy meta', 'up']],
])('a %s node with the edits %j has the outcome %s and the action %s', (condition, names, outcome, action, next) => {
  const plan = planOf(labWith(...names), inCondition(converged(labWith()), 'meta', condition));
  expect(plan.nodes[0]).toMatchObject({ outcome, action });
  expect(nextLines(plan)).toEqual(next);
  expect(plan.nodes[0].next?.[0]).toBe(next[0]?.split(' ')[0]);
});

test('a reload has its own effects, and protection does not block it', () => {
  const lab = (...names) => buildLab([buildNode('meta', 10, { protect: true, spec: specOf(names) })]);
  expect(planOf(lab('disk'), converged(lab())).nodes[0]).toMatchObject({
    outcome: 'unchanged',
    blockers: [],
    actionEffects: { restarts: true, replaces: [], keeps: ['root disk', 'disk /data'], makes: ['disk /pg'] },
    next: ['reload', 'meta'],
  });
});

const reasonOfAction = { reload: 'reload_required', resize: 'resize_required', recreate: 'recreate_required' };
const needsOfAction = { reload: 'restart', resize: 'resize', recreate: 'recreate' };

test('the reason, effects, obstacles and needs of a plan follow the action', () => {
  const editNames = fc.subarray(Object.keys(edits), { maxLength: 3 });
  const condition = fc.constantFrom('running', 'stopped', 'suspended');
  const actions = new Set();
  fc.assert(
    fc.property(editNames, editNames, condition, fc.boolean(), (before, after, power, protect) => {
      const lab = (names) => buildLab([buildNode('meta', 10, { protect, spec: specOf(names) })]);
      const plan = planOf(lab(after), inCondition(converged(lab(before)), 'meta', power));
      const { nodes, blocked } = planJson(plan, view);
      const [{ action, outcome, effects, actionEffects, obstacles, changes }] = nodes;
      actions.add(action);
      const erases = action === 'recreate';
      const reasons = blocked.map(({ reason }) => reason);
      for (const command of ['up', 'reload', 'resize']) {
        const granted = authorize({ command, plan });
        if (!granted.ok) reasons.push(...granted.failures.map(({ reason }) => reason));
      }
      const allowed = [reasonOfAction[action], ...(erases && protect ? ['node_protected'] : [])];
      expect(allowed).toEqual(expect.arrayContaining(reasons));
      expect(outcome).toBe(erases || action === 'resize' ? action : 'unchanged');
      expect(effects).toEqual(actionEffects);
      expect(effects.replaces.includes('root disk')).toBe(erases);
      if (!erases) expect([...effects.replaces, ...effects.removes]).toEqual([]);
      expect(obstacles.map(({ reason }) => reason)).toEqual(erases && protect ? ['node_protected'] : []);
      const needs = changes.map((change) => change.needs);
      expect(['recreate', 'restart', 'resize'].find((each) => needs.includes(each))).toBe(needsOfAction[action]);
    }),
    { numRuns: 300 },
  );
  expect([...actions]).toEqual(expect.arrayContaining(Object.keys(reasonOfAction)));
});

test('an update names its pending steps', () => {
  const provisioning = provisioningOf(withSteps(['name: install, run: one', 'name: seed, run: two, manual: true']));
  const plan = planOf(labWith(), converged(labWith()), { provisioning });
  expect(plan.nodes[0]).toMatchObject({ action: 'update', changes: [], pending: ['steps'] });
  expect(planText(plan, view)).toContain('steps are pending: install\n');
});

test.each(['nothing', 'cpus', 'disk', 'share', 'image'])(
  'with the edit %s, a plan warns before the commands that open a node, and no refusal suggests the reload',
  (edit) => {
    const plan = planOf(labWith(edit), converged(labWith('closed')));
    expect(planText(plan, view)).toMatch(/^warning: .* internet access.*\nnext: paddock (reload|recreate) /mu);
    expect(plan.blocked.flatMap(({ next }) => next).filter(([verb]) => verb === 'reload')).toEqual([]);
  },
);

const names = ['a', 'b', 'c'];
const arbitraryEdits = fc.subarray(['cpus', 'nic', 'closed', 'disk', 'share', 'image'], { maxLength: 2 });
const arbitraryNode = fc.record({
  before: fc.option(fc.subarray(['closed']), { freq: 8 }),
  after: fc.option(arbitraryEdits, { freq: 8 }),
  condition: fc.constantFrom('running', 'running', 'running', ...conditions),
  protect: fc.constantFrom(false, false, false, true),
});
/** The index of the node that has each alias. */
const aliasOwners = fc.record({ db: fc.nat(3), web: fc.nat(3) });

const arbitraryEdit = fc
  .record({
    nodes: fc.array(arbitraryNode, { minLength: 3, maxLength: 3 }),
    owners: fc.record({ before: aliasOwners, after: aliasOwners }),
    admin: fc.nat(2),
  })
  .map(({ nodes, owners, admin }) => {
    const nodesAt = (time) =>
      nodes.flatMap((node, index) => {
        const aliases = Object.keys(owners[time]).filter((alias) => owners[time][alias] === index);
        const spec = { ...specOf(node[time] ?? []), aliases };
        return node[time] === null ? [] : [buildNode(names[index], 10 + index, { spec, protect: node.protect })];
      });
    let state = converged(buildLab(nodesAt('before')));
    for (const [index, { before, condition }] of nodes.entries())
      if (before !== null) state = inCondition(state, names[index], condition);
    const after = nodesAt('after');
    return { state, lab: buildLab(after, { adminAddress: after[admin]?.spec.address ?? null }) };
  });

const performedBy = {
  create: ['up', 'create'],
  start: ['up', 'converge'],
  update: ['up', 'converge'],
  reload: ['reload', 'restart'],
  resize: ['resize', 'resize'],
  recreate: ['recreate', 'recreate'],
  destroy: ['destroy'],
  none: [],
};

test('the action, the next command and the grant agree', () => {
  fc.assert(
    fc.property(arbitraryEdit, ({ lab, state }) => {
      const plan = planOf(lab, state);
      for (const { name, action, next, afterResume, blockers } of plan.nodes) {
        const [verb, ...args] = afterResume ?? next ?? [];
        const [ownVerb, ownGrant] = performedBy[action];
        const isFree = blockers.length === 0 && plan.heldNames.length === 0;
        if (isFree) expect(verb).toBe(ownVerb);
        if (verb === undefined || verb === 'destroy') continue;

        const scope = args.filter((argument) => argument !== '--shares');
        const granted = authorize({
          command: verb,
          plan: planOf(lab, state, { scope: scope.length === 0 ? null : scope }),
          shares: args.includes('--shares'),
        });
        expect(granted, `${verb} ${args.join(' ')}`).toMatchObject({ ok: true });
        if (isFree)
          expect(granted).toMatchObject({
            value: expect.arrayContaining([expect.objectContaining({ kind: ownGrant, node: name })]),
          });
      }
    }),
    { numRuns: isRelease ? 400 : 60 },
  );
});
