import { expect, test } from 'vitest';
import { lab, valueOf } from '../lab.ts';
import { apply, withSteps } from '../provision/steps-lab.ts';

test('a reload that adds a disk needs no secret of a finished step', async () => {
  const it = lab();
  const text = withSteps(['name: a, run: one, env: { A: { from_env: A } }']);
  it.host.steps.secrets.set('A', 'value');
  valueOf(await apply(it.ports, text));
  it.host.steps.secrets.clear();
  const extended = text.replace('vm_disks: []', 'vm_disks: [{ path: /new, size: 1GiB }]');
  expect(valueOf(await apply(it.ports, extended, { command: 'reload' })).status).toBe('complete');
  expect(it.host.steps.runs).toEqual(['meta a', 'db-1 a']);
});
