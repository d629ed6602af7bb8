/** @module-tag root */
// Two clients of one account, whose projects have the same name.
import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { afterAll, beforeAll, expect, test } from 'vitest';
import { remoteCli } from '../../lab/remote/remote-cli.ts';
import { openRemoteHosts, type RemoteHosts } from '../../lab/remote/remote-hosts.ts';
import { oneNode } from '../../lab/two-nodes.ts';

let hosts: RemoteHosts;
const { check, json } = remoteCli(() => hosts);
const client = (name) => ({ cwd: join(hosts.homes.client, name, 'p'), env: { HOME: join(hosts.homes.client, name) } });
const recordPath = (name) => join(hosts.homes.client, name, '.paddock-labs/p/remote.json');
const readRecord = (name) => JSON.parse(readFileSync(recordPath(name), 'utf8'));
const replaced = { reason: 'remote_lab_replaced', left: 'nothing' };

beforeAll(async () => {
  hosts = await openRemoteHosts();
  for (const name of ['a', 'b']) hosts.write(join(client(name).cwd, 'paddock.yml'), oneNode);
  await check('up --no-wait --remote server', client('a'));
});
afterAll(() => hosts.close());

test('a record without an ID works, and gains the ID', async () => {
  const { labId, ...withoutId } = readRecord('a');
  expect([labId, withoutId]).toEqual([expect.any(String), { server: 'server', name: 'p', inUse: true }]);
  hosts.write(recordPath('a'), JSON.stringify(withoutId));
  await check('plan', client('a'));
  expect(readRecord('a')).toEqual(withoutId);
  expect(await json('status', client('a'))).toMatchObject({ nodes: [{ name: 'meta' }] });
  await check('ssh-config --install', client('a'));
  expect(readRecord('a')).toEqual({ ...withoutId, labId });
});

test("an old record does not reach another client's new lab until it is attached", async () => {
  for (const line of [
    'attach p --remote server',
    'stop --force',
    'purge --yes',
    'forget p',
    'up --no-wait --remote server',
  ])
    await check(line, client('b'));
  const sshConfig = () => readFileSync(join(hosts.homes.client, 'a/.paddock-labs/p/keys/ssh_config'), 'utf8');
  const before = [readRecord('a'), sshConfig(), hosts.vms()];
  for (const line of ['purge --yes', 'purge --yes --lab p', 'up', 'status', 'clone copy', 'inventory'])
    expect(await json(line, { ...client('a'), exit: 4 }), line).toMatchObject(replaced);
  expect(await json('exec meta true', { ...client('a'), exit: 255 })).toMatchObject(replaced);
  expect([readRecord('a'), sshConfig(), hosts.vms()]).toEqual(before);

  for (const line of ['attach p --remote server', 'stop --force', 'purge --yes']) await check(line, client('a'));
  expect(hosts.vms()).toEqual([]);
});

test('a client creates its lab again after another client has purged it, and forgets a replaced lab', async () => {
  const old = readRecord('b');
  for (const line of ['up --no-wait', 'status']) await check(line, client('b'));
  expect(readRecord('b').labId).not.toBe(old.labId);
  hosts.write(recordPath('a'), JSON.stringify(old));
  await check('forget p', client('a'));
  expect(hosts.vms()).toHaveLength(1);
});
