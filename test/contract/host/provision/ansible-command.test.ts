// The user's own command, with real Ansible. No task connects anywhere.
import { cpSync, rmSync } from 'node:fs';
import { join } from 'node:path';
import { expect, test } from 'vitest';
import { createStepHost } from '../../../../src/host/provision/step-host.ts';
import { createPrograms } from '../../../../src/host/system/exec.ts';
import { temporaryDirectory } from '../../../fakes/temporary-directory.ts';
import { ansibleScripts, writeProject } from '../../../lab/provision/ansible-project.ts';
import { firstRows, releaseTest } from '../../../setup/tiers.ts';
import { valueOf } from '../../../unit/engine/lab.ts';

const hosts = ['a', 'b'].map((hostKey, index) => ({
  ...{ hostKey, address: `10.10.10.1${index}` },
  connection: { uuid: hostKey, user: 'dba', port: 2200 + index },
}));
const msg = 'played {{ inventory_hostname }} {{ ansible_connection }} {{ ip | default("-") }}';

async function run(args, { files = {}, without = null } = {}) {
  const cwd = temporaryDirectory('paddock-command-');
  const scripts = join(cwd, 'scripts');
  cpSync(ansibleScripts, scripts, { recursive: true });
  if (without !== null) rmSync(join(scripts, without));
  writeProject(cwd, {
    'site.yml': [{ hosts: 'all,localhost', gather_facts: false, tasks: [{ debug: { msg } }] }],
    live: 'a ansible_host=192.0.2.1 ip=192.0.2.1\nalias ansible_host=192.0.2.1\nother',
    ...files,
  });
  const env = { PATH: `${cwd}:${process.env.PATH}`, HOME: cwd };
  const stepHost = createStepHost(
    createPrograms(),
    env,
    { home: cwd, cache: join(cwd, 'cache'), runtimeDirectories: [], absolute: (path) => join(cwd, path) },
    scripts,
  );
  let output = '';
  const ended = await stepHost.runAnsible({
    ...{ program: 'ansible-playbook', arguments: ['site.yml', ...args], cwd, signal: new AbortController().signal },
    ...{ hosts, blockedHosts: [], inventories: [], facts: { nodes: [] } },
    inventory: { directory: cwd, path: null, text: 'all: { hosts: { a: {}, b: {} } }' },
    output: async ({ text }) => void (output += text),
  });
  return { exitCode: valueOf(ended).exitCode, played: (output.match(/(?<=played )[^"]*/gu) ?? []).sort(), output };
}

test('plays run only on the nodes of the configured inventory, and never with a local connection', async () => {
  const files = { 'ansible.cfg': '[defaults]\ninventory = live' };
  expect(await run(['-c', 'local', '-e', 'ansible_connection=local'], { files })).toMatchObject({
    exitCode: 0,
    played: ['a ssh 10.10.10.10', 'alias ssh -'],
  });
});

releaseTest('without an inventory, the manifest serves', async () => {
  expect((await run([])).played).toEqual(['a ssh -', 'b ssh -']);
});

const wrapper = '#!/bin/sh\nexec env -i HOME="$HOME" LC_ALL=C.UTF-8 PATH="${PATH#*:}" ansible-playbook "$@"';

test.each(
  firstRows(1, [
    ['the plugin is missing', { without: 'paddock_plugin.py' }],
    ['a part of the plugin is missing', { without: 'paddock_connections.py' }],
    ['a wrapper clears the environment', { files: { 'ansible-playbook': wrapper } }],
  ]),
)('no play runs if %s', async (_, options) => {
  const { exitCode, played, output } = await run(['-i', 'live'], options);
  expect([exitCode === 0, played]).toEqual([false, []]);
  expect(output).toMatch(/paddock_|did-not-load/u);
});
