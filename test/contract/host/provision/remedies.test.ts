// The remedies of docs/projects.md and docs/ansible.md that need no VM. Each case first shows the symptom.
import { execFileSync } from 'node:child_process';
import { existsSync, rmSync } from 'node:fs';
import { join } from 'node:path';
import { expect, test } from 'vitest';
import { writeProject } from '../../../lab/provision/ansible-project.ts';
import { local } from '../../../lab/provision/local-tasks.ts';
import { openComputer, openListeners, say } from './rehearsal.ts';

const guarded = { localTasks: [] };
const failsWith = (text) => ({ exitCode: expect.toSatisfy((code) => code > 0), output: expect.stringMatching(text) });
const says = (...said) => ({ exitCode: 0, said, output: expect.any(String) });

function runProgram({ home }, cwd, [program, ...args], input = '') {
  const env = { PATH: process.env.PATH, HOME: home, LC_ALL: 'C.UTF-8' };
  return execFileSync(program, args, { cwd, env, input, encoding: 'utf8', stdio: 'pipe' });
}

/** A project whose task reads a vault. Its password is `production`. */
function openVaultProject(files = {}) {
  const computer = openComputer();
  writeProject(computer.root, { password: 'production' });
  const encrypt = ['ansible-vault', 'encrypt', '--vault-password-file', 'password', '--output', '-'];
  const vault = runProgram(computer, computer.root, encrypt, 'token: real');
  computer.write([say('{{ token }}')], { 'group_vars/all/vault.yml': vault, ...files });
  return { ...computer, overrides: join(computer.project, 'lab') };
}

test.each([
  ['vault_password_file = password.sh', 'password.sh'],
  ['vault_identity_list = live@bin/keys-client.sh', 'bin/keys-client.sh'],
])('with "%s", a plain file keeps the script from running', async (setting, script) => {
  const { home, run, overrides } = openVaultProject({
    'ansible.cfg': `[defaults]\n${setting}`,
    [script]: '#!/bin/sh\ntouch "$HOME/asked"; echo production',
    'lab/group_vars/all/vault.yml': 'token: rehearsal',
  });
  expect(await run({ ...guarded, overrides })).toMatchObject(says('rehearsal'));
  expect(existsSync(join(home, 'asked'))).toBe(true);
  rmSync(join(home, 'asked'));
  writeProject(overrides, { [script]: 'unused' });
  expect(await run({ ...guarded, overrides })).toMatchObject(says('rehearsal'));
  expect(existsSync(join(home, 'asked'))).toBe(false);
});

test('skip leaves out a call to an outside service, and the task that needs its result', async () => {
  const { run, write } = openComputer();
  write([
    { name: 'Open a downtime', raw: 'echo no route to the monitor; false', register: 'downtime' },
    say('deployed'),
    say('{{ downtime.stdout }}', { name: 'Close the downtime' }),
  ]);
  expect(await run(guarded)).toMatchObject(failsWith(/no route to the monitor/u));
  expect(await run({ ...guarded, skip: ['Open a downtime'] })).toMatchObject(failsWith(/no attribute 'stdout'/u));
  expect(await run({ ...guarded, skip: ['Open a downtime', 'Close the downtime'] })).toMatchObject(says('deployed'));
});

test('-e or an entry in local_tasks supplies the result of a skipped local task', async () => {
  const { run, write } = openComputer();
  write([local({ name: 'Read the release', raw: 'printf 7', register: 'release' }), say('{{ release.stdout }}')]);
  const failed = await run(guarded);
  expect(failed).toMatchObject(failsWith(/no attribute 'stdout'/u));
  expect(await run(guarded, { args: ['-e', '{"release": {"stdout": "8"}}'] })).toMatchObject(says('8'));
  expect(await run({ localTasks: failed.reported('skipped').map(({ allow }) => allow) })).toMatchObject(says('7'));
});

test('a local download runs after its host is added to vm_internet', async () => {
  const { temporary, run, write } = openComputer();
  const { allowed } = await openListeners();
  const dest = join(temporary, 'tool');
  write([local({ get_url: { url: `${allowed}/file`, dest } }), say(`{{ lookup("file", "${dest}") }}`)]);
  const failed = await run(guarded, { internet: ['files.invalid'] });
  expect(failed).toMatchObject(failsWith(dest));
  const internet = ['files.invalid', ...failed.reported('skipped').map(({ allow }) => allow)];
  expect(await run(guarded, { internet })).toMatchObject(says('contents'));
});
