import { expect, test } from 'vitest';
import { planText } from '../../../src/ui/plan.ts';
import { buildLab, buildNode, dataDisk, planOf } from '../core/plan/model-lab.ts';

test.each([
  ['d13:stable', 'xfs', true],
  ['d13:stable', 'auto', false],
  ['u24:stable', 'xfs', false],
])('the plan for %s with fs: %s mentions xfsprogs: %s', (image, fs, isMentioned) => {
  const plan = planOf(buildLab([buildNode('a', 10, { spec: { image, disks: [{ ...dataDisk, fs }] } })]), null);
  const view = { note: null, probed: null, commandOptions: { file: null, home: null }, color: false };
  expect(planText(plan, view).includes('xfsprogs')).toBe(isMentioned);
});
