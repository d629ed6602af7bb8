import { expect, test } from 'vitest';
import { modelCli } from './model-cli.ts';

const manifest = `all:
  vars: { vm_image: local-mini, vm_disks: [] }
  hosts: { 10.10.10.10: { nodename: meta } }
  children:
    db:
      hosts: { 10.10.10.11: { nodename: db-1 } }
      children:
        replicas: { hosts: { 10.10.10.12: { nodename: db-2 } } }
        external: { hosts: { 10.10.10.13: { vm_skip: true } } }
    meta: { hosts: { 10.10.10.11: } }
`;

function project() {
  const cli = modelCli();
  cli.manifests.set('paddock.yml', manifest);
  return cli;
}

test.each([
  ['db', 'db-1 db-2'],
  ['db replicas db-1', 'db-1 db-2'],
  ['replicas ungrouped', 'db-2 meta'],
  ['all', 'db-1 db-2 meta'],
  ['meta', 'meta'],
])('%s selects %s', async (selectors, names) => {
  const cli = project();
  const { planHash } = (await cli.run(`plan ${names}`)).answer;
  expect((await cli.run(`plan ${selectors}`)).answer.planHash).toBe(planHash);
  expect((await cli.run(`up ${selectors} --expect-plan ${planHash}`)).exit).toBe(0);
  expect(Object.keys(cli.state()?.nodes ?? {}).toSorted()).toEqual(names.split(' '));
});

test.each([
  ['external', 'usage_error'],
  ['db nothing', 'unknown_node'],
  ['db meta meta', 'node_repeated'],
])('up %s fails with %s', async (selectors, reason) => {
  const cli = project();
  expect((await cli.run(`up ${selectors}`)).answer.reason).toBe(reason);
  expect(cli.host.vms.size).toBe(0);
});

test('a node that was removed from the manifest still takes precedence over a group', async () => {
  const cli = project();
  await cli.run('up');
  cli.manifests.set('paddock.yml', manifest.replace(/.*nodename: meta.*\n/, ''));
  expect((await cli.run('plan meta')).answer.nodes).toMatchObject([{ name: 'meta' }]);
});

test('recreate -y replaces only the nodes of the group', async () => {
  const cli = project();
  await cli.run('up');
  const before = [...cli.host.vms.keys()];
  expect((await cli.run('recreate -y db')).exit).toBe(0);
  const kept = Object.values(cli.state()?.nodes ?? {}).filter(({ uuid }) => before.includes(uuid));
  expect(kept.map(({ name }) => name)).toEqual(['meta']);
});
