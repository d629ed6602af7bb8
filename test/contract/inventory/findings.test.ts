import { readFileSync, writeFileSync } from 'node:fs';
import { expect, test } from 'vitest';
import { writeProject } from '../../lab/provision/ansible-project.ts';
import { localSpellings } from '../../lab/provision/local-spellings.ts';
import { firstRows } from '../../setup/tiers.ts';
import { openCommandLine } from './command-line.ts';
import { convert } from './convert.ts';

const hosts = '[web]\nweb1\n[db]\ndb1\ndb2';
const rehearsal = { isRehearsal: true, internet: ['packages'] };
const encrypted = '$ANSIBLE_VAULT;1.1;AES256\n3061';
const inline = 'plain: 1\nkey: !vault |\n  $ANSIBLE_VAULT;1.1;AES256\n  3061';
const play = (tasks, keywords = {}) => JSON.stringify([{ hosts: 'web', tasks, ...keywords }]);
const withTask = (task) => ({ 'site.yml': play([task]) });
const printing = (msg) => withTask({ debug: { msg } });
const configured = (lines) => ({ 'ansible.cfg': `[defaults]\n${lines}` });
const settingsOf = (files, options = {}) =>
  convert({ hosts, 'site.yml': '[]', ...files }, options).differences.map((line) => line.replace(/^\S+ /u, ''));

test.each(localSpellings)('$name is reported, except in a rehearsal', ({ keywords, inventory = [] }) => {
  const files = { hosts: [...inventory, hosts].join('\n'), ...withTask({ command: 'true', ...keywords }) };
  expect(settingsOf(files)).toContain('task');
  expect(settingsOf(files, rehearsal)).not.toContain('task');
});

test.each([
  ['a nested playbook', { 'playbooks/ops/stop.yml': play([{ local_action: 'command true' }]) }, 'task'],
  ['a pull', withTask({ 'ansible.posix.synchronize': { mode: 'pull' } }), 'task'],
  ['a new password', printing("{{ lookup('password', 'db.txt') }}"), 'lookup password'],
  ['a local play', { 'site.yml': play([], { hosts: '::1' }) }, 'play'],
])('%s is reported, except in a rehearsal', (_, files, setting) => {
  expect([settingsOf(files), settingsOf(files, rehearsal)]).toEqual([[setting], []]);
});

test.each([
  ['lookup dig', printing(`{{ lookup('dig', a) }} {{ q("community.general.dig", b) }} {{ lookup('env', c) }}`)],
  ['lookup url', withTask({ debug: {}, with_url: 'https://a.test' })],
  ['lookup amazon.aws.aws_ssm', { 'group_vars/web.yml': "a: >\n  {{ lookup(\n  'amazon.aws.aws_ssm', b) }}" }],
  [
    'callback plugin community.general.slack',
    configured('callbacks_enabled = timer,\n  community.general.slack\nforks = 5'),
  ],
  ['callback plugin chat', { ...configured('callback_plugins = own\ncallback_whitelist = chat'), 'own/chat.py': '' }],
  ['vars plugin community.sops.sops', configured('vars_plugins_enabled = host_group_vars,community.sops.sops')],
  ['vars plugin store', { 'vars_plugins/store.py': '', 'vars_plugins/__init__.py': '' }],
  ['vault password script', { ...configured('vault_password_file = ask'), ask: '#!/bin/sh' }],
  ['vault password script', { ...configured('vault_identity_list = a@prompt, b@ask'), ask: '#!/bin/sh' }],
])('%s is reported once, also in a rehearsal', (setting, files) => {
  expect([settingsOf(files), settingsOf(files, rehearsal)]).toEqual([[setting], [setting]]);
});

test('a local stat is only a note, and harmless tasks have no finding', () => {
  const tasks = [
    { local_action: 'stat path=a' },
    { synchronize: { src: 'a' } },
    { command: "echo {{ lookup('password', '/dev/null') }}", delegate_to: '{{ groups.db[0] }}' },
  ];
  expect(convert({ hosts, 'site.yml': play(tasks) })).toMatchObject({ differences: [], notes: ['site.yml:1 task'] });
});

test.each([{ hosts: 'localhost' }, { connection: 'local' }])('the advice for %j warns of root', (keywords) => {
  const { findings } = convert({ hosts, 'site.yml': play([{ user: 'name=a' }], { ...keywords, become: true }) });
  expect(findings).toMatchObject([{ message: expect.stringMatching(/would run .*as root,/u) }]);
});

test.each([
  ['db2', withTask({ command: 'true', delegate_to: 'db2' })],
  ['db1', withTask({ command: 'true', delegate_to: "{{ groups['db'] | first }}" })],
  ['db', withTask({ command: 'true', delegate_to: '{{ item }}', loop: '{{ groups.db }}' })],
  ['db1', printing("{{ hostvars['db1'].ansible_default_ipv4.address }}")],
  ['db', { ...withTask({ template: 'src=a.j2' }), 'a.j2': '{% for h in groups.db %}\n{{ hostvars[h].ansible_fqdn }}' }],
  ['all', { ...withTask({ template: 'src=a.j2' }), 'a.j2': '{% for h in hostvars %}\n{{ hostvars[h].ansible_wg0 }}' }],
])('%s is needed until --limit has it', (name, files) => {
  expect(settingsOf(files, { ...rehearsal, limit: 'web' })).toEqual([name]);
  expect(settingsOf(files, { ...rehearsal, limit: `web,${name}` })).toEqual([]);
});

