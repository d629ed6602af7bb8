// What `init --rehearsal` prints and writes for the first run of a playbook.
import { once } from 'node:events';
import { existsSync } from 'node:fs';
import { createServer } from 'node:net';
import { join } from 'node:path';
import { execa } from 'execa';
import { expect, onTestFinished, test } from 'vitest';
import { temporaryDirectory } from '../../fakes/temporary-directory.ts';
import { writeProject } from '../../lab/provision/ansible-project.ts';
import { needs } from '../../setup/needs.ts';
import { openCommandLine } from './command-line.ts';
import { convert } from './convert.ts';

const rehearsal = { isRehearsal: true, internet: ['packages'] };
const project = { hosts: 'a', 'site.yml': '- { hosts: all, roles: [r] }', 'roles/r/tasks/main.yml': '- ping:' };
const vault = '$ANSIBLE_VAULT;1.1;AES256\n3061\n';
const init = 'init --from hosts --rehearsal';

test('60 vaults and 40 hosts with several interfaces fit on a screen', async () => {
  const files = { ...project, hosts: '' };
  for (let n = 1; n <= 40; n++) {
    files.hosts += `h${n}.example.org ansible_host=192.0.2.${n} ansible_user=user${n}\n`;
    files[`host_vars/h${n}.example.org/main.yml`] = `wan: ens${n}\nlan: eth${n % 7}\nlan_ip: 198.51.100.${n}`;
    files[`host_vars/h${n}.example.org/vault.yml`] = vault;
    if (n <= 20) files[`group_vars/all/vault${n}.yml`] = vault;
  }
  const { run } = openCommandLine(files);
  const { exit, stdout, stderr } = await run(init);
  expect(exit).toBe(5);
  expect((stdout + stderr).split('\n').length).toBeLessThanOrEqual(25);
  expect(stdout).toMatch(/vault1\.yml:1: vault: .*\(60 places: also \S+ \S+ and 57 more\)/u);
  const count = async (line, pattern) => (await run(line)).stdout.match(pattern).length;
  expect(await count(`${init} --verbose`, /: vault: /gu)).toBe(60);
  expect(await count(`${init} --verbose`, /logs in as/gu)).toBe(39);
  expect(await count(`${init} --json`, /"setting": ?"vault"/gu)).toBe(60);
  for (const command of ['plan', 'validate'])
    for (const [option, lines] of [
      ['', 1],
      [' --verbose', 60],
      [' --json', 60],
    ])
      expect(await count(command + option, /skipped this/gu)).toBe(lines);
});

const play = 'paddock ansible-playbook -i hosts site.yml';
const path = (command) => [`${command} --syntax-check`, 'paddock up', command];

test.each([
  [{}, '', path(play)],
  [{ 'requirements.yml': '- src: a.b' }, '', ['ansible-galaxy install -r requirements.yml', ...path(play)]],
  [{ 'site.yml': '- { hosts: all, roles: [r, a.b, own] }' }, '', ['ansible-galaxy install a.b', ...path(play)]],
  [{ 'group_vars/all.yml': vault }, '', path(play)],
  [{ 'group_vars/all.yml': vault }, ' --no-rehearsal', path(`${play} --ask-vault-pass`)],
  [{}, ' -f lab.yml', ['paddock up -f lab.yml', `${play} --syntax-check`, play]],
  [
    { 'ansible.cfg': '[defaults]\nroles_path=~/roles', 'plays/web.yml': project['site.yml'] },
    ' --playbook plays/web.yml',
    path("ANSIBLE_ROLES_PATH='~/roles:roles' paddock ansible-playbook -i hosts plays/web.yml"),
  ],
])('the commands for %j%s', async (files, options, next) => {
  const { stdout } = await openCommandLine({ ...project, ...files }).run(init + options);
  expect(stdout.match(/(?<=^next: ).*/gmu)).toEqual(next);
});

test('the commands name the new lab of a manifest in another directory', async () => {
  const { run } = openCommandLine({ ...project, 'first/.keep': '', 'second/.keep': '' });
  await run(`--lab default ${init} -f first/paddock.yml`);
  const { lab, next } = JSON.parse((await run(`${init} -f second/paddock.yml --json`)).stdout);
  expect([lab, next.at(-1)]).toEqual(['second', 'paddock --lab second ansible-playbook -i hosts site.yml']);
});

