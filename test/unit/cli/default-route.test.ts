import { expect, test } from 'vitest';
import { modelCli } from './model-cli.ts';
import { runningLab, succeed } from './snapshot-lab.ts';

const manifest = (vars = '') =>
  `all:\n  vars: { vm_image: local-mini, vm_mem: 256MiB, ${vars} }\n  hosts:\n    10.10.10.10: { nodename: meta }\n`;
const routes = ({ host }) => [...host.vms.values()].map(({ config }) => config.defaultRoute);

test('the default changes no hash, and reload applies the other value to the same instance', async () => {
  const cli = await runningLab(manifest());
  const { uuid } = cli.state().nodes.meta;
  cli.manifests.set('paddock.yml', manifest('vm_default_route: management'));
  await succeed(cli, 'plan --exit-code');

  cli.manifests.set('paddock.yml', manifest('vm_default_route: inventory'));
  expect((await succeed(cli, 'plan')).nodes[0]).toMatchObject({
    next: 'paddock reload meta',
    changes: [{ path: 'vm_default_route', from: 'management', to: 'inventory' }],
  });
  await succeed(cli, 'reload');
  expect(routes(cli)).toEqual(['inventory']);
  expect(cli.state().nodes.meta.uuid).toBe(uuid);
  await succeed(cli, 'plan --exit-code');
});

test.each([
  ['bridge', ['default_route_ignored']],
  ['user', []],
])('with vm_network: %s, plan warns with %j', async (network, reasons) => {
  const cli = modelCli();
  cli.manifests.set('paddock.yml', manifest(`vm_default_route: inventory, vm_network: ${network}`));
  const { warningDetails = [] } = (await cli.run('plan')).answer;
  expect(warningDetails.map(({ reason }) => reason)).toEqual(reasons);
});

const management = ({ host }) => [...host.vms.values()][0].config.management;

test('logins fall back to an added server address, also after a restart', async () => {
  const cli = await runningLab(manifest('vm_default_route: inventory'));
  expect(management(cli).sshRoute.fallbackAddresses).toEqual(['10.10.10.10']);
  cli.manifests.set('paddock.yml', manifest().replace('meta', "$&, vm_server_addresses: ['2001:db8::1', 192.0.2.1]"));
  for (const command of ['up', 'restart']) {
    await succeed(cli, command);
    expect(management(cli).sshRoute.fallbackAddresses).toEqual(['10.10.10.10', '192.0.2.1']);
  }
});

test('a VM that runs without the login fallback is no drift, and a node without the setting has none', async () => {
  const cli = await runningLab(manifest('vm_default_route: inventory'));
  delete management(cli).sshRoute;
  await succeed(cli, 'plan --exit-code');
  await succeed(cli, 'up');
  expect(management(cli).sshRoute).toBeUndefined();
  expect(management(await runningLab(manifest())).sshRoute).toBeUndefined();
});
