import { expect, test } from 'vitest';
import { plainNodes } from '../../engine/lab.ts';
import { cliAfter } from '../model-cli.ts';

const manifest = plainNodes(2);

test('plan reports that an exited VM will be started, and up uses the same plan', async () => {
  const cli = await cliAfter(manifest, 'up', 'plan --exit-code');
  const [first] = [...cli.host.vms.keys()];
  cli.host.vms.delete(first);
  const { exit, answer } = await cli.run('plan --exit-code');
  expect(exit).toBe(10);
  expect(answer.nodes).toMatchObject([
    { name: 'meta', outcome: 'unchanged', effects: { starts: true }, next: 'paddock up meta' },
    { name: 'node-1', outcome: 'unchanged', effects: { starts: false }, next: null },
  ]);
  const up = await cli.run(`up --expect-plan ${answer.planHash ?? ''}`);
  expect(up.answer.nodes).toMatchObject([{ action: 'started' }, { action: 'none' }]);
  expect(await cli.run('plan --exit-code')).toMatchObject({ exit: 0 });
});
