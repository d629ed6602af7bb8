// A server address stays in the lab between the edit of the manifest and its arrival in the guests.
import { expect, test, vi } from 'vitest';
import { firstRows } from '../../setup/tiers.ts';
import { runningLab, succeed } from './snapshot-lab.ts';

const address = '203.0.113.21';
const [routed, bypass] = ['', 'vm_default_route: management'];
const holder = `vm_server_addresses: ${address}`;

const manifest = (web, db, steps = '[]') => `all:
  vars: { vm_image: local-mini, vm_mem: 256MiB, vm_ansible: { local_tasks: false }, vm_provision: ${steps} }
  hosts:
    10.10.10.10: { nodename: web, ${web} }
${db === null ? '' : `    10.10.10.11: { nodename: db, ${db} }`}
`;

async function editedLab(from, to, web = routed) {
  const cli = await runningLab(manifest(web, from));
  cli.manifests.set('paddock.yml', manifest(web, to, '[{ name: s, run: "true" }]'));
  return cli;
}

test.each([
  [routed, 'up_required', 'paddock up --no-provision db'],
  [bypass, 'reload_required', 'paddock reload db'],
  [null, 'up_required', 'paddock up --no-provision web'],
])('nothing runs on a peer until the address of a node with %j is applied', async (before, reason, next) => {
  const cli = await editedLab(before, holder);
  for (const line of ['provision web', 'provision web --step s', 'ansible web -m ping', 'ansible-playbook site.yml'])
    expect((await cli.run(line)).answer, line).toMatchObject({ reason, next: [next] });
  for (const line of [next, 'provision web']) await succeed(cli, line);
});

test('an unapplied removal stops nothing', async () => {
  await succeed(await editedLab(holder, routed), 'provision web');
});

test('the switch gets an address after the state, and before any guest', async () => {
  const cli = await editedLab(routed, holder);
  const seen = [];
  vi.spyOn(cli.ports.labSwitch, 'connect').mockImplementation(async (_lock, { serverAddresses }) => {
    const { lab, operation } = cli.state();
    const started = operation.steps.filter(({ state }) => state !== 'pending');
    seen.push({ blocked: serverAddresses, stored: lab.serverAddresses, started });
    return { ok: true };
  });
  await succeed(cli, 'up db');
  expect(seen[0]).toEqual({ blocked: [address], stored: [address], started: [] });
});

test.each([
  [address, undefined],
  ['2001:db8::21', true],
])('with the address %s, blocksIpv6 is %s on every node', async (each, expected) => {
  const { host } = await runningLab(manifest(routed, `vm_server_addresses: '${each}'`));
  expect([...host.vms.values()].map(({ config }) => config.management.blocksIpv6)).toEqual([expected, expected]);
});

test.each(
  firstRows(1, [
    [bypass, [['web']]],
    [`vm_internet: false, ${bypass}`, []],
    [routed, []],
  ]),
)('a peer with %j gets the warnings %j whenever it may lack its routes', async (web, expected) => {
  const cli = await editedLab(routed, holder, web);
  const warnedBy = async (line) => {
    cli.ports.seen.length = 0;
    await succeed(cli, line);
    return cli.ports.seen.flatMap(({ warning }) => (warning?.reason === 'way_out_server' ? [warning.nodes] : []));
  };
  expect(await warnedBy('snapshot save s')).toEqual([]);
  expect(JSON.stringify(await succeed(cli, 'plan')).includes('way_out_server')).toBe(expected.length > 0);
  for (const line of ['up db', 'snapshot restore s --yes --no-wait', 'restart web'])
    expect(await warnedBy(line), line).toEqual(expected);
  expect(await warnedBy('restart db')).toEqual([]);
});
