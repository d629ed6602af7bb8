import { expect, test } from 'vitest';
import { plainNodes } from '../engine/lab.ts';
import { cliAfter } from './model-cli.ts';

const manifest = plainNodes(3);

async function warned(cli) {
  const nodes = (await cli.run('status')).answer.nodes;
  return nodes.flatMap(({ name, warnings }) =>
    warnings.some((text) => text.startsWith('hosts file update pending')) ? [name] : [],
  );
}

test('after one node is recreated at a new address, its peers warn about stale names until up runs', async () => {
  const cli = await cliAfter(manifest, 'up');
  expect(await warned(cli)).toEqual([]);
  cli.manifests.set('paddock.yml', manifest.replace('10.10.10.11', '10.10.10.21'));
  expect((await cli.run('recreate node-1 --yes')).exit).toBe(0);
  // The control node was updated when it received the host key of the new instance.
  expect(await warned(cli)).toEqual(['node-2']);
  expect((await cli.run('up')).exit).toBe(0);
  expect(await warned(cli)).toEqual([]);
});
