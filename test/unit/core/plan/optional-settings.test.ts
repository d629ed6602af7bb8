import { expect, test } from 'vitest';
import { buildLab, buildNode, converged, planOf } from './model-lab.ts';

const meta = buildNode('meta', 10);
const bridged = buildLab([meta], { runtime: { accel: 'auto', network: 'bridge' } });

test('moving an existing lab to a bridge needs a recreate', () => {
  expect(planOf(bridged, converged(buildLab([meta]))).nodes[0]?.outcome).toBe('envelope-drift');
});
