// Playbooks that log in as root or move the SSH server.
/** @module-tag root */
import { join } from 'node:path';
import { afterAll, expect, test } from 'vitest';
import { ansibleEnvironment, writeProject } from '../../../lab/provision/ansible-project.ts';
import { moveSshServer } from '../../../lab/ssh/move-ssh-server.ts';
import { openLab } from '../../../lab/open-lab.ts';

const lab = openLab({ manifest: '', isolateNetwork: true });
const cwd = join(lab.folder, 'project');
afterAll(() => lab.close());

const runsAs = (user) => ({ raw: `test "$(id -un)" = ${user}` });
const play = (user, keywords = {}) => ({ hosts: 'web', gather_facts: false, tasks: [runsAs(user)], ...keywords });
const root = { ansible_user: 'root' };

async function up(plays, variables = {}) {
  const node = { ansible_host: '10.10.10.10', vm_image: 'local-mini', vm_cpu: 1, vm_mem: 256, vm_disks: [] };
  const web = { ...node, vm_ssh_port: 2222, vm_root_login: true, ...variables };
  const step = { name: 'site', playbook: 'site.yml', rerun: 'always' };
  writeProject(cwd, {
    'paddock.yml': { all: { hosts: { web }, vars: { vm_provision: [step] } } },
    'site.yml': plays,
  });
  const { exit, stderr } = await lab.run('up', { cwd, env: ansibleEnvironment('current'), timeoutMs: 400_000 });
  expect(exit, stderr).toBe(0);
  return stderr;
}

test('each play and task chooses its account', async () => {
  const loop = { ...runsAs('{{ item }}'), vars: { ansible_user: '{{ item }}' }, loop: ['root', 'dba'] };
  const output = await up([
    play('dba'),
    play('{{ hostvars.web.ansible_user }}'),
    play('root', { remote_user: 'root' }),
    play('root', { vars: { ansible_user: '{{ admin }}', admin: 'root' } }),
    play('dba', { remote_user: 'root', vars: { ansible_user: 'ops' } }),
    play('', { hosts: 'localhost', tasks: [{ ...runsAs('root'), delegate_to: 'web', remote_user: 'root' }] }),
    play('', { tasks: [loop] }),
  ]);
  expect(output).not.toContain('asks to log in');
});

test('a playbook continues after it moves the server and gives port 22 to another', async () => {
  const arrivesAt = (port) => [{ meta: 'reset_connection' }, { raw: `echo $SSH_CONNECTION | grep ' ${port}$'` }];
  const tasks = [
    ...arrivesAt(22),
    { raw: moveSshServer(2222, { otherServerOn: 22 }) },
    { set_fact: { ansible_port: 2222 } },
    ...arrivesAt(2222),
    { raw: moveSshServer(22) },
    ...arrivesAt(22),
  ];
  await up([play('', { remote_user: 'root', tasks })]);
});

test('without vm_root_login, the login user runs the tasks, and a warning names the variable', async () => {
  const closed = { vm_root_login: false };
  expect(await up([play('dba', { remote_user: 'root' })], closed)).toContain('vm_root_login:');
  expect(await up([play('dba')], { ...closed, ...root })).toContain('vm_root_login:');
  expect(await lab.with({ cwd }).guest('web', 'sudo cat /root/.ssh/authorized_keys')).toBe('');
});
