// The local tasks that run without an entry in `local_tasks`, and their limits.
import { execFileSync } from 'node:child_process';
import { existsSync, readFileSync } from 'node:fs';
import { expect, test } from 'vitest';
import { writeProject } from '../../../lab/provision/ansible-project.ts';
import { local, watchFiles } from '../../../lab/provision/local-tasks.ts';
import { releaseTest } from '../../../setup/tiers.ts';
import { openComputer, openListeners, say, versionsAndMitogen } from './rehearsal.ts';

const guarded = { localTasks: [] };

test.each(versionsAndMitogen)(
  'an installer downloads, unpacks and sends its program, without become (%s)',
  async (version) => {
    const { root, project, home, temporary, run, write } = openComputer(version);
    writeProject(root, { 'tool/program': 'version 1' });
    const listeners = await openListeners(execFileSync('tar', ['-cz', '-C', root, 'tool']));
    const installer = [
      { get_url: { url: `${listeners.allowed}/redirect?/file.tgz`, dest: `${temporary}/tool.tgz` } },
      { unarchive: { src: `${temporary}/tool.tgz`, dest: temporary, remote_src: true } },
      { 'ansible.posix.synchronize': { src: `${project}/hosts`, dest: `a:${root}/sent`, rsync_path: 'rsync' } },
      { stat: { path: `${project}/hosts` }, register: 'found' },
      say('{{ found.stat.exists }}'),
    ];
    write([
      local({ become: true, become_user: 'nobody', block: installer }),
      { 'ansible.posix.synchronize': { src: `${temporary}/tool/program`, dest: `${root}/installed` } },
      say('delegated', { delegate_to: 'elsewhere' }),
      { raw: 'test "$ROUTE" = 10.10.10.10', delegate_to: '10.10.10.10' },
      local({ raw: 'false', when: false }),
    ]);
    const changes = watchFiles(project, home);
    const { exitCode, output, said, reported } = await run(guarded, listeners);
    expect({ exitCode, said }, output).toEqual({ exitCode: 0, said: ['True', 'delegated'] });
    expect(readFileSync(`${root}/installed`, 'utf8')).toBe('version 1');
    expect([...changes(), ...reported('skipped'), ...reported('local')]).toEqual([]);
  },
);

releaseTest('a name that vm_internet lacks is reported with its entry', async () => {
  const { temporary, run, write } = openComputer();
  write([local({ get_url: { url: 'https://files.invalid.other.invalid/a', dest: `${temporary}/file` } })]);
  const { reported } = await run(guarded, { internet: ['files.invalid'] });
  expect(reported('skipped')).toMatchObject([{ reason: 'download', allow: 'files.invalid.other.invalid' }]);
});

releaseTest('the other modules of the table run, and a download also runs in check mode', async () => {
  const { run, write } = openComputer();
  const listeners = await openListeners();
  const path = '{{ made.path }}/new/file';
  const block = [
    { tempfile: { state: 'directory' }, register: 'made' },
    { file: { path: '{{ made.path }}/new', state: 'directory' } },
    { template: { src: 'hosts', dest: path } },
    { lineinfile: { path, line: 'b' } },
    { slurp: { src: path }, register: 'read' },
    { get_url: { url: `${listeners.allowed}/file`, dest: '{{ made.path }}' }, check_mode: true },
    { uri: { url: `${listeners.allowed}/file`, return_content: true }, register: 'page' },
    { file: { path: '{{ made.path }}', state: 'absent' } },
    { wait_for: { timeout: 0 } },
    { setup: { gather_subset: 'min' } },
    say('{{ (read.content | b64decode).split() | join }} {{ page.content }}'),
  ];
  write([local({ block })]);
  const { output, said, reported } = await run(guarded, listeners);
  expect([said, reported('skipped')], output).toEqual([['ab contents'], []]);
});

test.each(versionsAndMitogen)(
  "with full internet access, servers, webhooks and others' directories stay out of reach (%s)",
  async (version) => {
    const { root, temporary, run, write } = openComputer(version);
    const { allowed, server, requests } = await openListeners();
    const dest = `${temporary}/file`;
    execFileSync('mkfifo', [`${temporary}/pipe`]);
    // In check mode, a failed guard deletes nothing.
    const remove = (path) => ({ file: { path, state: 'absent' }, check_mode: true });
    const block = [
      { get_url: { url: server.replace('127.0.0.2', '127.2'), dest } },
      { uri: { url: `${allowed}/hook` }, register: 'answer' },
      { get_url: { url: allowed.replace('http', 'ftp'), dest } },
      { stat: { path: dest }, async: 60, poll: 0 },
      ...[
        temporary,
        `${root}/labs/own/state.json`,
        `${root}/labs`,
        '/paddock-elsewhere',
        `${temporary}/pipe`,
        '../tmp/new',
        `${root}/home/..`,
      ].map(remove),
      { get_url: { url: `${allowed}/redirect?${server}/after-a-reset`, dest }, ignore_errors: true },
      { get_url: { url: `${allowed}/file`, dest } },
      say(`{{ lookup("file", "${dest}") }}`),
    ];
    write([local({ block })], { hosts: 'a\nother ansible_host=127.0.0.2' });
    const { output, said, reported } = await run(guarded, { internet: true, lab: 'labs/own' });
    expect(
      reported('skipped').map(({ reason }) => reason),
      output,
    ).toEqual(['server', ...Array(10).fill('local')]);
    expect([requests, said]).toEqual([[], ['contents']]);
  },
);

releaseTest('wait_for asks the node, by any name of its server', async () => {
  const { run, write } = openComputer();
  const wait = (options) => local({ wait_for: { timeout: 0, ...options } });
  write(
    [
      wait({ host: '{{ ansible_ssh_host }}', port: 22, search_regex: 'OpenSSH' }),
      wait({ host: '127.0.0.2', port: '{{ ansible_port }}' }),
      wait({ host: 'a', port: 80 }),
      wait({ host: 'a', port: 2222, state: 'stopped' }),
    ],
    { hosts: 'a ansible_host=127.0.0.2 ansible_port=2222' },
  );
  const { output, reported } = await run(guarded);
  const failure = { message: expect.stringContaining('answers with SSH-2.0-OpenSSH_9.2') };
  expect(reported('host'), output).toMatchObject([{ host: { ok: 2, skipped: 1, failure } }]);
  expect(reported('skipped')).toMatchObject([{ reason: 'server', detail: 'a', allow: null }]);
});

releaseTest("a new password stays in the lab, and is the same in the user's other labs", async () => {
  const { root, project, run, write } = openComputer();
  const lookups = ['"password", "keys/db"', '"file", "keys/db"', '"password", "keys/web"', '"password", "old"'];
  write(
    lookups.map((words) => say(`{{ lookup(${words}) }}`)),
    { old: 'real\n' },
  );
  const { said, output } = await run(guarded);
  expect(said, output).toHaveLength(4);
  const stored = (lab, name) => readFileSync(`${root}/${lab}/paddock-rehearsal/passwords/project/keys/${name}`, 'utf8');
  await run(guarded, { lab: 'clone' });
  expect(stored('lab', 'db')).toMatch(/^\S{20}\n$/u);
  expect(stored('clone', 'db')).toBe(stored('lab', 'db'));
  expect(stored('lab', 'web')).not.toBe(stored('lab', 'db'));
  expect([`${project}/keys`, `${root}/lab/paddock-rehearsal/passwords/project/old`].filter(existsSync)).toEqual([]);
});
