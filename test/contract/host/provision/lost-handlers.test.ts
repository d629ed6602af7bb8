// Real Ansible fails, and the report names exactly the handlers that it has lost.
import { existsSync } from 'node:fs';
import { join } from 'node:path';
import { describe, expect, test } from 'vitest';
import { ReportReader } from '../../../../src/core/ansible/playbook-report.ts';
import { temporaryDirectory } from '../../../fakes/temporary-directory.ts';
import { ansibleEnvironment, writeProject } from '../../../lab/provision/ansible-project.ts';
import { isRelease } from '../../../setup/sampling.ts';
import { runPlaybookStep } from './playbook-step.ts';
import { openComputer, say, usualVersion, versions } from './rehearsal.ts';

const notify = (topic, keywords = {}) => ({ debug: {}, changed_when: true, notify: topic, ...keywords });
const stop = { fail: {} };
const flush = { meta: 'flush_handlers' };
const only = (host) => ({ when: `inventory_hostname == '${host}'` });
const handlers = [
  say('A', { name: 'A', listen: 'topic' }),
  { name: 'Broken', ...stop },
  say('B', { name: 'B', listen: ['topic', 'other topic'] }),
  say('unnamed', { listen: 'unnamed' }),
  say('secret', { name: 'Use {{ token }}' }),
  say('never', { name: 'Never', when: false }),
  say('chain', { name: 'Chain', changed_when: true, notify: ['Also broken', 'Last'] }),
  { name: 'Ignored', ...stop, ignore_errors: true },
  { name: 'Include', include_tasks: 'good.yml' },
  { name: 'Broken include', include_tasks: 'bad.yml' },
  { name: 'Also broken', ...stop },
  say('once', { name: 'Once', run_once: true }),
  say('last', { name: 'Last' }),
];
const files = {
  'good.yml': [say('included')],
  'bad.yml': [say('included'), stop, say('after')],
  'roles/r/tasks/main.yml': [notify('Restart')],
  'roles/r/handlers/main.yml': [say('restart', { name: 'Restart' })],
};
const two = { hosts: 'a,localhost' };
const force = { force_handlers: true };

/** Each row has the tasks, the lost handlers, and the keywords of the play. */
const cases = [
  ['a topic', [notify('topic'), notify('unnamed'), stop], ['a A', 'a B', 'a debug (listen: unnamed)']],
  ['an unchanged task', [notify('A', { changed_when: false }), stop], []],
  ['a role', [{ include_role: { name: 'r' } }, stop], ['a r : Restart']],
  ['a loop with no_log', [notify('{{ item }}', { loop: ['A', 'B'], no_log: true }), stop], ['a A', 'a B']],
  ['a secret', [notify('Use sesame'), stop], ['a Use {{ token }}']],
  ['a flush', [notify(['A', 'B', 'Never', 'Ignored', 'Include', 'Use sesame']), flush, notify('B'), stop], ['a B']],
  ['a failed handler', [notify(['A', 'Broken', 'B'])], ['a B', 'a Broken']],
  ['a handler that notifies', [notify('Chain')], ['a Also broken', 'a Last']],
  ['a failed include', [notify('Broken include')], ['a Broken include']],
  ['a failed include with force_handlers', [notify('Broken include')], ['a Broken include'], force],
  ['force_handlers', [notify('topic'), stop], [], force],
  ['a rescue', [{ block: [notify('A'), stop], rescue: [say('rescued')] }], []],
  ['a failed rescue', [{ block: [notify('A'), stop], rescue: [stop] }], ['a A']],
  ['end_host', [notify('A'), { meta: 'end_host' }], []],
  [
    'an unreachable host',
    [notify('A'), { ping: {}, vars: { ansible_remote_tmp: '/dev/null/x', ansible_pipelining: false } }],
    ['a A'],
  ],
  ['one of two hosts', [notify('A'), { ...stop, ...only('a') }], ['a A'], two],
  ['the free strategy', [notify('A'), { ...stop, ...only('a') }], ['a A'], { ...two, strategy: 'free' }],
  ['run_once', [notify('Once'), flush, stop], [], two],
  [
    'any_errors_fatal',
    [notify('A'), { ...stop, ...only('a') }],
    ['a A', 'localhost A'],
    { ...two, any_errors_fatal: true },
  ],
  ['serial', [notify('A'), { ...stop, ...only('localhost') }], ['localhost A'], { ...two, serial: 1 }],
  ['an error that ends Ansible', [notify('A'), notify('Unknown')], ['a A']],
];

describe.each(versions)('%s', (version) => {
  async function play({ run }, args = []) {
    const { exitCode, report, reported } = await run(
      { localTasks: true },
      { args: ['--limit', 'all,localhost', ...args] },
    );
    expect(reported('warning')).toEqual([]);
    const reader = new ReportReader();
    for (const line of report.split('\n')) reader.read(line);
    const { lost, hosts } = reader.handlers([]);
    return { exitCode, report, hosts, lost: lost.map(({ host, handler }) => `${host} ${handler}`).sort() };
  }

  function openCopy() {
    const computer = openComputer(version);
    const touched = join(computer.root, 'touched');
    const copy = { copy: { content: 'new', dest: join(computer.root, 'config') }, notify: 'Touch' };
    const touch = { name: 'Touch', file: { path: touched, state: 'touch' } };
    computer.write([copy, { assert: { that: 'fixed is defined' } }], {}, { handlers: [touch] });
    return { ...computer, hasRun: () => existsSync(touched) };
  }

  test('a failure after a copy loses its handler, which a whole run does not make up for', async () => {
    const computer = openCopy();
    expect(await play(computer)).toMatchObject({ exitCode: 2, lost: ['a Touch'] });
    expect(await play(computer, ['-e', 'fixed=1'])).toMatchObject({ exitCode: 0, lost: [], hosts: [{ host: 'a' }] });
    expect(computer.hasRun()).toBe(false);
  });

  if (!isRelease || version !== usualVersion) return;

  test('--check loses nothing, and --force-handlers runs the handler', async () => {
    const computer = openCopy();
    expect(await play(computer, ['--check'])).toMatchObject({ exitCode: 2, lost: [], hosts: [] });
    expect(await play(computer, ['--force-handlers'])).toMatchObject({ exitCode: 2, lost: [] });
    expect(computer.hasRun()).toBe(true);
  });

  test('a step on the control node reports its lost handlers', async () => {
    const root = temporaryDirectory('paddock-handlers-');
    const vars = { vm_provision: [{ name: 'site', playbook: 'site.yml', run_on: 'control' }] };
    writeProject(join(root, 'project'), {
      'paddock.yml': { all: { vars, hosts: { a: { vm_address: '10.10.10.10' } } } },
      'site.yml': [{ hosts: 'a', gather_facts: false, tasks: [notify('A'), stop], handlers }],
    });
    const { output } = await runPlaybookStep(root, { path: ansibleEnvironment(version).PATH });
    const reader = new ReportReader();
    for (const line of output.split('\n')) reader.read(line);
    expect(reader.handlers([{ name: 'a', address: '10.10.10.10' }]).lost).toEqual([
      { host: 'a', node: 'a', handler: 'A' },
    ]);
  });

  test.for(cases)('%s', async ([, tasks, expected, keywords]) => {
    const computer = openComputer(version);
    computer.write(tasks, files, { handlers, vars: { token: 'sesame' }, ...keywords });
    const { lost, report, hosts } = await play(computer);
    expect(lost).toEqual(expected);
    expect(hosts).toContainEqual({ host: 'a', node: null });
    expect(report).not.toContain('sesame');
  });
});
