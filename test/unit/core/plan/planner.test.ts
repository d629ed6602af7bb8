import { describe, expect, test } from 'vitest';
import { converged, planOf, buildLab, buildNode } from './model-lab.ts';

const meta = buildNode('meta', 10);
const node1 = buildNode('node-1', 11);
const lab = buildLab([meta, node1]);
const state = converged(lab);
const gib = 2 ** 30;

function outcomes(plan) {
  return Object.fromEntries(plan.nodes.map((node) => [node.name, node.outcome]));
}

describe('the outcome of one edit against a running lab', () => {
  test.each([
    { spec: { cpus: 3 }, outcome: 'resize', change: { path: 'vm_cpu', from: 2, to: 3 } },
    { spec: { memoryBytes: 6 * gib }, outcome: 'resize', change: { path: 'vm_mem', from: '4GiB', to: '6GiB' } },
    { spec: { rootDiskBytes: 65 * gib }, outcome: 'resize', change: { path: 'vm_disk', from: '64GiB', to: '65GiB' } },
    { spec: { rootDiskBytes: 63 * gib }, outcome: 'recreate', change: { path: 'vm_disk', from: '64GiB', to: '63GiB' } },
    {
      spec: { image: 'local-b' },
      outcome: 'recreate',
      change: { path: 'vm_image', from: 'local-mini', to: 'local-b' },
    },
    {
      spec: { address: '10.10.10.9' },
      outcome: 'recreate',
      change: { path: 'address', from: '10.10.10.11', to: '10.10.10.9' },
    },
    { spec: { aliases: ['db'] }, outcome: 'unchanged', change: { path: 'vm_alias', from: [], to: ['db'] } },
  ])('$spec is $outcome and has a matching command', ({ spec, outcome, change }) => {
    const plan = planOf(buildLab([meta, buildNode('node-1', 11, { spec })]), state);
    const command = outcome === 'unchanged' ? 'up' : outcome;
    expect(plan.nodes[1]).toMatchObject({ outcome, changes: [change], next: [command, 'node-1'] });
    expect(plan.nodes[0]).toMatchObject({ outcome: 'unchanged', action: 'none' });
  });

  test('a host removed or skipped is missing', () => {
    const removed = planOf(buildLab([meta]), state);
    const skipped = planOf(
      buildLab([meta], { skipped: [{ name: node1.spec.name, address: node1.spec.address }] }),
      state,
    );
    for (const plan of [removed, skipped]) {
      expect(plan.nodes[1]).toMatchObject({
        name: 'node-1',
        outcome: 'missing',
        desired: null,
        next: ['destroy', 'node-1'],
      });
      expect(plan.blocked).toMatchObject([
        { reason: 'nodes_removed', nodes: ['node-1'], next: [['destroy', 'node-1']] },
      ]);
    }
  });

  test.each([
    [{ envelope: { ...lab.envelope, user: 'admin' } }, { path: 'node_admin_username', from: 'dba', to: 'admin' }],
    [
      { envelope: { ...lab.envelope, subnet: '10.10.11.0/24' } },
      { path: 'subnet', from: '10.10.10.0/24', to: '10.10.11.0/24' },
    ],
    [{ envelope: { ...lab.envelope, arch: 'arm64' } }, { path: 'vm_arch', from: 'native', to: 'arm64' }],
    [{ runtime: { ...lab.runtime, accel: 'tcg' } }, { path: 'vm_accel', from: 'auto', to: 'tcg' }],
  ])('detects envelope drift: %j', (change, drift) => {
    const plan = planOf(buildLab([meta, node1], change), state);
    expect(outcomes(plan)).toEqual({ meta: 'envelope-drift', 'node-1': 'envelope-drift' });
    expect(plan.drift).toEqual([drift]);
    expect(plan.nodes.map((node) => node.next)).toEqual([['recreate'], ['recreate']]);
  });

  test('a moved control role recreates nothing', () => {
    const plan = planOf(buildLab([meta, node1], { adminAddress: '10.10.10.11' }), state);
    expect(plan.control).toBe('node-1');
    expect(outcomes(plan)).toEqual({ meta: 'unchanged', 'node-1': 'unchanged' });
    expect(plan.nodes.map((node) => node.changes)).toEqual([
      [{ kind: 'control_role', path: 'control', from: true, to: false }],
      [{ kind: 'control_role', path: 'control', from: false, to: true }],
    ]);
  });
});
