import { expect, test } from 'vitest';
import { cliAfter } from '../../cli/model-cli.ts';
import { plainNodes } from '../lab.ts';

const manifest = (cpus) => plainNodes(1).replace('vm_cpu: 1', `vm_cpu: ${cpus}`);

async function labOf() {
  const cli = await cliAfter(manifest(1), 'up');
  cli.manifests.set('paddock.yml', manifest(2));
  return cli;
}

/** Returns the sizes of the pending resize that status shows, or null. */
async function openSizes(cli) {
  const { answer } = await cli.run('status');
  const [meta] = answer.nodes;
  return meta?.resize?.sizes ?? null;
}

test('repeating a resize killed at any point closes it, even if all changes already took effect', async () => {
  let whole = 0;
  for (let point = 1; point < 200; point += 1) {
    const cli = await labOf();
    const where = await cli.killedAt('resize meta', point);
    if (where === null) break;
    const sizes = await openSizes(cli);
    if (sizes?.every(({ asked, seen }) => asked === seen) === true) whole += 1;
    expect(await cli.run('resize meta'), where).toMatchObject({ exit: 0 });
    expect(await openSizes(cli), where).toBeNull();
    expect((await cli.run('plan --exit-code')).exit, where).toBe(0);
  }
  expect(whole).toBeGreaterThan(0);
});
