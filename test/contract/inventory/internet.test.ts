import { appendFileSync, existsSync, readFileSync } from 'node:fs';
import { expect, test } from 'vitest';
import { parse } from 'yaml';
import { sampleRows } from '../../setup/tiers.ts';
import { openCommandLine } from './command-line.ts';
import { convert, translate } from './convert.ts';

const internet = ['packages'];
const download = (host) => `- get_url: url=https://${host}/file`;
const withTasks = (tasks, files = {}) => ({
  hosts: 'web1',
  'site.yml': '- { hosts: all, roles: [web] }',
  'roles/web/tasks/main.yml': tasks,
  ...files,
});

test.each([
  ['ansible.builtin.get_url: { url: "https://A.test/{{ v }}?from=https://b.test/" }', 'a.test'],
  ['get_url: dest={{ d }} url=https://{{ user }}:secret@a.test:8443/x', 'a.test:8443'],
  ['action: unarchive src=https://a.test{{ file_path }}', 'a.test'],
  ['{ get_url: dest=/x, args: { url: "http://192.0.2.7/x" } }', '192.0.2.7:80'],
  ["apt_repository: repo='deb [arch=amd64] https://a.test {{ release }} main'", 'a.test'],
  ['deb822_repository: { uris: [https://a.test], signed_by: https://b.test/key }', 'a.test b.test'],
  ['apt_key: keyserver=a.test', 'a.test:11371'],
  ['yum_repository: { baseurl: https://a.test/$basearch, proxy: http://b.test }', 'a.test'],
  ['dnf: name=https://a.test/a.rpm,https://b.test/b.rpm', 'a.test b.test'],
  ['pip: { name: git+https://a.test/x@v1, extra_args: -i https://b.test --proxy http://c.test }', 'a.test b.test'],
  ['community.general.zypper_repository: { repo: https://a.test }', 'a.test'],
  ['git: repo=git@a.test:team/app.git', 'a.test:22'],
  ['{ rpm_key: "key={{ item.key }}", loop: [{ key: https://a.test, hook: https://b.test }] }', 'a.test'],
  [
    'get_url: url=https://github.com/a/b/releases/download/{{ v }}/c',
    'github.com release-assets.githubusercontent.com',
  ],
  [
    'apt: deb=https://github.com/{{ repo }}/releases/latest/download/c',
    'github.com release-assets.githubusercontent.com',
  ],
  ['unarchive: src=https://GitHub.com/a/b/archive/v1.tar.gz', 'codeload.github.com github.com'],
  ['get_url: url=https://github.com/a/b/raw/main/c', 'github.com raw.githubusercontent.com'],
  ['git: repo=https://github.com/archive/raw', 'github.com'],
  ['get_url: url=https://a.test/a/b/archive/c', 'a.test'],
  ['apt: deb=https://deb.debian.org/a.deb', ''],
  ['get_url: url=https://{{ region }}.a.test/', ''],
  ['get_url: url=https://a.test.{{ domain }}/', ''],
  ['get_url: url=http://10.0.2.2/', ''],
  ['uri: url=https://a.test/', ''],
  ['local_action: get_url url=https://a.test/', ''],
  ['{ block: [get_url: url=https://a.test/], delegate_to: localhost }', ''],
])('%s adds "%s"', (task, expected) => {
  const { vars } = convert(withTasks(`- ${task}`), { internet });
  expect(vars.vm_internet.join(' ')).toBe(`packages ${expected}`.trim());
});

test('roles and files that only run locally add no host', () => {
  const files = withTasks('- { import_tasks: local.yml, delegate_to: localhost }\n- include_tasks: guest.yml', {
    'site.yml': '- { hosts: localhost, roles: [build, web] }\n- { hosts: all, roles: [{ role: web }] }',
    'roles/build/tasks/main.yml': download('a.test'),
    'roles/web/tasks/local.yml': download('b.test'),
    'roles/web/tasks/guest.yml': download('c.test'),
  });
  expect(convert(files, { internet }).vars.vm_internet).toEqual(['packages', 'c.test']);
});

test('no server of the inventory is listed, even without a node', () => {
  const hosts = 'web1\nA.test ansible_host=192.0.2.7 ip=192.0.2.8\nwin ansible_host=B.test. ansible_connection=winrm';
  const servers = ['a.TEST:8443', 'b.test', '192.0.2.7', '192.0.2.8', 'win.corp.test'];
  const files = withTasks(servers.map(download).join('\n'), { hosts });
  expect(convert(files, { internet, limit: 'web1' }).vars.vm_internet).toEqual(internet);
  for (const entry of ['*.test', 'b.test:22', '192.0.2.0/24:25'])
    expect(translate(files, { internet: [entry], limit: 'web1' }).failures).toMatchObject([
      { reason: 'inventory_refused' },
    ]);
  expect(convert('deb.debian.org / a', { internet, limit: 'a' }).differences).toEqual(['hosts:1 deb.debian.org']);
});