test.each([
  ['db', '', false],
  ['[db, absent]', '', false],
  ['all:!web', '', false],
  ['db:web', '', true],
  ['"{{ target }}"', '', true],
  ['debian', 'group_by: key=debian', true],
])('with --limit web, a play for %s after [%s] counts: %s', (pattern, task, counts) => {
  const files = {
    hosts,
    'site.yml': `- { hosts: web, tasks: [${task}] }\n- hosts: ${pattern}\n  roles: [db]\n  tasks:\n  - get_url: url=https://a.test/{{ q('dig', a) }}`,
    'roles/db/tasks/main.yml': '- get_url: url=https://b.test/\n- fetch: src=a',
  };
  const { vars, differences } = convert(files, { limit: 'web', internet: ['packages'] });
  expect(vars.vm_internet).toEqual(counts ? ['packages', 'a.test', 'b.test'] : ['packages']);
  expect(differences).toEqual(counts ? ['roles/db/tasks/main.yml:2 task', 'site.yml:5 lookup dig'] : []);
});

test('every vault that the run loads is listed until the manifest overrides it', async () => {
  const loaded = {
    'group_vars/all/vault.yml': encrypted,
    'host_vars/web1.yml': inline,
    'roles/db/vars/main.yml': encrypted,
    'roles/web/defaults/main.yml': inline.replace('key', 'other'),
    'roles/web/files/key.pem': encrypted,
    'secrets.yml': encrypted,
  };
  const { run, root, file } = openCommandLine({
    ...loaded,
    ...configured('vault_password_file = missing'),
    hosts,
    'site.yml': '- { hosts: web, roles: [web] }\n- { hosts: db, roles: [db], vars_files: [secrets.yml] }',
    'roles/web/tasks/main.yml': '- copy: src=key.pem\n- local_action: ping',
    'roles/db/tasks/main.yml': '- copy: src=key.pem',
    'roles/db/files/key.pem': encrypted,
    'group_vars/db.yml': encrypted,
    'backup.yml': '- { hosts: db, vars_files: [keys.yml] }',
    'keys.yml': encrypted,
  });
  const reported = async (options = '') => {
    const { exit, stdout } = await run(`init --from hosts --limit web --json${options}`);
    const differences = JSON.parse(stdout).findings.filter(({ level }) => level === 'behavior');
    return [exit, new Set(differences.map((finding) => finding.file))];
  };
  const [last, ...others] = Object.keys(loaded);
  expect(await reported(' --rehearsal')).toEqual([5, new Set([last, ...others, 'missing'])]);
  writeFileSync(file, readFileSync(file, 'utf8').replace('local_tasks: false', '$&\n      overrides: lab'));
  writeProject(root, Object.fromEntries(others.map((path) => [`lab/${path}`, 'key: test'])));
  expect(await reported()).toEqual([5, new Set([last, 'missing'])]);
  writeProject(root, { [`lab/${last}`]: 'key: test' });
  expect(await reported()).toEqual([0, new Set()]);

  // A run starts a password script even if it opens no vault.
  writeProject(root, { missing: '#!/bin/sh' });
  expect(await reported()).toEqual([5, new Set(['missing'])]);
  writeProject(root, { 'lab/missing': 'plain' });
  expect(await reported()).toEqual([0, new Set()]);
});

test("a play's remote_user applies only to its hosts", () => {
  const site = (user) => ({
    hosts,
    'site.yml': `- { hosts: web, remote_user: ${user} }\n- { hosts: db, remote_user: deploy }`,
  });
  expect(convert(site('other'))).toMatchObject({
    vars: { node_admin_username: 'deploy' },
    differences: ['hosts:2 web1'],
  });
  expect(convert(site('root')).lab.nodes.filter(({ spec }) => spec.rootLogin)).toMatchObject([{ hostKey: 'web1' }]);
});

test('the step installs requirements with another name', () => {
  const files = {
    hosts,
    'site.yml': '[]',
    'check-requirements.yml': '- ping:',
    'galaxy-requirements.yml': 'roles: [a.b]',
  };
  expect(convert(files).vars.vm_provision).toMatchObject([{ galaxy: 'install -r galaxy-requirements.yml' }]);
});

test.each(
  firstRows(1, [
    ['copy', 'svg', []],
    ['copy', 'js', ['note']],
    ['include_tasks', 'yml', ['behavior']],
  ]),
)('large files for %s that end with %s hide no later task, and give %j', (module, ending, levels) => {
  const names = ['a', 'b'].map((name) => `files/${name}.${ending}`);
  const { findings, differences } = convert({
    hosts,
    'site.yml': play([...names.map((name) => ({ [module]: name })), { include_tasks: 'last.yml' }]),
    ...Object.fromEntries(names.map((name) => [name, '#'.repeat(3 << 20)])),
    'last.yml': '- local_action: ping',
  });
  expect(differences).toContain('last.yml:1 task');
  expect(findings.filter(({ setting }) => setting === 'search').map(({ level }) => level)).toEqual(levels);
});

test('an empty submodule gets a note', () => {
  const modules = ['private', 'roles/mail'].map((path) => `[submodule "${path}"]\n\tpath = ${path}\n`).join('');
  const files = { hosts, 'site.yml': play([]), '.git/HEAD': '', '.gitmodules': modules, 'roles/mail/README': '' };
  expect(convert(files).notes).toEqual(['private:0 submodule']);
});
