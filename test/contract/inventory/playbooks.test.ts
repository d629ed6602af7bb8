import { expect, test } from 'vitest';
import { convert } from './convert.ts';

const play = '- { hosts: all, roles: [web] }';
const localTask = '- local_action: ping';
const withTasks = (tasks) => ({ hosts: 'a', 'site.yml': `- { hosts: all, tasks: [${tasks}] }` });

test('the only playbook becomes the step, with its requirements and the roles that Ansible would miss', () => {
  const files = { hosts: 'a', 'playbooks/deploy.yml': play, 'requirements.yml': '- acme.web' };
  expect(convert({ ...files, 'roles/web/tasks/main.yml': '- ping:' }).vars.vm_provision).toMatchObject([
    {
      playbook: 'playbooks/deploy.yml',
      galaxy: 'install -r requirements.yml',
      env: { ANSIBLE_ROLES_PATH: expect.stringMatching(/^~\/\.ansible\/roles:.*:roles$/u) },
    },
  ]);
});

test('several playbooks are named and searched, and each --playbook becomes a step', () => {
  const files = { hosts: 'a', 'a.yml': '- { hosts: all, remote_user: deploy }', 'b.yml': '- hosts: localhost' };
  const { lab, vars, findings, differences } = convert(files);
  expect([lab.steps, lab.inventories, vars.node_admin_username, differences]).toEqual([
    undefined,
    ['hosts'],
    'deploy',
    ['b.yml:1 play'],
  ]);
  expect(convert({ ...files, 'site.yml': '[]' }).differences).toEqual(differences);
  expect(findings.at(-1).message).toMatch(/a\.yml, b\.yml.*ansible-playbook/u);
  expect(convert(files, { playbooks: ['b.yml', 'a.yml'] }).lab.steps.map(({ name }) => name)).toEqual(['b', 'a']);
});

test('a configuration above the playbook is found', () => {
  const files = {
    hosts: 'a',
    'ops/ansible.cfg': '[defaults]\nroles_path=own',
    'ops/own/web/tasks/main.yml': localTask,
    'ops/playbooks/a.yml': play,
  };
  const { vars, differences } = convert(files, { playbooks: ['ops/playbooks/a.yml'] });
  expect(vars.vm_provision[0].env).toEqual({ ANSIBLE_CONFIG: 'ops/ansible.cfg' });
  expect(differences).toEqual(['ops/own/web/tasks/main.yml:1 task']);
});

test.each([
  ['{ dnf: {} }', 'd13', ['site.yml:1 dnf']],
  ['{ ansible.builtin.apt: {} }', 'el9', ['site.yml:1 apt']],
  ['{ dnf: {} }', 'el9', []],
  ['{ block: [{ dnf: {} }], when: x }', 'd13', []],
])('the task %s on %s gives %j', (task, image, differences) => {
  expect(convert(withTasks(task), { image }).differences).toEqual(differences);
});

test.each([
  ['app', 1001],
  ['dba', 1000],
])('if %s gets uid 1000, the login user has %i', (name, uid) => {
  expect(convert(withTasks(`{ user: { name: ${name}, uid: 1000 } }`)).vars.node_admin_uid).toBe(uid);
});

test('a missing password file and an unusable user are named', () => {
  const { findings } = convert({
    ...withTasks(''),
    hosts: 'a ansible_user=DEPLOY',
    'ansible.cfg': '[defaults]\nvault_password_file=.missing',
  });
  expect(findings).toMatchObject([
    { at: { file: '.missing' } },
    { message: expect.stringMatching(/DEPLOY.*lowercase/u) },
  ]);
});
