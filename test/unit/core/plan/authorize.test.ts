import { describe, expect, test } from 'vitest';
import { describeFailure } from '../../../../src/core/errors/catalog.ts';
import { authorize } from '../../../../src/core/plan/authorize.ts';
import { converged, planOf, buildLab, buildNode, withRecord } from './model-lab.ts';

const meta = buildNode('meta', 10);
const node1 = buildNode('node-1', 11);
const lab = buildLab([meta, node1]);
const state = converged(lab);
const gib = 2 ** 30;

/** Builds a plan that gives node-1 the outcome. With `scope`, only node-1 is selected. */
function planWith(outcome, scope) {
  const edits = {
    create: () => planOf(lab, withRecord(state, 'node-1', { phase: 'destroyed' }), { scope }),
    unchanged: () => planOf(lab, state, { scope }),
    resize: () => planOf(buildLab([meta, buildNode('node-1', 11, { spec: { cpus: 4 } })]), state, { scope }),
    recreate: () => planOf(buildLab([meta, buildNode('node-1', 11, { spec: { image: 'local-b' } })]), state, { scope }),
    missing: () => planOf(buildLab([meta]), state, { scope }),
    'envelope-drift': () => planOf({ ...lab, envelope: { ...lab.envelope, user: 'admin' } }, state, { scope }),
  };
  return edits[outcome]();
}

/** A row without an extent applies both to the whole lab and to named nodes. */
const cells = {
  up: {
    create: 'create',
    unchanged: 'converge',
    resize: '!resize_required',
    recreate: '!recreate_required',
    missing: '!nodes_removed',
    'envelope-drift': '!envelope_changed',
  },
  reload: {
    create: '!not_created',
    unchanged: 'restart',
    resize: '!resize_required',
    recreate: '!recreate_required',
    missing: '!nodes_removed',
    'envelope-drift': '!envelope_changed',
  },
  resize: {
    create: '!not_created',
    unchanged: 'nothing',
    resize: 'resize',
    recreate: '!recreate_required',
    missing: '!nodes_removed',
    'envelope-drift': '!envelope_changed',
  },
  'recreate whole': {
    create: 'create',
    unchanged: 'recreate',
    resize: 'recreate',
    recreate: 'recreate',
    missing: '!nodes_removed',
    'envelope-drift': 'recreate',
  },
  'recreate nodes': {
    create: '!not_created',
    unchanged: 'recreate',
    resize: 'recreate',
    recreate: 'recreate',
    missing: '!nodes_removed',
    'envelope-drift': '!whole_recreate_required',
  },
};

describe('every cell of the authority table', () => {
  const rows = Object.entries(cells)
    .flatMap(([row, outcomes]) =>
      (row.includes(' ') ? [row] : [`${row} whole`, `${row} nodes`]).map((each) => [each, outcomes]),
    )
    .flatMap(([row, outcomes]) => Object.entries(outcomes).map(([outcome, cell]) => ({ row, outcome, cell })));

  test.each(rows)('$row, $outcome: $cell', ({ row, outcome, cell }) => {
    const [command, extent] = row.split(' ');
    const plan = planWith(outcome, extent === 'whole' ? null : ['node-1']);
    const authorized = authorize({ command, plan });
    if (cell.startsWith('!')) {
      expect(authorized.ok).toBe(false);
      const refusal = authorized.ok ? undefined : authorized.failures.find(({ reason }) => reason === cell.slice(1));
      expect(refusal).toMatchObject({ nodes: expect.arrayContaining(['node-1']) });
      return;
    }
    const own = authorized.ok ? authorized.value.filter(({ node }) => node === 'node-1') : authorized;
    expect(own).toMatchObject(cell === 'nothing' ? [] : [{ kind: cell, node: 'node-1' }]);
  });
});

