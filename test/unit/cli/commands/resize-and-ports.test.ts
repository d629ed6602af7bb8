import { expect, test } from 'vitest';
import { cliAfter } from '../model-cli.ts';
import { plainNodes } from '../../engine/lab.ts';

const manifest = (words) => plainNodes(1).replace('meta', `meta, ${words}`);

test('resize reports port changes before and after it runs, and up applies them', async () => {
  const cli = await cliAfter(manifest('vm_cpu: 1'), 'up');
  cli.manifests.set('paddock.yml', manifest('vm_cpu: 2, vm_ports: ["8080:80"]'));
  const planned = await cli.run('plan');
  expect(planned.answer.nodes).toMatchObject([{ next: 'paddock resize meta', leaves: ['vm_ports'] }]);
  const resized = await cli.run('resize meta');
  expect(resized).toMatchObject({ exit: 0, answer: { nodes: [{ action: 'resized' }] } });
  expect(JSON.stringify(resized.answer.nodes)).toContain(
    'vm_ports: not changed. To apply the manifest, run paddock up meta',
  );
  expect((await cli.run('plan')).answer.nodes).toMatchObject([{ next: 'paddock up meta', leaves: [] }]);
  expect((await cli.run('up meta')).exit).toBe(0);
  expect((await cli.run('plan')).answer.nodes).toMatchObject([{ settled: true, next: null }]);
});