test('each use of a lookup is a finding, and the uses of one plugin share a line', async () => {
  const uses = ['pipe', 'dig', 'pipe'].map((name) => `- debug: { msg: "{{ lookup('${name}', 'a') }}" }`);
  const { run } = openCommandLine({ ...project, 'roles/r/tasks/main.yml': uses.join('\n') });
  expect((await run(init)).stdout.match(/(?<=^differs: ).*/gmu)).toEqual([
    expect.stringMatching(/main\.yml:1: lookup pipe: .*\(2 places: also \S+main\.yml:3\)$/u),
    expect.stringMatching(/main\.yml:2: lookup dig: /u),
  ]);
  const { findings } = JSON.parse((await run(`${init} --json`)).stdout);
  expect(findings.filter(({ kind }) => kind === 'local_task').map(({ line }) => line)).toEqual([1, 2, 3]);
});

const withApt = { tags: ['optional'], ...needs('apt-get', existsSync('/usr/bin/apt-get')) };

test('the step for the package lists fails if apt reaches no mirror', withApt, async () => {
  const directory = temporaryDirectory('paddock-apt-');
  const mirror = createServer((socket) => socket.destroy()).listen(0, '127.0.0.1');
  onTestFinished(() => void mirror.close());
  await once(mirror, 'listening');
  writeProject(directory, {
    'apt.conf': `Dir "${directory}"; Acquire::Retries "0"; Acquire::http::Proxy "DIRECT";`,
    'etc/apt/sources.list': `deb http://127.0.0.1:${mirror.address().port}/ ./`,
    'var/lib/apt/lists/partial/.keep': '',
    'var/cache/apt/archives/partial/.keep': '',
  });
  const [{ run }] = convert(project, rehearsal).vars.vm_provision;
  const env = { APT_CONFIG: join(directory, 'apt.conf'), LC_ALL: 'C' };
  const { exitCode, stderr } = await execa('sh', ['-c', run], { env, reject: false });
  expect([exitCode, stderr]).toEqual([100, expect.stringContaining('Failed to fetch')]);
});

test.each([
  [rehearsal, ['package-lists', 'site']],
  [{ ...rehearsal, image: 'el9' }, ['site']],
  [{ ...rehearsal, internet: false }, ['site']],
  [{}, ['site']],
])('the steps for %j', (options, names) => {
  expect(convert(project, options).vars.vm_provision.map(({ name }) => name)).toEqual(names);
});

test.each([
  ['', []],
  ['a', ['hosts:2 mirror.example.org']],
])('a server that packages covers is reachable only without a node: --limit %j', (limit, differences) => {
  expect(convert('a / mirror.example.org', { ...rehearsal, limit }).differences).toEqual(differences);
});

test.each([
  ['molecule/default', 0],
  ['tests', 0],
  ['vars', 1],
])("a lookup in a role's %s gives %i findings", (directory, count) => {
  const files = {
    ...project,
    'roles/r/tasks/main.yml': '- { include_vars: "{{ item }}", with_first_found: [a.yml] }',
    [`roles/r/${directory}/b.yml`]: `a: "{{ lookup('pipe', 'id') }}"`,
  };
  expect(convert(files, rehearsal).differences).toHaveLength(count);
});

test("a note names the host that gets the user of another host's play", () => {
  const files = {
    hosts: 'a\nb',
    'ansible.cfg': '[defaults]\nremote_user=root',
    'site.yml': '- { hosts: a, remote_user: cloud }',
  };
  const { findings } = convert(files, rehearsal);
  expect(findings.filter(({ message }) => message.includes('cloud'))).toMatchObject([{ level: 'note', setting: 'b' }]);
});

test('a path in the home directory keeps its spelling', () => {
  const { differences, text } = convert(
    { ...project, 'ansible.cfg': '[defaults]\nvault_password_file=~/.pw' },
    rehearsal,
  );
  expect(differences).toEqual(['~/.pw:0 vault_password_file']);
  expect(text).toContain('# - ~/.pw: ');
});

test.each([
  ...['API_TOKEN', 'PGPASSWORD', 'AWS_SECRET_ACCESS_KEY', 'db_pass'].map((name) => [name, ['secret']]),
  ...['HOME', 'PWD', 'KEYMAP', 'SSH_PUBLIC_KEY', 'TOKEN_FILE'].map((name) => [name, []]),
])('the environment variable %s gives the findings %j', (name, kinds) => {
  const files = { ...project, 'roles/r/tasks/main.yml': `- copy: { content: "{{ lookup('env', '${name}') }}" }` };
  const { findings } = convert(files, rehearsal);
  expect(findings.filter(({ setting }) => setting === 'lookup env').map(({ kind }) => kind)).toEqual(kinds);
});