describe('refusals', () => {
  test('one refused node blocks the command, and all refused nodes are listed', () => {
    const edited = buildLab([
      buildNode('meta', 10, { spec: { cpus: 8 } }),
      buildNode('node-1', 11, { spec: { memoryBytes: 8 * gib } }),
      buildNode('node-2', 12),
    ]);
    const refused = authorize({ command: 'up', plan: planOf(edited, state) });
    expect(refused).toMatchObject({ ok: false, failures: [{ reason: 'resize_required', nodes: ['meta', 'node-1'] }] });
  });

  test('lists changes that need a recreate and omits those that up applies', () => {
    const edited = buildLab([
      buildNode('meta', 10, { spec: { image: 'local-other', aliases: ['hub'] } }),
      buildNode('node-1', 11),
      buildNode('node-2', 12),
    ]);
    const refused = authorize({ command: 'up', plan: planOf(edited, state) });
    expect(refused).toMatchObject({ failures: [{ reason: 'recreate_required', nodes: ['meta'] }] });
    expect(describeFailure(refused.failures[0]).message).toContain('meta (vm_image):');
  });

  test('a disk shrink reports the size that would keep the disk', () => {
    const smaller = buildNode('meta', 10, { spec: { rootDiskBytes: 32 * gib, cpus: 8 } });
    const edited = buildLab([smaller, buildNode('node-1', 11), buildNode('node-2', 12)]);
    const refused = authorize({ command: 'up', plan: planOf(edited, state) });
    if (refused.ok || refused.failures[0] === undefined) throw new Error('it was granted');
    expect(describeFailure(refused.failures[0]).message).toBe(
      'meta (vm_disk): the change needs a recreate, which erases the root disk and non-persistent data disks. Disks cannot shrink. To keep them, set vm_disk = 64GiB for meta',
    );
  });

  test('a new node cannot be created with a different envelope from its peers', () => {
    const edited = buildLab([meta, node1, buildNode('node-2', 12)], { envelope: { ...lab.envelope, user: 'admin' } });
    const refused = authorize({ command: 'up', plan: planOf(edited, state, { scope: ['node-2'] }) });
    expect(refused).toMatchObject({ ok: false, failures: [{ reason: 'envelope_changed', nodes: ['node-2'] }] });
  });

  test('a protected node is recreated only if the manifest explicitly removes protection', () => {
    const guarded = buildLab([meta, buildNode('node-1', 11, { protect: true })]);
    const lifted = buildLab([meta, buildNode('node-1', 11, { removesProtection: true })]);
    // The second manifest omits the variable.
    for (const desired of [guarded, lab]) {
      const refused = authorize({ command: 'recreate', plan: planOf(desired, converged(guarded)) });
      expect(refused).toEqual({
        ok: false,
        failures: [{ reason: 'node_protected', nodes: ['node-1'], command: 'recreate' }],
      });
    }
    expect(authorize({ command: 'recreate', plan: planOf(lifted, converged(guarded)) }).ok).toBe(true);
  });

  test('a resize may restart exactly when the plan said so', () => {
    const fewer = planOf(buildLab([buildNode('meta', 10, { spec: { cpus: 1 } }), node1]), state);
    const more = planOf(buildLab([buildNode('meta', 10, { spec: { cpus: 3 } }), node1]), state);
    expect(authorize({ command: 'resize', plan: fewer })).toMatchObject({
      value: [{ kind: 'resize', allowRestart: true }],
    });
    expect(authorize({ command: 'resize', plan: more })).toMatchObject({
      value: [{ kind: 'resize', allowRestart: false }],
    });
  });
});

describe('incomplete instances', () => {
  const commands = ['up', 'reload', 'resize', 'recreate'];
  const changed = buildLab([meta, buildNode('node-1', 11, { spec: { cpus: 4 } })]);

  test.each(commands)('%s leaves an interrupted destruction to destroy', (command) => {
    const half = withRecord(state, 'node-1', { phase: 'destroying' });
    for (const desired of [lab, changed, buildLab([meta])]) {
      const refused = authorize({ command, plan: planOf(desired, half, { scope: ['node-1'] }) });
      expect(refused).toMatchObject({ ok: false, failures: [{ reason: 'destruction_unfinished', nodes: ['node-1'] }] });
    }
  });

  test.each(commands)('%s does not resume a creation whose spec has changed', (command) => {
    const half = withRecord(state, 'node-1', { phase: 'creating' });
    const refused = authorize({ command, plan: planOf(changed, half, { scope: ['node-1'] }) });
    expect(refused).toMatchObject({ ok: false, failures: [{ reason: 'creation_unfinished', nodes: ['node-1'] }] });
  });
});

describe('addresses', () => {
  const renamed = buildLab([meta, buildNode('node-x', 11)]);

  test('does not suggest destroy or recreate if neither can free the address', () => {
    const guarded = converged(buildLab([meta, buildNode('node-1', 11, { protect: true })]));
    const plan = planOf(renamed, guarded, { scope: ['node-x'] });
    expect(plan.nodes[0]?.next).toBeNull();
    const refused = authorize({ command: 'up', plan });
    expect(refused).toMatchObject({ failures: [{ reason: 'address_taken', holder: 'node-1', next: null }] });
    expect(refused.ok ? [] : refused.failures.map((each) => describeFailure(each).next)).toEqual([[]]);
    const swapped = buildLab([buildNode('meta', 11), buildNode('node-1', 10)]);
    const only = planOf(swapped, guarded, { scope: ['meta'] });
    expect(only.nodes[0]?.next).toBeNull();
    const told = authorize({ command: 'up', plan: only });
    expect(told).toMatchObject({
      failures: [
        { reason: 'recreate_required', causes: [{ name: 'meta', isBlocked: true }] },
        { reason: 'address_taken', node: 'meta', next: null },
      ],
    });
    expect(told.ok ? [] : told.failures.flatMap((each) => describeFailure(each).next)).toEqual([]);
  });

  test('nodes that swap addresses are recreated together or not at all', () => {
    const swapped = buildLab([buildNode('meta', 11), buildNode('node-1', 10)]);
    const one = planOf(swapped, state, { scope: ['meta'] });
    expect(one.nodes[0]?.next).toEqual(['recreate', 'node-1', 'meta']);
    expect(authorize({ command: 'recreate', plan: one })).toMatchObject({ failures: [{ reason: 'address_taken' }] });
    const both = planOf(swapped, state, { scope: ['node-1', 'meta'] });
    expect(authorize({ command: 'recreate', plan: both }).ok).toBe(true);
  });
});
