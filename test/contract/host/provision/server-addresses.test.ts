// What Ansible sees of a node that has `vm_server_addresses`, and of the hosts around it.
import { existsSync } from 'node:fs';
import { expect, test } from 'vitest';
import { temporaryDirectory } from '../../../fakes/temporary-directory.ts';
import { writeProject } from '../../../lab/provision/ansible-project.ts';
import { local } from '../../../lab/provision/local-tasks.ts';
import { firstRows, releaseTest } from '../../../setup/tiers.ts';
import { runPlaybookStep } from './playbook-step.ts';
import { openComputer, say, usualPath } from './rehearsal.ts';

const serverAddresses = ['127.0.0.2', '2001:db8::11'];
const inNode = { raw: 'test "$ROUTE" = 10.10.10.10' };

test.each(
  firstRows(1, [
    [{ ansible_host: '127.0.0.2' }, '127.0.0.2 -'],
    [{ ansible_host: 'web.invalid' }, 'web.invalid -'],
    [{ ansible_ssh_host: '2001:db8::11' }, '- 2001:db8::11'],
    [{}, '- -'],
  ]),
)('a host with %j keeps its values, and its tasks reach the node', async (variables, seen) => {
  const { root, run, write } = openComputer();
  const tasks = [
    say('{{ hostvars.a.ansible_host | default("-") }} {{ hostvars.a.ansible_ssh_host | default("-") }} {{ primary }}'),
    say('{{ hostvars["db.invalid"].ansible_default_ipv4.address }} {{ hostvars["db.invalid"].ansible_hostname }}'),
    say('{{ hostvars["db.invalid"].ansible_facts | sort | join(",") }} {{ hostvars.bare.ansible_facts | join }}'),
    inNode,
    { ...inNode, delegate_to: '127.0.0.2' },
    { 'ansible.posix.synchronize': { src: 'hosts', dest: `${root}/sent` } },
    local({
      wait_for: { host: '{{ hostvars.a.ansible_host | default(inventory_hostname) }}', port: 22, timeout: 0 },
    }),
  ];
  write(tasks, {
    hosts: 'a primary=127.0.0.2\ndb.invalid ansible_host=192.0.2.7\nbare',
    'host_vars/a.yml': variables,
  });
  const { exitCode, output, said, reported } = await run({ localTasks: [] }, { serverAddresses });
  expect({ exitCode, said, skipped: reported('skipped') }, output).toEqual({
    exitCode: 0,
    said: [`${seen} 127.0.0.2`, '192.0.2.7 db', 'all_ipv4_addresses,default_ipv4,fqdn,hostname hostname'],
    skipped: [],
  });
  expect(existsSync(`${root}/sent`)).toBe(true);
});

test.each(
  firstRows(1, [
    [[], 'web.invalid', 'web.invalid db'],
    [[], '192.0.2.1', '10.10.10.10 db'],
    [true, 'web.invalid', '10.10.10.10 -'],
  ]),
)('without server addresses, and with the local tasks %j, %s gives "%s"', async (localTasks, target, seen) => {
  const { run, write } = openComputer();
  write([say('{{ hostvars.a.ansible_host }} {{ hostvars.db.ansible_hostname | default("-") }}'), inNode], {
    hosts: `a ansible_host=${target}\ndb`,
  });
  const { exitCode, output, said } = await run({ localTasks });
  expect({ exitCode, said }, output).toEqual({ exitCode: 0, said: [seen] });
});

releaseTest(
  "a step keeps the order of the project's hosts, and warns about an address that the node lacks",
  async () => {
    const root = temporaryDirectory('paddock-order-');
    const vars = {
      vm_ansible: { local_tasks: false },
      vm_provision: [{ name: 'site', playbook: 'site.yml', args: ['-i', 'hosts'] }],
    };
    const hosts = { a: { vm_address: '10.10.10.10', vm_server_addresses: '192.0.2.1' } };
    const tasks = [say('{{ groups.all | join }} {{ groups.web | join }}')];
    writeProject(`${root}/project`, {
      'paddock.yml': { all: { vars, hosts, children: { web: { hosts: { a: null } } } } },
      hosts: '[lb]\nx\n[web]\ny\na ansible_host=192.0.2.2\nz',
      'site.yml': [{ hosts: 'a', gather_facts: false, tasks }],
    });
    const { output } = await runPlaybookStep(root, { path: usualPath() });
    expect(output).toContain('said xyaz yaz');
    expect(output).toMatch(/lack\sits\saddress\s192\.0\.2\.2/u);
  },
);