test.each([
  ['uri: url={{ hook }}', true, ['real_address']],
  ['uri: url={{ hook }}', false, []],
  ['uri: url={{ hook }}', ['192.0.2.0/24:25'], ['real_address']],
  ['uri: url={{ hook }}\n- local_action: uri url={{ other }}', internet, ['local_task']],
  [`uri: url={{ hook }} body={{ lookup('file', 'x') }}`, internet, []],
  ['local_action: uri url={{ hook }}', false, ['local_task']],
  ['shell: |\n    true\n    ping 192.0.2.9\n  delegate_to: localhost', internet, ['local_task']],
  [`debug: msg={{ lookup('url', hook) }}`, internet, ['local_task']],
  [`debug: msg={{ lookup('url', item) }}\n  loop: "{{ servers }}"`, internet, ['local_task']],
  ['{ script: notify.sh, delegate_to: localhost }', internet, ['local_task']],
  ['include_role: { name: notify, apply: { delegate_to: localhost } }', internet, ['local_task']],
])('%j with %j has findings of the kinds %j', (task, value, expected) => {
  const files = withTasks(`- ${task}`, {
    'group_vars/all.yml': 'other: x\nhook: "http://{{ servers[0] }}/"\nservers:\n- 192.0.2.7',
    'roles/web/files/notify.sh': 'ping 192.0.2.8',
    'roles/notify/tasks/main.yml': '- uri: url={{ hook }}',
  });
  expect(convert(files, { internet: value }).findings.map(({ kind }) => kind)).toEqual(expected);
});

test('a renumbered host key matters only if the nodes can reach it', () => {
  expect(convert('192.0.2.7', { internet }).differences).toEqual([]);
  expect(convert('192.0.2.7', { internet: ['packages'], isRehearsal: true }).differences).toEqual([]);
  expect(convert('192.0.2.7', { internet: true }).differences).toEqual(['hosts:1 192.0.2.7']);
});

function openProject() {
  const project = openCommandLine(withTasks(download('a.test'), { Vagrantfile: '' }));
  return { ...project, written: () => project.vars().vm_internet };
}

test.each([
  ['a script', undefined],
  ['a terminal', ''],
])('%s gets a rehearsal without a question or a warning, and later runs keep it', async (_, answer) => {
  const { run, vars } = openProject();
  for (const options of ['', '', ' --cpu 1']) {
    expect(await run(`init --from hosts${options}`, answer)).toMatchObject({ exit: 0, stderr: '' });
    expect(vars()).toMatchObject({ vm_internet: ['packages', 'a.test'], vm_ansible: { local_tasks: false } });
  }
});

test.each([[['--no-rehearsal']], [['--no-rehearsal', '--cpu 1']], [['--cpu 1', '--no-rehearsal']]])(
  'the conversions %j give an open lab',
  async (conversions) => {
    const { run, vars } = openProject();
    for (const options of conversions)
      expect(await run(`init --from hosts ${options}`, '')).toMatchObject({ exit: 0, stderr: '' });
    expect([vars().vm_internet, vars().vm_ansible]).toEqual([undefined, { local_tasks: true }]);
  },
);

test.each(
  sampleRows(3, [
    ['true', 'packages', ['packages', 'a.test']],
    ['b.test', 'packages', ['packages', 'a.test', 'b.test']],
    ['packages', 'false', false],
    ['false', 'true', true],
  ]),
)('an edited manifest with %s gets the line for %s', async (first, second, expected) => {
  const { run, file } = openProject();
  await run(`init --from hosts --no-rehearsal --internet ${first}`);
  appendFileSync(file, '# edited\n');
  const { exit, stdout } = await run(`init --from hosts --internet ${second} --json`);
  const { written, additions } = JSON.parse(stdout);
  expect([exit, written, parse(additions).all.vars.vm_internet]).toEqual([5, false, expected]);
});

test.each(
  sampleRows(3, [
    ['Packages,*.b.test --internet https://me:secret@c.test/secret', ['packages', '*.b.test', 'c.test', 'a.test']],
    ['b.test', ['b.test']],
    ['open', true],
    ['None', false],
  ]),
)('--internet %s', async (value, expected) => {
  const { run, file, written } = openProject();
  expect(await run(`init --from hosts --no-rehearsal --internet ${value}`, '')).toMatchObject({ exit: 0, stderr: '' });
  expect(written()).toEqual(expected);
  expect(readFileSync(file, 'utf8')).not.toContain('secret');
});

