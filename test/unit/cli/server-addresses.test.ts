import { expect, test } from 'vitest';
import { cliAfter } from './model-cli.ts';
import { runningLab, succeed } from './snapshot-lab.ts';

const manifest = (web, db = '198.51.100.21') => `all:
  vars: { vm_image: local-mini, vm_mem: 256MiB }
  hosts:
    10.10.10.10: { nodename: meta }
    10.10.10.11: { nodename: web, vm_server_addresses: [${web}] }
    10.10.10.12: { nodename: db, vm_server_addresses: [${db}] }
`;
const first = manifest('203.0.113.11');

/** The input that a guest last received for a stage. */
const received = (cli, node, stage = 'system') =>
  cli.host.guests.get(cli.state().nodes[node].uuid).flatMap((line) => line.split(`# ${stage} `).slice(1));
const isOutdated = async (cli) => JSON.stringify(await succeed(cli, 'status')).includes('update pending');

async function editedLab(edited = manifest('203.0.113.12')) {
  const cli = await runningLab(first);
  cli.manifests.set('paddock.yml', edited);
  return cli;
}

test('names resolve to the first address of each family, and the control node knows all addresses', async () => {
  const cli = await runningLab(manifest('2001:db8::11, 203.0.113.11/24, 203.0.113.12', '2001:db8::21'));
  expect(received(cli, 'web')).toEqual([
    'own-addresses 2001:db8::11/128 203.0.113.11/24 203.0.113.12/32',
    'peer-addresses 2001:db8::21',
    'plain-peers 10.10.10.10 10.10.10.12',
  ]);
  expect(received(cli, 'meta')).toEqual(['peer-addresses 2001:db8::11 203.0.113.11 203.0.113.12 2001:db8::21']);
  expect(received(cli, 'db', 'names host')).toEqual([
    '10.10.10.10 meta',
    '203.0.113.11 web',
    '2001:db8::11 web',
    '10.10.10.12 db',
    '2001:db8::21 db',
    '10.0.2.2 host.paddock.internal',
  ]);
  expect(received(cli, 'meta', 'control peer')[0]).toContain('web,2001:db8::11,203.0.113.11,203.0.113.12,10.10.10.11 ');
});

test.each(['up', 'up web', 'reload web', 'recreate web --yes'])('%s gives an edit to every node', async (command) => {
  const cli = await editedLab();
  expect((await succeed(cli, 'plan')).nodes[1]).toMatchObject({
    effects: { restarts: false },
    changes: [{ path: 'vm_server_addresses', from: ['203.0.113.11/32'], to: ['203.0.113.12/32'] }],
  });
  await succeed(cli, command);
  expect(received(cli, 'web')).toContain('own-addresses 203.0.113.12/32');
  expect(received(cli, 'db')).toContain('peer-addresses 203.0.113.12');
  expect(received(cli, 'meta', 'control peer')[0]).toContain('203.0.113.12');
  expect(await isOutdated(cli)).toBe(false);
  const { version } = cli.state();
  await succeed(cli, 'up');
  expect(cli.state().version).toBe(version);
});

test.each([
  ['stop db', ['start db']],
  ['suspend db', ['resume db']],
  ['fault pause db', ['fault heal db', 'up db']],
])('after %s, a peer gets the edit with %j', async (before, after) => {
  const cli = await editedLab(manifest('203.0.113.11, 203.0.113.12'));
  await succeed(cli, before);
  await succeed(cli, 'up web');
  expect(await isOutdated(cli)).toBe(true);
  for (const line of after) await succeed(cli, line);
  expect(received(cli, 'db')).toContain('peer-addresses 203.0.113.11 203.0.113.12');
  expect(await isOutdated(cli)).toBe(false);
});

test('the addresses of a node that was not created stay in the lab', async () => {
  const cli = await cliAfter(first);
  for (const line of ['up meta', 'restart']) {
    await succeed(cli, line);
    expect(received(cli, 'meta')).toEqual(['peer-addresses 198.51.100.21 203.0.113.11']);
  }
});

test('destroy updates the peers, and the addresses stay in the lab until they leave the manifest', async () => {
  const cli = await runningLab(first);
  await succeed(cli, 'destroy meta web --yes');
  expect(received(cli, 'db')).toEqual(['own-addresses 198.51.100.21/32', 'peer-addresses 203.0.113.11']);
  expect(received(cli, 'db', 'names host')).toEqual(['198.51.100.21 db', '10.0.2.2 host.paddock.internal']);
  cli.manifests.set('paddock.yml', first.replaceAll(/.*(?:meta|web).*\n/gu, ''));
  await succeed(cli, 'up');
  expect(received(cli, 'db')).toEqual(['own-addresses 198.51.100.21/32']);
});

test('an address moves only together with its holder', async () => {
  const cli = await editedLab(manifest('198.51.100.21', '203.0.113.11'));
  const { answer } = await cli.run('up web');
  expect(answer).toMatchObject({ reason: 'name_held', next: ['paddock up web db'] });
  await succeed(cli, answer.next[0]);
  expect(received(cli, 'meta', 'names host')).toContain('198.51.100.21 web');
});

test.each(['', 'vm_default_route: management'])(
  'the restore of a snapshot with %j keeps the addresses',
  async (route) => {
    const cli = await runningLab(manifest('', '').replace('nodename: web', `$&${route && `, ${route}`}`));
    await succeed(cli, 'snapshot save plain');
    cli.manifests.set('paddock.yml', manifest('203.0.113.11', ''));
    await succeed(cli, 'reload web');
    await succeed(cli, 'snapshot restore plain --yes');
    expect(cli.state().lab.applied.web.spec.serverAddresses).toEqual(['203.0.113.11/32']);
    expect(received(cli, 'web')).toContain('own-addresses 203.0.113.11/32');
    await succeed(cli, 'plan --exit-code');
  },
);

test('removing the last address clears every guest', async () => {
  const cli = await editedLab(manifest('', ''));
  await succeed(cli, 'reload web db');
  expect(['meta', 'web', 'db'].flatMap((node) => received(cli, node))).toEqual([]);
  expect(await isOutdated(cli)).toBe(false);
});
