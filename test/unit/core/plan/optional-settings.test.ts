import { expect, test } from 'vitest';
import { buildLab, buildNode, converged, dataDisk, planOf } from './model-lab.ts';

const meta = buildNode('meta', 10);
const bridged = buildLab([meta], { runtime: { accel: 'auto', network: 'bridge' } });
const spec = { disks: [dataDisk, { ...dataDisk, id: 'pg', path: '/pg' }], aliases: ['db'] };
const ports = [{ hostAddress: '127.0.0.1', hostPort: 8080, guestPort: 80 }];

test.each([
  ['a catalog image', buildLab([buildNode('meta', 10, { spec: { image: 'u24:stable' } })])],
  ['a bridge', bridged],
  ['data disks, aliases, protection and forwards', buildLab([buildNode('meta', 10, { spec, protect: true, ports })])],
])('up can create a node with %s', (_name, lab) => {
  expect(planOf(lab, null)).toMatchObject({ blocked: [], nodes: [{ next: ['up', 'meta'] }] });
});

test('moving an existing lab to a bridge needs a recreate', () => {
  expect(planOf(bridged, converged(buildLab([meta]))).nodes[0]?.outcome).toBe('envelope-drift');
});