test.each(
  sampleRows(3, [
    ...['', 'pakages', 'true,packages', 'https://me:secret,x@a.test'].map(
      (value) => `--from hosts --internet=${value}`,
    ),
    '--internet packages',
    '--rehearsal',
    '--no-rehearsal',
    '--from Vagrantfile --no-rehearsal',
    '--from Vagrantfile --rehearsal',
    '--from Vagrantfile --internet packages',
  ]),
)('init %s writes nothing', async (options) => {
  const { run, file } = openProject();
  const { stdout } = await run(`init ${options} --json`);
  expect([JSON.parse(stdout).reason, existsSync(file)]).toEqual(['usage_error', false]);
  expect(stdout).not.toContain('secret');
});

test.each(
  sampleRows(3, [
    [
      ['--rehearsal', '--cpu 1'],
      ['packages', 'a.test'],
    ],
    [['--rehearsal --internet b.test'], ['packages', 'b.test', 'a.test']],
    [['--rehearsal --internet true', '--cpu 1'], true],
    [
      ['--no-rehearsal --internet true', '--rehearsal'],
      ['packages', 'a.test'],
    ],
    [['--internet false', '--rehearsal'], false],
    [['--internet true'], true],
  ]),
)('the conversions %j give a rehearsal with %j', async (conversions, expected) => {
  const { run, vars } = openProject();
  for (const options of conversions)
    expect(await run(`init --from hosts ${options}`)).toMatchObject({ exit: 0, stderr: '' });
  expect(vars()).toMatchObject({ vm_internet: expected, vm_ansible: { local_tasks: false } });
});

test('an edited manifest gets the lines of a rehearsal', async () => {
  const { run, file } = openProject();
  await run('init --from hosts --no-rehearsal');
  appendFileSync(file, '# edited\n');
  const { additions } = JSON.parse((await run('init --from hosts --rehearsal --json')).stdout);
  expect(parse(additions).all.vars).toEqual({
    vm_internet: ['packages', 'a.test'],
    vm_ansible: { local_tasks: false },
  });
});

test('an edited rehearsal keeps its limit', async () => {
  const { run, file } = openProject();
  appendFileSync(file.replace('paddock.yml', 'hosts'), '\nspare\n');
  await run('init --from hosts --limit web1 --rehearsal');
  appendFileSync(file, '# edited\n');
  const findAdditions = async (options) => JSON.parse((await run(`init --from hosts ${options}`)).stdout).additions;
  expect(await findAdditions('--json')).toBe('');
  expect(await findAdditions('--json --limit all')).toContain('spare');
});

test('a rehearsal also allows the hosts of local downloads', () => {
  const files = withTasks(
    `${download('a.test')}\n  delegate_to: localhost\n- local_action: get_url url=https://b.test/`,
  );
  expect(convert(files, { internet, isRehearsal: true }).vars.vm_internet).toEqual(['packages', 'a.test', 'b.test']);
});

test("init warns about a listed server in the lab's subnet, until --cidr moves the lab", async () => {
  const { run, file } = openProject();
  const { exit, stderr } = await run('init --from hosts --internet packages,10.10.10.10');
  expect([exit, stderr]).toEqual([0, expect.stringMatching(/^warning: .*10\.10\.10\.10.*--cidr/su)]);
  expect(readFileSync(file, 'utf8')).toContain('vm_address: 10.10.10.11');
  expect((await run('validate --json')).stdout).toContain('destination_in_subnet');
  expect(await run('init --from hosts --cidr 10.20.30.0/24')).toMatchObject({ exit: 0, stderr: '' });
  expect((await run('validate --json')).stdout).not.toContain('destination_in_subnet');
});

test.each([
  [{}, ['a.test']],
  [{ 'group_vars/all.yml': 'server: b.test # ours' }, ['b.test']],
  [{ 'group_vars/all.yml': 'server: b.test', 'host_vars/web1.yml': 'server: c.test' }, []],
  [{ 'group_vars/all.yml': 'server: "{{ release }}"' }, []],
])('a conversion follows the variables of a download, with %j', (files, added) => {
  const defaults = { 'roles/web/defaults/main.yml': 'server: a.test\nrelease: "https://{{ server }}/{{ version }}"' };
  const project = withTasks('- get_url: url={{ release }}', { ...defaults, ...files });
  for (const isRehearsal of [true, false])
    expect(convert(project, { internet, isRehearsal }).vars.vm_internet).toEqual([...internet, ...added]);
});
