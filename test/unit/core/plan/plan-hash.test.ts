import { describe, expect, test } from 'vitest';
import { buildResource, converged, planOf, sha256, uuidOf, buildLab, buildNode, withRecord } from './model-lab.ts';

const lab = buildLab([buildNode('meta', 10), buildNode('node-1', 11)], { adminAddress: '10.10.10.10' });
const state = converged(lab);
const hash = planOf(lab, state).planHash;

describe('the plan hash', () => {
  test('is a deterministic SHA-256', () => {
    expect(hash).toMatch(/^[0-9a-f]{64}$/);
    expect(planOf(structuredClone(lab), structuredClone(state)).planHash).toBe(hash);
  });

  test('ignores the file, host order, source positions and state version', () => {
    const other = { kind: 'file', path: 'other.yml', sha256: sha256('with a comment') };
    const moved = { ...buildNode('node-1', 11), at: { file: 'other.yml', line: 99, column: 7 } };
    const turned = { ...lab, nodes: [moved, buildNode('meta', 10)] };
    expect(planOf(turned, { ...state, version: 99 }, { source: other }).planHash).toBe(hash);
  });

  test.each([
    [
      'another size',
      buildLab([buildNode('meta', 10), buildNode('node-1', 11, { spec: { cpus: 3 } })], {
        adminAddress: lab.adminAddress,
      }),
    ],
    [
      'a new port',
      buildLab(
        [
          buildNode('meta', 10),
          buildNode('node-1', 11, { ports: [{ hostAddress: '127.0.0.1', hostPort: 1, guestPort: 2 }] }),
        ],
        { adminAddress: lab.adminAddress },
      ),
    ],
    [
      'protection',
      buildLab([buildNode('meta', 10), buildNode('node-1', 11, { protect: true })], { adminAddress: lab.adminAddress }),
    ],
    ['another user', { ...lab, envelope: { ...lab.envelope, user: 'admin' } }],
    ['another control node', { ...lab, adminAddress: '10.10.10.11' }],
    ['a removed node', { ...lab, nodes: [buildNode('meta', 10)] }],
  ])('depends on %s', (_what, edited) => {
    expect(planOf(edited, state).planHash).not.toBe(hash);
  });

  test('depends on the affected instance and its power state', () => {
    expect(planOf(lab, withRecord(state, 'node-1', { uuid: uuidOf('another life') })).planHash).not.toBe(hash);
    expect(planOf(lab, withRecord(state, 'node-1', { phase: 'destroyed' })).planHash).not.toBe(hash);
    expect(planOf(lab, withRecord(state, 'node-1', { vm: buildResource('vm', 'pending') })).planHash).not.toBe(hash);
  });
});
