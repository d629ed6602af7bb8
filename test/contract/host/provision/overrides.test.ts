// `vm_ansible.overrides` in a project with real vaults.
import { execFileSync } from 'node:child_process';
import { join } from 'node:path';
import { expect, test } from 'vitest';
import { writeProject } from '../../../lab/provision/ansible-project.ts';
import { watchFiles } from '../../../lab/provision/local-tasks.ts';
import { releaseTest } from '../../../setup/tiers.ts';
import { openComputer, say, usualVersion, versions } from './rehearsal.ts';

function encrypt(text) {
  const { root } = openComputer();
  writeProject(root, { password: 'production' });
  const args = ['encrypt', '--vault-password-file', join(root, 'password'), '--output', '-'];
  return execFileSync('ansible-vault', args, {
    input: text,
    encoding: 'utf8',
    stdio: 'pipe',
    env: { PATH: process.env.PATH, HOME: root, LC_ALL: 'C.UTF-8' },
  });
}

const vault = encrypt('token: the-real-token');
const config =
  '[defaults]\nvault_password_file = .vault-password\nvault_identity_list = live@missing\nask_vault_pass = true';

test.each(versions)(
  'a project runs without its password, also where it lacks a file, and stays unchanged (%s)',
  async (version) => {
    const { root, project, run, write } = openComputer(version);
    const replaced = {
      'group_vars/all/vault.yml': 'group: 1',
      'roles/mail/vars/main.yml': 'role: 2',
      'roles/mail/templates/key': '{{ 3 }}',
      'files/tree/key': '4',
      'run.sh': '#!/bin/sh\ntrue',
    };
    const added = {
      'group_vars/all/ignored.yml': 'ignored: 5',
      'host_vars/a/vault.yml': 'host: 6',
      'secrets/more.yml': 'more: 7',
    };
    const tasks = [
      { include_vars: 'secrets/more.yml' },
      {
        slurp: { src: 'files/tree/key' },
        delegate_to: 'localhost',
        register: 'read',
        failed_when: 'read.content | b64decode != "4"',
      },
      { script: 'run.sh' },
      { copy: { src: 'tree', dest: root } },
      say(
        `{{ group }}{{ role }}{{ lookup("template", "key") }}{{ lookup("file", "${root}/tree/key") }}{{ ignored }}{{ host }}{{ more }}{{ plain }}`,
      ),
    ];
    const files = {
      'ansible.cfg': config,
      'roles/mail/tasks/main.yml': tasks,
      'host_vars/b': {},
      'group_vars/ungrouped.yml': 'plain: 8',
    };
    write(
      [],
      { ...files, ...Object.fromEntries(Object.keys(replaced).map((name) => [name, vault])) },
      { roles: ['mail'] },
    );
    const overrides = join(project, 'lab');
    writeProject(overrides, { ...replaced, ...added, 'group_vars/ungrouped/misplaced.yml': {} });
    const changes = watchFiles(project);
    const { exitCode, output, said, reported } = await run({ localTasks: true, overrides });
    expect({ exitCode, said, changes: changes() }, output).toEqual({ exitCode: 0, said: ['12345678'], changes: [] });
    expect(new Set(reported('override').map(({ file }) => file))).toEqual(
      new Set(Object.keys({ ...replaced, ...added })),
    );
    expect(reported('warning')).toMatchObject([{ text: expect.stringContaining('misplaced.yml was not used') }]);
  },
);

releaseTest('overrides fill the directories that tasks read as a whole', async () => {
  const { root, project, run, write } = openComputer();
  const tasks = [
    { include_vars: { dir: 'private/vars' } },
    { include_role: { name: 'mail' } },
    { copy: { src: 'private/keys', dest: root } },
    { copy: { src: 'mixed/', dest: `${root}/keys` } },
    say(`{{ token }}{{ role }}{% for name in "abcd" %}{{ lookup("file", "${root}/keys/" + name) }}{% endfor %}`),
    say('{{ query("fileglob", "mixed/*") | map("basename") | sort | join }}'),
  ];
  write(tasks, {
    ...{ 'roles/mail/tasks/main.yml': [{ include_vars: { dir: 'vars/secret' } }] },
    ...{ 'lab/private/vars/a.yml': 'token: 1', 'lab/roles/mail/vars/secret/a.yml': 'role: 2' },
    ...{ 'lab/private/keys/a': '3', 'files/mixed/b': '4', 'files/mixed/c': vault },
    ...{ 'lab/files/mixed/c': '5', 'lab/files/mixed/d': '6' },
  });
  const changes = watchFiles(project);
  const { output, said, reported } = await run({ localTasks: true, overrides: join(project, 'lab') });
  expect([said, changes(), reported('warning')], output).toEqual([['123456', 'bcd'], [], []]);
});

releaseTest('a vault without an override is named, and opens with the configured password', async () => {
  const { project, run, write } = openComputer();
  write([say('{{ token | length }}')], { 'ansible.cfg': config, 'group_vars/all.yml': vault, 'lab/.keep': '' });
  const policy = { localTasks: true, overrides: join(project, 'lab') };
  expect((await run(policy)).output).toMatch(/no password from .*\.vault-password.* lab\/group_vars\/all\.yml/u);
  writeProject(project, { '.vault-password': 'production' });
  expect((await run(policy)).said).toEqual(['14']);
});

releaseTest('the report has the failure, and hides the vault values that Ansible hides', async () => {
  const { run, write } = openComputer();
  write([{ name: 'Log in', fail: { msg: 'refused {{ token }}' } }], {
    password: 'production',
    'group_vars/all.yml': vault,
  });
  const { output, reported } = await run(
    { localTasks: true },
    { args: ['--vault-password-file=password'], secrets: [] },
  );
  expect(reported('host')).toMatchObject([{ host: { failure: { task: 'Log in' } } }]);
  expect(reported('warning')).toEqual([]);
  for (const text of [output, JSON.stringify(reported('host')), JSON.stringify(reported('output'))])
    expect(text.includes('the-real-token'), text).toBe(usualVersion !== 'unstable');
});
