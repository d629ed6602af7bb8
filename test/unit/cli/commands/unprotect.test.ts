import { expect, test } from 'vitest';
import { modelCli } from '../model-cli.ts';

const manifest = `all:
  vars: { vm_image: local-mini, vm_protect: true }
  hosts:
    10.10.10.10: { nodename: meta }
    10.10.10.11: { nodename: db }
`;

async function protectedLab() {
  const cli = modelCli();
  cli.manifests.set('paddock.yml', manifest);
  expect(await cli.run('up')).toMatchObject({ exit: 0 });
  return cli;
}

test('unprotect allows the purge of a lab that up refuses', async () => {
  const cli = await protectedLab();
  cli.manifests.set('paddock.yml', manifest.replace('true', 'false').replace('db', 'renamed'));
  expect(await cli.run('up')).toMatchObject({ exit: 4 });
  expect(await cli.run('unprotect db')).toMatchObject({ exit: 0, answer: { unprotected: ['db'] } });
  expect((await cli.run('purge --yes')).answer).toMatchObject({ reason: 'node_protected', nodes: ['meta'] });
  expect((await cli.run('unprotect')).answer).toEqual({ unprotected: ['meta'] });
  expect((await cli.run('unprotect')).answer).toEqual({ unprotected: [] });
  expect(await cli.run('purge --yes')).toMatchObject({ exit: 0 });
  expect((await cli.run('unprotect')).answer).toMatchObject({ reason: 'no_deployment' });
});

test('an unknown node changes nothing, and up protects the nodes again', async () => {
  const cli = await protectedLab();
  const before = cli.state();
  expect((await cli.run('unprotect db absent')).answer).toMatchObject({ reason: 'unknown_node' });
  expect(cli.state()).toEqual(before);
  await cli.run('unprotect');
  await cli.run('up');
  expect((await cli.run('purge --yes')).answer).toMatchObject({ reason: 'node_protected', nodes: ['meta', 'db'] });
});
