// A step that reads the inventory of real servers, whose nodes have vm_address.
import { execFileSync } from 'node:child_process';
import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { describe, expect, test } from 'vitest';
import { temporaryDirectory } from '../../../fakes/temporary-directory.ts';
import { ansibleEnvironment, writeProject } from '../../../lab/provision/ansible-project.ts';
import { isRelease } from '../../../setup/sampling.ts';
import { firstRows, releaseTest } from '../../../setup/tiers.ts';
import { runPlaybookStep } from './playbook-step.ts';

const hosts = `
[web]
a.invalid ansible_host=192.0.2.1 ansible_ssh_host=192.0.2.3 ansible_ssh_user=ops ansible_password=secret
[db]
192.0.2.2:2222 ansible_host="{{ vault_address }}"
a.invalid
[spare]
other
[all:vars]
ansible_become_password=secret
`;
const credentials = {
  ansible_ssh_pass: 'secret',
  ansible_ssh_password: 'secret',
  ansible_ssh_private_key_file: 'real',
};
const record = (text) => ({ raw: `echo ${text} >>{{ result }}` });

describe.each(firstRows(1, ['host', 'control']))('with run_on: %s', (runOn) => {
  const [toA, toB] = runOn === 'host' ? ['127.0.0.1 2200', '127.0.0.1 2201'] : ['10.10.10.10 22', '10.10.10.11 22'];

  async function run(play, vars = {}) {
    const root = temporaryDirectory('paddock-real-inventory-');
    const cwd = join(root, 'project');
    const args = ['-i', 'production/hosts'];
    const step = { name: 'site', playbook: 'site.yml', args, manual: true, localhost: false, run_on: runOn };
    const nodes = {
      'a.invalid': { vm_address: '10.10.10.10', ansible_host: '192.0.2.4' },
      '192.0.2.2': { vm_address: '10.10.10.11', nodename: 'b' },
    };
    const children = {
      old: { hosts: 'a.invalid' },
      web: { hosts: 'a.invalid' },
      db: { hosts: { '192.0.2.2': {}, 'a.invalid': {} } },
    };
    writeProject(root, {
      'lab/keys/login': '',
      'tmp/.keep': '',
      sshpass: '#!/bin/sh\nexit 5\n',
      sudo: '#!/bin/sh\nwhile [ "$1" != /bin/sh ]; do shift; done\nexec "$@"\n',
    });
    writeProject(cwd, {
      'paddock.yml': { all: { hosts: nodes, children, vars: { ...vars, vm_provision: [step] } } },
      'ansible.cfg': '[defaults]\nvault_password_file = password\nforks = 1\n',
      password: 'password',
      'production/hosts': hosts,
      'production/group_vars/all.yml': { result: join(root, 'result'), color: 'red' },
      'production/group_vars/db.yml': { vault_address: '192.0.2.5', token: 'decrypted' },
      'production/group_vars/spare.yml': { ansible_host: '{{ inventory_hostname }}.invalid' },
      'production/host_vars/192.0.2.2.yml': { ansible_ssh_user: 'root', ...credentials },
      'host_vars/a.invalid.yml': { ansible_host: '192.0.2.6', ansible_ssh_user: '{{ color }}', ...credentials },
      'site.yml': [{ gather_facts: false, ...play }],
    });
    const env = { PATH: process.env.PATH, HOME: root, LC_ALL: 'C.UTF-8' };
    execFileSync('ansible-vault', ['encrypt', 'production/group_vars/db.yml'], { cwd, env, stdio: 'pipe' });
    const { status, output } = await runPlaybookStep(root, {
      onBoth: true,
      path: isRelease ? ansibleEnvironment('current').PATH : env.PATH,
    });
    expect(status, output).toBe(0);
    expect(output).not.toContain('paddock_plugin');
    const warnings = output.replaceAll(/^paddock-report: .*/gmu, '');
    expect(warnings).toContain('1 host without a node: other\n');
    expect(warnings.match(/manifest puts \S+ in the group \w+/gu)).toEqual([
      'manifest puts a.invalid in the group old',
    ]);
    return readFileSync(join(root, 'result'), 'utf8')
      .replaceAll(/ (?:login|paddock_control|id_\w+)/gu, '')
      .trim()
      .split('\n');
  }

  test('a real address leads to its node or is refused', async () => {
    const refused = ['192.0.2.1', '192.0.2.3', '192.0.2.4', '192.0.2.5', '192.0.2.6', 'other.invalid'];
    const targets = [...refused, 'a.invalid', '192.0.2.2', 'git@outside.invalid'];
    const raw = `for to in ${targets.join(' ')}; do ssh $to 'echo $ROUTE' || echo refused $to; done >{{ result }}`;
    const delegated = ['192.0.2.1', '192.0.2.2'].map((name) => ({
      ...record('$ROUTE'),
      delegate_to: name,
      ignore_unreachable: true,
    }));
    expect(await run({ hosts: 'web', tasks: [{ raw, delegate_to: 'localhost' }, ...delegated] })).toEqual([
      ...refused.map((name) => `refused ${name}`),
      ...[`dba ${toA}`, `dba ${toB}`, 'git outside.invalid 22', `dba ${toB}`],
    ]);
  });

  releaseTest("a play sees the file and the ports of the project's inventory", async () => {
    const text =
      '{{ inventory_dir | basename }} {{ inventory_file | basename }} {{ hostvars[inventory_hostname].ansible_port | default(22) }} {{ ansible_port | default(22) }} $ROUTE';
    expect(await run({ hosts: 'all', tasks: [record(text)] })).toEqual([
      `production hosts 22 22 dba ${toA}`,
      `production hosts 2222 2222 dba ${toB}`,
    ]);
  });

  for (const rootLogin of [false, true])
    releaseTest(
      `with vm_root_login: ${rootLogin}, the project gives the variables and the lab gives the logins`,
      async () => {
        const tasks = [
          { ...record('{{ inventory_hostname }} {{ ansible_host }} $ROUTE'), become: true },
          { ...record('{{ color }} {{ token }} {{ (groups.db + groups.all) | join(",") }}'), run_once: true },
          { ...record('$ROUTE'), vars: { ansible_ssh_user: 'created' }, run_once: true },
        ];
        expect(await run({ hosts: 'all', tasks }, { vm_root_login: rootLogin })).toEqual([
          `a.invalid 10.10.10.10 dba ${toA}`,
          `192.0.2.2 10.10.10.11 ${rootLogin ? 'root' : 'dba'} ${toB}`,
          'red decrypted 192.0.2.2,a.invalid,a.invalid,192.0.2.2,other',
          `created ${toA}`,
        ]);
      },
    );
});
