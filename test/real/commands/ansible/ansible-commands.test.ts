// The daily commands of a playbook's author, in a terminal, for a converted project with two mini guests.
/** @module-tag network-namespace */
import { execFileSync } from 'node:child_process';
import { rmSync } from 'node:fs';
import { join } from 'node:path';
import { stripVTControlCharacters } from 'node:util';
import { afterAll, beforeAll, expect, onTestFinished, test } from 'vitest';
import { ansibleEnvironment, writeProject } from '../../../lab/provision/ansible-project.ts';
import { program } from '../../../lab/checkout.ts';
import { openTerminal } from '../../../lab/in-terminal.ts';
import { openLab } from '../../../lab/open-lab.ts';

const ansible = ansibleEnvironment('current');
const lab = openLab({ manifest: '', isolateNetwork: true }).with({ timeoutMs: 400_000 });
const say = (msg, keywords = {}) => ({ debug: { msg }, ...keywords });
const play = (tasks, keywords = {}) => ({ hosts: 'all', gather_facts: false, tasks, ...keywords });
const write = (...plays) => writeProject(lab.folder, { 'deploy.yml': plays });
const prompts = play([{ pause: { prompt: 'Continue' } }, say('got {{ release }}')], {
  vars_prompt: [{ name: 'release', prompt: 'Release' }],
});
const records = async () => (await lab.json('plan')).steps.map(({ nodes }) => nodes);

beforeAll(async () => {
  rmSync(lab.manifest);
  write(play([]));
  writeProject(lab.folder, {
    'live/hosts':
      'web ansible_host=192.0.2.1 ip=192.0.2.1\ndb ansible_host=192.0.2.2\nspare\n[dns]\nns ansible_host=192.0.2.1',
    'vault.yml': { token: 'decrypted' },
    password: 'sesame',
  });
  const options = { cwd: lab.folder, env: { ...lab.env, LC_ALL: 'C.UTF-8' }, stdio: 'pipe' };
  execFileSync('ansible-vault', ['encrypt', '--vault-password-file', 'password', 'vault.yml'], options);
  await lab.check('init --from live --image local-mini --limit web,db --no-rehearsal');
  await lab.check('up');
});
afterAll(() => lab.close());

/** `dialog` has each prompt with the keys that answer it. */
async function type(line, { exit = 0, dialog = [] } = {}) {
  const env = { ...lab.env, ...ansible, TERM: 'xterm', SHELL: '/bin/bash', NO_COLOR: undefined, CI: '' };
  const shell = `stty rows 40 cols 200; exec '${process.execPath}' '${program}' ${line}`;
  const terminal = openTerminal(shell, { enter: lab.enterNetwork, cwd: lab.folder, env });
  onTestFinished(terminal.close);
  for (const [prompt, keys, repeats] of dialog) {
    await terminal.shows(prompt, 300_000);
    terminal.type(keys);
    // The pause module discards its input after it has shown the prompt.
    const timer = repeats && setInterval(terminal.type, 500, keys);
    void terminal.ended.then(() => clearInterval(timer));
  }
  expect(await terminal.ended, terminal.screen()).toBe(exit);
  return { text: stripVTControlCharacters(terminal.screen()), raw: terminal.screen() };
}
const step = (exit = 0) => lab.json('provision --step site', { env: ansible, exit });

test('options select hosts and tasks, and the output has colors', async () => {
  const tags = ['web'];
  write(play([say('{{ word }} {{ ip }}', { tags }), { fail: {} }]));
  const { text, raw } = await type('ansible-playbook -i live deploy.yml --limit web --tags web -e word=at -vvv');
  expect(text).toMatch(/left out 1 host without a node: spare[^]*1 plays in[^]*at 10\.10\.10\.10/u);
  expect(text).not.toMatch(/\[db\]|WARNING/u);
  expect(raw).toContain('\u001B[0;32m');
});

test.each(['ansible-playbook deploy.yml', 'provision --step site --'])('%s can prompt', async (command) => {
  write(prompts, play([say('{{ token }}'), { raw: 'true' }]));
  const dialog = [
    [/SSH password/u, 'real\n'],
    [/Vault password/u, 'sesame\n'],
    [/Release/u, '7.1\n'],
    [/Continue/u, '\r', true],
  ];
  const { text } = await type(`${command} -k --ask-vault-pass -e @vault.yml`, { dialog });
  expect(text).toMatch(/got 7\.1[^]*decrypted[^]*PLAY RECAP/u);
  expect(text).not.toMatch(/sesame|skipped the prompt/u);
});

