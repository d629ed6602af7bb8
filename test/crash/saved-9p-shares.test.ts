import { describe, expect, it } from 'vitest';
import { labWith9p, mounted, shareCondition } from '../unit/cli/9p-lab.ts';
import { succeed } from '../unit/cli/snapshot-lab.ts';
import { cancelledClis } from './model/cancelled-clis.ts';
import { killedClis } from './model/killed-clis.ts';

describe.each([
  ['snapshot save base', []],
  ['suspend', []],
  ['resume', ['suspend']],
])('%s with a 9p share', (line, before) => {
  async function begin() {
    const cli = await labWith9p();
    for (const each of before) await succeed(cli, each);
    return cli;
  }

  it.each(['up', 'start'])('leaves a share that %s mounts after a kill at any point', async (repair) => {
    for await (const { cli, point } of killedClis(await begin(), line, { stride: 5, minPoints: 20 })) {
      expect(await cli.run(repair), point).toMatchObject({ exit: 0 });
      expect(await shareCondition(cli), point).toEqual(mounted);
    }
  });

  it('never leaves a running guest without its share and without a warning after Ctrl-C', async () => {
    for await (const { cli, point } of cancelledClis(await begin(), line, { stride: 3 })) {
      const { transport, isMounted, isPending } = await shareCondition(cli);
      // Only a load can be cancelled before the login that mounts the share.
      if (transport !== undefined) expect(isMounted || (line === 'resume' && isPending), point).toBe(true);
    }
  });
});
