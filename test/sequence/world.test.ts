import { afterAll, expect, onTestFinished, test, vi } from 'vitest';
import { manifest, openProjects } from './projects.ts';
import { openRig } from './run-sequence.ts';

const rig = await openRig();
afterAll(rig.close);

test('a slow guest probe does not outlive a refused command', async () => {
  const projects = await openProjects(rig);
  onTestFinished(projects.close);
  await projects.write('paddock.yml', manifest('small'));
  expect(await projects.run('.', 'up')).toMatchObject({ exit: 0 });
  await projects.write('paddock.yml', manifest('large', { vm_cpu: 2 }));

  const backlog = Array.from({ length: 500 }, () => rig.io.readDocument(rig.baseImage));
  const probe = vi.spyOn(rig.io, 'readDocument');
  expect(await projects.run('.', 'up')).toMatchObject({ reason: 'resize_required' });
  expect(probe).toHaveResolvedTimes(1);
  await Promise.all(backlog);
});
