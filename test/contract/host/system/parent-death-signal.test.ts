import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { existsSync, readFileSync } from 'node:fs';
import { expect, test } from 'vitest';
import { withParentDeathSignal } from '../../../../src/host/system/exec.ts';
import { until } from '../../../lab/until.ts';

test('a child exits when its parent is killed', async () => {
  const { executable, arguments: words } = withParentDeathSignal({ executable: 'sleep', arguments: ['60'] });
  const parent = spawn('sh', ['-c', '"$@" & echo $!; wait', 'sh', executable, ...words], {
    stdio: ['ignore', 'pipe', 'inherit'],
  });
  const [told] = (await once(parent.stdout, 'data')) as [Buffer];
  const child = `/proc/${told.toString().trim()}`;
  // Wait for the exec, because the parent-death signal may not be set before it.
  await until('the program to begin', () => readFileSync(`${child}/comm`, 'utf8') === 'sleep\n');
  parent.kill('SIGKILL');
  await until('the program to be gone', () => !existsSync(child));
});

test('leaves the command of a missing program unwrapped', () => {
  const args = { executable: 'no-such-program', arguments: ['x'] };
  expect(withParentDeathSignal(args)).toEqual(args);
});