test("the debugger, Ctrl-C and the exit status are Ansible's", async () => {
  write(play([{ fail: { msg: 'the cause' }, debugger: 'on_failed' }], { hosts: 'db' }));
  await type('ansible-playbook deploy.yml', {
    exit: 2,
    dialog: [
      [/the cause[^]*\(debug\)>/u, 'p 6 * 7\n'],
      [/42/u, 'continue\n'],
    ],
  });
  write(prompts);
  const dialog = [[/Release/u, '\u0003']];
  await type('ansible-playbook deploy.yml', { exit: 99, dialog });
  await type('provision --step site', { exit: 130, dialog });
  expect((await lab.check('logs --source provision db')).stdout).toContain('got 7.1');
});

test('a play for localhost runs only on request', async () => {
  write(play([say('ran here')], { hosts: 'localhost' }));
  const { text } = await type('ansible-playbook deploy.yml');
  expect(text).toMatch(/no play ran a task on a node[^]*Plays for this computer/u);
  expect(text).not.toContain('ran here');
  expect((await type('ansible-playbook deploy.yml --limit all,localhost')).text).toContain('ran here');
});

test('a step warns if its tags select no task', async () => {
  write(play([say('untagged')]));
  expect((await type('provision --step site -- --tags none')).text).toContain('warning: step site: no play ran');
});

test('a step reports counts, skipped prompts and overridden keywords', async () => {
  write(
    { ...prompts, hosts: 'db' },
    play([{ raw: 'true' }], { hosts: 'dns', remote_user: 'app', connection: 'local' }),
  );
  const { hosts, warnings } = (await step()).provisioning.steps[0].playbook;
  expect(hosts).toMatchObject([
    { name: 'db', ok: 2, changed: 0 },
    { name: 'ns', node: 'web', changed: 1, failed: 0 },
  ]);
  for (const text of ['prompt for release', 'prompt of the task', 'local connection', 'remote_user: app'])
    expect(warnings.join()).toContain(text);
});

test('added arguments leave the record, and a failure names its task, host and cause', async () => {
  write(
    play([
      { name: 'Break', fail: { msg: 'the cause' }, when: 'inventory_hostname == victim' },
      say('{{ item }}', { with_sequence: 'count=9' }),
    ]),
  );
  const before = await records();
  const args = ['--json', 'provision', '--step', 'site', '--', '-e', 'victim=db'];
  const { failures, next } = JSON.parse((await lab.check(args, { env: ansible, exit: 1 })).stdout);
  expect(failures).toMatchObject([{ nodes: ['db'], message: expect.stringContaining('"Break" on db: the cause') }]);
  expect(next.at(-1)).toMatch(/ -- -e victim=db$/u);
  expect(await records()).toEqual(before);
});

test('the cause of a task with no_log stays hidden', async () => {
  write(play([{ fail: { msg: '{{ 6 * 7 }}-secret' }, no_log: true }]));
  const { message } = await step(1);
  expect(message).toContain('no_log');
  expect(message).not.toContain('42-secret');
});

test('the library returns the exit code, the output and the counts', () => {
  write(play([{ raw: 'test $(hostname) = web' }], { hosts: 'web,db' }));
  const script = `require(process.argv[1]).openLab().then(async (lab) => {
    console.log(JSON.stringify(await lab.ansiblePlaybook(['deploy.yml'])));
    await lab.dispose();
  })`;
  const [enter, ...args] = [...lab.enterNetwork, process.execPath, '-e', script, join(program, '../library.cjs')];
  expect(JSON.parse(execFileSync(enter, args, { cwd: lab.folder, env: lab.env, encoding: 'utf8' }))).toMatchObject({
    exitCode: 2,
    stdout: expect.stringContaining('PLAY RECAP'),
    hosts: [
      { node: 'db', failed: 1 },
      { node: 'web', changed: 1 },
    ],
  });
});

test('Ctrl-C loses a notified handler, which the next run names', async () => {
  // The guest has no Python, so a command stands in for `copy`.
  const raw = '[ -e config ] || { touch config; echo new; }';
  const configure = { raw, register: 'config', changed_when: "'new' in config.stdout", notify: 'Reload' };
  const keywords = { hosts: 'web', handlers: [{ name: 'Reload', raw: 'true' }] };
  write(play([configure, { raw: 'touch waiting; sleep 600' }], keywords));
  const command = lab.start('ansible-playbook deploy.yml', { env: ansible });
  await expect.poll(() => lab.output('exec web -- ls'), { interval: 500 }).toContain('waiting');
  command.child.kill('SIGINT');
  expect((await command.finished).exit).not.toBe(0);
  write(play([configure], keywords));
  const { lostHandlers } = (await step()).provisioning.steps[0].playbook;
  expect(lostHandlers).toEqual([{ host: 'web', node: 'web', handler: 'Reload' }]);
});
