// The server is a directory: a stand-in for ssh runs its commands on this host, with the fake QEMU.
import { mkdirSync, readdirSync, readFileSync, renameSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { afterAll, expect, test } from 'vitest';
import { expectBaseline } from './baseline.ts';
import { observeCommands } from './json-lines.ts';
import { fixtures, openCompatLab } from './released.ts';

const { lab, close } = await openCompatLab();
afterAll(close);

const server = 'admin@server.invalid:2222';
const serverHome = join(lab.folder, 'server');
const record = join(lab.folder, '.paddock-labs', 'shop', 'remote.json');
const env = { PATH: `${lab.folder}/programs:${process.env['PATH']}`, PADDOCK_HOME: undefined, PADDOCK_LAB: 'shop' };
const run = (...args: string[]) => lab.run(args, { env });
const json = async (...args: string[]) => JSON.parse((await run('--json', ...args)).stdout);

test('a released remote.json reaches its lab, and remote commands keep their JSON keys', async () => {
  installServer();
  const { lines, observe } = observeCommands(run);
  await observe('no lab', [`plan --remote ${server}`, `up --remote ${server}`]);
  const { labId } = JSON.parse(readFileSync(record, 'utf8'));
  for (const fixture of await fixtures('remote.json', () => readFileSync(record, 'utf8'))) {
    // Every run creates a lab with another ID.
    const text = fixture.text.replace(/(?<="labId":")[^"]+/u, labId);
    writeFileSync(record, text, { mode: 0o600 });
    expect(readdirSync(join(serverHome, '.paddock-remote'))).toEqual([JSON.parse(text).name]);
    expect(await json('status')).toMatchObject({ server, nodes: [{ observed: 'running' }, { observed: 'running' }] });
    expect(await json('up', '--remote', 'none')).toMatchObject({ reason: 'lab_on_other_machine' });
    expect(JSON.parse(readFileSync(record, 'utf8'))).toMatchObject(JSON.parse(text));
  }
  await observe('running', ['status', 'list', 'purge --yes']);
  expectBaseline('json-keys-remote.txt', lines);
});

function installServer() {
  const ssh = join(lab.folder, 'programs', 'ssh');
  const script = `#!/bin/sh
case "$*" in *HostKeyAlias=*) exec "$0-guest" "$@" ;; esac
for command; do :; done
unset PADDOCK_LAB
cd '${serverHome}' && HOME=$PWD exec sh -c "$command"
`;
  mkdirSync(serverHome);
  renameSync(ssh, `${ssh}-guest`);
  writeFileSync(ssh, script, { mode: 0o755 });
}
