import { expect, test } from 'vitest';
import { cliAfter } from './model-cli.ts';
import { runningLab, succeed } from './snapshot-lab.ts';

const manifest = (vars = '') =>
  `all:\n  vars: { vm_image: local-mini, vm_mem: 256MiB, ${vars} }\n  hosts:\n    10.10.10.10: { nodename: meta }\n`;
const routes = ({ host }) => [...host.vms.values()].map(({ config }) => config.defaultRoute ?? 'inventory');

const [inventory, bypass] = ['vm_default_route: inventory', 'vm_default_route: management'];

test.each([
  [inventory, ''],
  ['', inventory],
])('an edit from %j to %j restarts nothing', async (from, to) => {
  const cli = await runningLab(manifest(from));
  const { process, uuid } = cli.state().nodes.meta;
  cli.manifests.set('paddock.yml', manifest(to));
  expect((await succeed(cli, 'plan')).nodes).toMatchObject([{ changes: [], next: 'paddock up meta' }]);
  for (const line of ['snapshot save s', 'up', 'plan --exit-code']) await succeed(cli, line);
  expect(cli.state().nodes.meta).toMatchObject({ process, uuid });
  for (const line of ['snapshot restore s --yes', 'plan --exit-code']) await succeed(cli, line);
});

test.each([
  ['', bypass, 'inventory', 'management'],
  [bypass, '', 'management', 'inventory'],
])('reload applies an edit from %j to %j to the same instance', async (before, after, from, to) => {
  const cli = await runningLab(manifest(before));
  const { uuid } = cli.state().nodes.meta;
  cli.manifests.set('paddock.yml', manifest(after));
  expect((await succeed(cli, 'plan')).nodes[0]).toMatchObject({
    next: 'paddock reload meta',
    changes: [{ path: 'vm_default_route', from, to }],
  });
  await succeed(cli, 'reload');
  expect(routes(cli)).toEqual([to]);
  expect(cli.state().nodes.meta.uuid).toBe(uuid);
  await succeed(cli, 'plan --exit-code');
});

test.each([
  [bypass, '', 'inventory', []],
  [bypass, inventory, 'inventory', []],
  [bypass, bypass, 'management', []],
  ['', bypass, 'inventory', [{ path: 'vm_default_route', to: 'management' }]],
])('a snapshot with %j gives a node with %j the route %s', async (saved, current, route, changes) => {
  const cli = await runningLab(manifest(saved));
  cli.manifests.set('paddock.yml', manifest(current));
  for (const line of ['snapshot save s', 'reload', 'snapshot restore s --yes']) await succeed(cli, line);
  expect(routes(cli)).toEqual([route]);
  expect((await succeed(cli, 'plan')).nodes[0].changes).toMatchObject(changes);
});

test.each([
  ['bridge', inventory, ['default_route_ignored']],
  ['bridge', '', []],
  ['user', inventory, []],
])('with vm_network: %s and %j, plan warns with %j', async (network, route, reasons) => {
  const cli = await cliAfter(manifest(`vm_network: ${network}, ${route}`));
  const { warningDetails = [] } = (await cli.run('plan')).answer;
  expect(warningDetails.map(({ reason }) => reason)).toEqual(reasons);
});

const management = ({ host }) => [...host.vms.values()][0].config.management;

test('logins fall back to an added server address, also after a restart', async () => {
  const cli = await runningLab(manifest());
  expect(management(cli).sshRoute.fallbackAddresses).toEqual(['10.10.10.10']);
  cli.manifests.set('paddock.yml', manifest().replace('meta', "$&, vm_server_addresses: ['2001:db8::1', 192.0.2.1]"));
  for (const command of ['up', 'restart']) {
    await succeed(cli, command);
    expect(management(cli).sshRoute.fallbackAddresses).toEqual(['10.10.10.10', '192.0.2.1']);
  }
});

test('a VM that runs without the login fallback is no drift, and a node that bypasses the gateway has none', async () => {
  const cli = await runningLab(manifest());
  delete management(cli).sshRoute;
  await succeed(cli, 'plan --exit-code');
  await succeed(cli, 'up');
  expect(management(cli).sshRoute).toBeUndefined();
  expect(management(await runningLab(manifest(bypass))).sshRoute).toBeUndefined();
});
