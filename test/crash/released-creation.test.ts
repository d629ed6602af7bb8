// A creation that an earlier release began has a node.json of that release's format.
import { expect, test } from 'vitest';
import { modelCli } from '../unit/cli/model-cli.ts';
import { oneNode } from '../unit/engine/lab.ts';
import { killedClis } from './model/killed-clis.ts';

/** Yields the lab after each kill of `up` that leaves node.json written but not committed, with this edit of the file. */
async function* interruptedWith(edit: object) {
  const begun = modelCli();
  begun.manifests.set('paddock.yml', oneNode);
  let found = 0;
  for await (const { cli } of killedClis(begun, 'up')) {
    const [path, text] = [...cli.host.files].find(([name]) => name.endsWith('/node.json')) ?? [];
    if (path === undefined || cli.state().nodes.meta.recordFile.state !== 'running') continue;
    cli.host.files.set(path, `${JSON.stringify({ ...JSON.parse(text), ...edit })}\n`);
    found += 1;
    yield cli;
  }
  expect(found).toBeGreaterThan(0);
}

test.each([1, 5])('up finishes a creation whose node.json has format %i', async (format) => {
  for await (const cli of interruptedWith({ format })) {
    const { uuid } = cli.state().nodes.meta;
    expect(await cli.run('up')).toMatchObject({ exit: 0 });
    expect(cli.state().nodes.meta).toMatchObject({ uuid, phase: 'committed' });
  }
});

test.each([{ format: 1, sshPort: 1 }, { format: 99 }])('up leaves a node.json with %j alone', async (edit) => {
  for await (const cli of interruptedWith(edit)) {
    expect((await cli.run('up')).exit).not.toBe(0);
    const [, text] = [...cli.host.files].find(([name]) => name.endsWith('/node.json'));
    expect(JSON.parse(text)).toMatchObject(edit);
  }
});
