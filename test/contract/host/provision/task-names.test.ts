// The names in `skip` and `local_tasks`, and a run without `vm_ansible`.
import { expect, test } from 'vitest';
import { stringify } from 'yaml';
import { local, watchFiles } from '../../../lab/provision/local-tasks.ts';
import { releaseTest } from '../../../setup/tiers.ts';
import { openComputer, say, versions } from './rehearsal.ts';

const inNode = { raw: 'test -n "$ROUTE"' };
const here = (name) => local({ name, raw: 'test -z "$ROUTE"' });

test.each(versions)('skip takes the names of tasks, blocks, handlers and roles (%s)', async (version) => {
  const { run, write } = openComputer(version);
  const tasks = [
    say('{{ undefined_token }}', { name: 'Announce [the] change', loop: '{{ undefined_channels }}' }),
    say('kept', { name: 'Announce t change', changed_when: true, notify: 'Page the team' }),
    say('no', { name: 'Tell {{ inventory_hostname }}' }),
    { name: 'Monitoring', block: [say('no', { name: 'Register', delegate_to: '{{ groups.monitors[0] }}' })] },
    { import_tasks: 'line.yml' },
  ];
  const files = {
    'more.yml': [{ name: 'Alerts', hosts: 'a', gather_facts: false, tasks: [say('no')] }],
    'line.yml': '- { name: Twin, debug: msg="said no" }\n- { name: Twin, debug: msg="said twin" }',
    'roles/backup/meta/main.yml': { dependencies: ['base'] },
    'roles/backup/tasks/main.yml': [say('no', { name: 'Upload' }), { meta: 'end_play' }],
    'roles/base/tasks/main.yml': [say('base'), say('no', { name: 'Enroll' })],
  };
  write(tasks, files, { name: 'backup', roles: ['backup'], handlers: [say('no', { name: 'Page the team' })] });
  const skip = [
    'base: enroll',
    'backup',
    'Announce [the] change',
    'Tell a',
    'Monitoring',
    'line.yml:1',
    'Page *',
    'Alerts',
  ];
  const { exitCode, output, said, reported } = await run(
    { localTasks: true, skip: [...skip, 'Anounce t change', 'Unrelated'] },
    { args: ['more.yml'] },
  );
  expect(reported('warning')).toMatchObject([{ text: expect.stringContaining('Did you mean "Announce t change"') }]);
  expect({ exitCode, said }, output).toEqual({ exitCode: 0, said: ['base', 'kept', 'twin'] });
  expect(reported('skipped').map(({ detail }) => detail)).toEqual(skip.toSpliced(1, 0, 'backup'));
});

test('only the listed tasks, roles and plays run here, and a local play stays in its node', async () => {
  const { run, write } = openComputer();
  const tasks = [here(), here(), here('Sign {{ 1 }}'), here('Publish {{ 1 }}')];
  const plays = [
    { hosts: 'a', gather_facts: false, tasks, roles: ['ca'] },
    { hosts: 'a', gather_facts: false, connection: 'local', tasks: [inNode] },
    { hosts: 'localhost', name: 'Create servers', tasks: [say('no')] },
    { hosts: 'localhost', gather_facts: false, roles: ['ca'], tasks: [here('Unlisted')] },
    { hosts: 'localhost', gather_facts: false, name: 'Sign everything', tasks: [here('Whole')] },
    { hosts: 'a,localhost', gather_facts: false, name: 'Sign everywhere', tasks: [inNode] },
    { hosts: 'localhost', tasks: [say('no')] },
  ];
  write([], {
    'site.yml': stringify(plays),
    'roles/ca/tasks/main.yml': [{ include_role: { name: 'keys' } }],
    'roles/keys/tasks/main.yml': [here('Generate')],
  });
  const { exitCode, output, reported } = await run({ localTasks: ['ca', 'Sign *', 'site.yml:4', 'localhost'] });
  expect(exitCode, output).toBe(0);
  expect(reported('local').map(({ task }) => task)).toEqual(['Generate', 'raw', 'Sign {{ 1 }}', 'Generate', 'Whole']);
  expect(reported('skipped')).toMatchObject([
    { allow: 'site.yml:6' },
    { allow: 'Publish *' },
    { reason: 'play', allow: 'Create servers' },
    { allow: 'Unlisted' },
    { reason: 'play', allow: null },
    { reason: 'play', allow: expect.stringMatching(/^site.yml:\d+$/u) },
  ]);
});

releaseTest(
  'with a generated inventory, local tasks run and are counted, and connections stay in the lab',
  async () => {
    const { project, run, write } = openComputer();
    const refused = (task) => [
      { ...task, register: 'outcome', ignore_unreachable: true, ignore_errors: true },
      { assert: { that: '"paddock: " in outcome | string' } },
    ];
    const tasks = [
      here('Counted'),
      local(say('{{ hostvars.a.ansible_ssh_host }} {{ primary }}')),
      { ...inNode, connection: 'local' },
      ...refused({ ...inNode, delegate_to: '127.0.0.3' }),
      ...refused({ ...inNode, vars: { ansible_connection: 'libssh' } }),
      ...refused({ name: 'Sent', 'ansible.posix.synchronize': { src: 'hosts', dest: '127.0.0.3:/dev/null' } }),
      { set_fact: { color: 'red', cacheable: true } },
      { meta: 'refresh_inventory' },
      { set_fact: { ansible_connection: 'local' } },
      inNode,
    ];
    write(tasks, {
      'ansible.cfg': '[defaults]\nfact_caching = jsonfile\nfact_caching_connection = facts',
      'live/hosts': 'a paddock_private_interface=eth1',
      'live/group_vars/all.yml': { primary: '127.0.0.2' },
      'host_vars/a.yml': { ansible_ssh_host: '127.0.0.2' },
      'connection_plugins/libssh.py':
        'from ansible.plugins.connection import local\nclass Connection(local.Connection):\n    transport = "libssh"\n',
    });
    const changes = watchFiles(project);
    const { exitCode, output, said, reported } = await run(undefined, {
      inventories: ['live'],
      args: ['-e', 'ansible_connection=ssh'],
    });
    expect(changes()).toEqual([]);
    expect({ exitCode, said }, output).toEqual({ exitCode: 0, said: ['10.10.10.10 10.10.10.10'] });
    expect([reported('local').map(({ task }) => task), reported('skipped')]).toEqual([['Counted', 'Sent'], []]);
  },
);
