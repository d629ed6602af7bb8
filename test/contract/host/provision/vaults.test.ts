// The vaults that a rehearsal decrypts, with the project's real password at hand.
import { execFileSync } from 'node:child_process';
import { existsSync } from 'node:fs';
import { join } from 'node:path';
import { expect, test } from 'vitest';
import { writeProject } from '../../../lab/provision/ansible-project.ts';
import { firstRows, releaseTest } from '../../../setup/tiers.ts';
import { openComputer, say, versions } from './rehearsal.ts';

const guarded = { localTasks: [] };
const inline = (name, vault) => `${name}: !vault |\n${vault.replace(/^(?=.)/gmu, '  ')}`;

function openProject(version) {
  const computer = openComputer(version);
  const { project, home } = computer;
  writeProject(project, { password: 'production', 'ansible.cfg': '[defaults]\nvault_password_file = password' });
  const options = { cwd: project, encoding: 'utf8', env: { PATH: process.env.PATH, HOME: home, LC_ALL: 'C.UTF-8' } };
  const encrypt = (input) =>
    execFileSync('sh', ['-c', 'cat | ansible-vault encrypt --output - 2>&1 | cat'], { ...options, input });
  return { ...computer, encrypt };
}

// The secrets have three letters, because Ansible 2.22 masks longer ones in its output.
releaseTest('vars_files opens a vault only outside a rehearsal, or if the manifest lists it', async () => {
  const { run, write, encrypt } = openProject();
  const file = 'group_vars/users.yml';
  write([say('{{ secret }}')], { [file]: encrypt('secret: prd') }, { vars_files: [file] });
  const { exitCode, said, output } = await run({ ...guarded, realVaults: ['users.yml'] });
  expect([exitCode > 0, said]).toEqual([true, []]);
  expect(output.replace(/\s+/gu, ' ')).toMatch(/lab\/group_vars\/users\.yml.*real_vaults/u);
  for (const policy of [{ ...guarded, realVaults: ['./group_vars/*'] }, { localTasks: true }])
    expect((await run(policy)).said).toEqual(['prd']);
});

test.each(
  firstRows(1, [
    [['hosts'], false],
    [['connection.yml', 'hosts'], false],
    [['connection.yml'], true],
    [[], true],
  ]),
)('without local_tasks, the inventories %j allow local tasks and vaults: %s', async (inventories, isAllowed) => {
  const { project, run, write, encrypt } = openProject();
  write([{ copy: { content: 'x', dest: `${project}/made` }, delegate_to: 'localhost' }, say('{{ token }}')], {
    'group_vars/all.yml': inline('token', encrypt('prd')),
    'connection.yml': 'all: { hosts: { a: { paddock_private_interface: eth1 } } }',
  });
  const { said, output } = await run({}, { inventories });
  const outcome = [existsSync(`${project}/made`), said.includes('prd'), !output.includes('local_tasks: true')];
  expect(outcome, output).toEqual([isAllowed, isAllowed, isAllowed]);
});

releaseTest('without local_tasks, an encrypted inventory is refused', async () => {
  const { run, write, encrypt } = openProject();
  write([say('{{ token }}')], { hosts: encrypt('a token=prd') });
  const { exitCode, said, output } = await run({});
  expect([exitCode > 0, said, output.includes('real_vaults')], output).toEqual([true, [], true]);
});

test.each(versions)('every task that needs a vault fails, until real_vaults allows it (%s)', async (version) => {
  const { root, run, write, encrypt } = openProject(version);
  const [vault, value] = [encrypt('secret: prd'), encrypt('prd')];
  const uses = [
    [{ include_vars: 'included.yml' }, say('{{ secret }}')],
    [say('{{ hostvars.b.secret }}')],
    [say('{{ token }}')],
    [say('{{ lookup("file", "key") }}')],
    [{ copy: { src: 'key', dest: `${root}/sent` }, no_log: true }, say('prd')],
  ];
  write(
    uses.map((block) => ({ block, rescue: [say('refused')] })),
    {
      ...{ hosts: 'a\nb', 'included.yml': vault, 'host_vars/b.yml': vault, key: value },
      ...{ 'group_vars/all.yml': inline('token', value), 'host_vars/a.yml': inline('unused', value) },
    },
  );
  const { said, output, reported } = await run(guarded);
  expect([said.filter((text) => !text.includes('{{')), existsSync(`${root}/sent`)], output).toEqual([
    uses.map(() => 'refused'),
    false,
  ]);
  expect(reported('warning').filter(({ text }) => text.includes('lab/key'))).toHaveLength(2);
  const allowed = await run({ ...guarded, realVaults: ['included.yml', 'host_vars/b.yml', '*/all.yml', 'key'] });
  expect(allowed.said, allowed.output).toEqual(uses.map(() => 'prd'));
});

releaseTest("an override may be encrypted, but not with a copy of the project's value", async () => {
  const { project, run, write, encrypt } = openProject();
  const [real, standIn] = [encrypt('prd'), encrypt('tst')];
  const tasks = [
    { include_vars: { dir: 'private' } },
    say('{{ own }} {{ listed }} {{ added }} {{ lookup("file", "key") }}'),
    { block: [say('{{ copied }}')], rescue: [say('refused')] },
  ];
  write(tasks, {
    ...{ key: real, 'lab/key': standIn, 'group_vars/all.yml': inline('own', real) + inline('copied', real) },
    'lab/group_vars/all.yml': inline('own', standIn) + inline('copied', real),
    ...{ 'private/a.yml': encrypt('listed: prd'), 'lab/private/b.yml': inline('added', standIn) },
  });
  const { said, output } = await run({ ...guarded, overrides: join(project, 'lab'), realVaults: ['private/a.yml'] });
  expect(
    said.filter((text) => !text.includes('{{')),
    output,
  ).toEqual(['tst prd tst tst', 'refused']);
});

releaseTest('a value of unknown origin needs real_vaults: true', async () => {
  const { run, write, encrypt } = openProject();
  write([say('{{ token }}')]);
  const args = ['-e', JSON.stringify({ token: { __ansible_vault: encrypt('prd') } })];
  expect(await run(guarded, { args })).toMatchObject({ exitCode: 2, output: expect.stringContaining('real_vaults') });
  expect((await run({ ...guarded, realVaults: true }, { args })).said).toEqual(['prd']);
});
