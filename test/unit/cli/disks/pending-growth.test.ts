import { expect, test } from 'vitest';
import { cliAfter } from '../model-cli.ts';
import { oneNode } from '../../engine/lab.ts';

const manifest = (size) => oneNode.replace('size: 1GiB', `size: ${size}`);

test.each([[['recreate --yes']], [['destroy --yes', 'up']]])(
  'the next instance finishes file system growth left by an interrupted resize: %j',
  async (lines) => {
    const cli = await cliAfter(manifest('1GiB'), 'up');
    cli.manifests.set('paddock.yml', manifest('2GiB'));
    expect(await cli.killedAt('resize meta', 'before guest.runScript')).not.toBeNull();
    for (const line of lines) expect(await cli.run(line), line).toMatchObject({ exit: 0 });
    const steps = cli.store.archived.at(-1)?.steps.map(({ action, state }) => [action.kind, state]);
    expect(steps).toContainEqual(['grow_guest_disks', 'complete']);
    expect((await cli.run('plan --exit-code')).exit).toBe(0);
  },
);
