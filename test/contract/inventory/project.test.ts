import { spawnSync } from 'node:child_process';
import { readdirSync, readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, test } from 'vitest';
import { parse } from 'yaml';
import { program } from '../../lab/checkout.ts';
import { releaseTest } from '../../setup/tiers.ts';
import { writeProject } from '../vagrant/convert.ts';
import { convert, translate } from './convert.ts';

test('only the static files of a directory are read and passed to Ansible', () => {
  const files = { 'site.yml': '[]', 'inv/hosts': 'a', 'inv/README.md': 'b', 'inv/group_vars/all': 'c: { hosts: d }' };
  const step = { name: 'site', playbook: 'site.yml', manual: true, localhost: false };
  expect(convert(files, { from: 'inv' }).vars.vm_provision).toEqual([{ ...step, args: ['-i', 'inv'] }]);
  const dynamic = { 'inv/aws.yml': 'plugin: aws_ec2', 'inv/bad': 'e\nf g', 'inv/cloud': '#!/bin/sh\nhostname' };
  expect(convert({ ...files, ...dynamic }, { from: 'inv' })).toMatchObject({
    nodes: 'a 10.10.10.10',
    vars: { vm_provision: [{ args: ['-i', 'inv/hosts'] }] },
    differences: ['inv/aws.yml:0 left out', 'inv/bad:2 left out', 'inv/cloud:0 left out'],
  });
});

test.each(['ops', 'ops/ansible.cfg', 'ops/live/hosts.ini'])('%s leads to the whole project', (from) => {
  const files = { 'ops/ansible.cfg': '[defaults]\ninventory = live', 'ops/live/hosts.ini': 'a', 'ops/site.yml': '[]' };
  expect(convert(files, { from }).vars.vm_provision).toMatchObject([
    { playbook: 'ops/site.yml', args: ['-i', 'ops/live/hosts.ini'], env: { ANSIBLE_CONFIG: 'ops/ansible.cfg' } },
  ]);
});

test('no manifest is written into the directory of the real inventory', () => {
  expect(translate('a', { from: '.' }).failures).toMatchObject([{ reason: 'inventory_refused' }]);
});

test('findings name local tasks and real addresses, and only in the files that the playbook uses', () => {
  const { differences, notes, findings } = convert({
    hosts: 'a ansible_host=10.1.1.5\nb ansible_host=203.0.113.5 url=203.0.113.5:80',
    'group_vars/all.yml':
      'peer: 10.1.1.5\ndb: 198.51.100.7\ndns: 8.8.8.8\npods: 10.42.0.0/16\napp_version: 1.2.3.4\n# 203.0.113.5',
    'group_vars/staging.yml': 'db: 198.51.100.8',
    'site.yml': '- { hosts: localhost, tasks: [{ local_action: ping }] }\n- { hosts: all, roles: [web, absent] }',
    'roles/web/tasks/main.yml': `- { name: Drain it, uri: {}, delegate_to: localhost }
- block: [{ local_action: command true }]
- { set_fact: { a: 1 }, delegate_to: localhost }
- { template: { src: a.j2 }, delegate_to: b }
- { name: Get, ansible.builtin.fetch: {} }
- debug: { msg: "{{ lookup('pipe', 'id') }}" }`,
    'roles/web/templates/a.j2': 'server 203.0.113.5:80\nserver 203.0.113.50',
    'roles/unused/tasks/main.yml': '- local_action: ping',
  });
  expect(differences).toEqual([
    'roles/web/tasks/main.yml:1 task "Drain it"',
    'roles/web/tasks/main.yml:2 task',
    'roles/web/tasks/main.yml:5 task "Get"',
    'roles/web/tasks/main.yml:6 lookup pipe',
    'site.yml:1 play',
    'group_vars/all.yml:2 198.51.100.7',
    'hosts:2 203.0.113.5',
    'roles/web/templates/a.j2:1 203.0.113.5',
  ]);
  expect(findings.find(({ setting }) => setting === '198.51.100.7').message).toContain('203.0.113.50');
  expect(notes).toEqual(['site.yml:0 role absent']);
});

test('the search covers vendored roles and the selected hosts, and takes no variable for a role', () => {
  const role = 'collections/ansible_collections/acme/db/roles/pg';
  const files = {
    hosts: 'a ansible_user="{{ user }}"\n[other]\nb',
    'group_vars/other': 'db: 198.51.100.8',
    'playbooks/site.yml': '- { hosts: "{{ target }}", roles: [web, acme.db.pg] }',
    'roles/web/tasks/main.yml': '- copy: { src: logo.png }\n- postgresql_privs: { roles: reader }',
    'roles/web/files/logo.png': '\0'.repeat(4 << 20),
    [`${role}/defaults/main.yml`]: 'nfs: 192.168.1.119\nvrrp_interface: eth0\nroles: [reader]',
  };
  expect(convert(files, { limit: 'a' })).toMatchObject({
    hosts: { a: { vm_root_login: true } },
    differences: [`${role}/defaults/main.yml:1 192.168.1.119`, `${role}/defaults/main.yml:2 eth0`, 'hosts:1 a'],
    notes: ['hosts:0 --limit', 'playbooks/site.yml:1 target'],
  });
});

/** The commands find no other program. */
function openProject(files, env = {}) {
  const { root, home } = writeProject(files);
  const run = (line) => {
    const options = { cwd: root, env: { PATH: home, HOME: home, ...env }, encoding: 'utf8' };
    const { status, stdout } = spawnSync(process.execPath, [program, ...line.split(' '), '--json'], options);
    return { ...JSON.parse(stdout), status };
  };
  return { root, run };
}

test('a second run changes nothing, and prints the lines of a new host', () => {
  const { root, run } = openProject({ hosts: '[web]\nw[1:2].example.com', 'deploy.yml': '[]' });
  const init = 'init --from hosts --no-rehearsal --image d13 --playbook deploy.yml';
  const play = 'paddock ansible-playbook -i hosts deploy.yml';
  expect(run(init)).toMatchObject({
    status: 0,
    written: true,
    next: [`${play} --syntax-check`, 'paddock up', play],
  });
  expect(run('validate').status).toBe(0);
  const before = readFileSync(join(root, 'paddock.yml'), 'utf8');
  expect(run(init)).toMatchObject({ status: 0, written: false, additions: '' });
  writeFileSync(join(root, 'hosts'), '[web]\nw[0:2].example.com');
  const { status, additions } = run(init);
  expect(status).toBe(5);
  expect(parse(additions).all).toEqual({
    hosts: { 'w0.example.com': { vm_address: '10.10.10.12', vm_domain: 'example.com' } },
    children: { web: { hosts: { 'w0.example.com': null } } },
  });
  writeFileSync(join(root, 'hosts'), '[web]\nw1.example.com\n[db]\nw2.example.com');
  expect(run(init).findings.map(({ message }) => message.split('.')[0])).toEqual([
    'has left the group web',
    'has joined the group db',
  ]);
  writeFileSync(join(root, 'hosts'), 'other');
  expect(run(init).reason).toBe('manifest_exists');
  expect(readFileSync(join(root, 'paddock.yml'), 'utf8')).toBe(before);
});

releaseTest('PADDOCK_IMAGE gives the image, and a second run prints the step that an edited manifest lacks', () => {
  const { root, run } = openProject(
    { hosts: 'a', 'x/deploy.yml': '- { hosts: all, remote_user: root }' },
    { PADDOCK_IMAGE: 'el9' },
  );
  expect(run('init --from hosts --no-rehearsal').status).toBe(0);
  expect(readFileSync(join(root, 'paddock.yml'), 'utf8')).toContain('vm_image: el9');
  const edited = readFileSync(join(root, 'paddock.yml'), 'utf8').replace('el9', 'el10');
  writeFileSync(join(root, 'paddock.yml'), edited);
  const { additions, findings } = run('init --from hosts --playbook x/deploy.yml');
  expect(readFileSync(join(root, 'paddock.yml'), 'utf8')).toBe(edited);
  expect(findings).toMatchObject([{ message: expect.stringContaining('vm_root_login') }]);
  expect(parse(additions).all.vars.vm_provision).toMatchObject([{ playbook: 'x/deploy.yml' }]);
});

releaseTest('other options rewrite an unedited manifest, which keeps its earlier options and addresses', () => {
  const { root, run } = openProject({ hosts: 'web[1:3]', 'x/deploy.yml': '- { hosts: all, remote_user: root }' });
  expect(run('init --from hosts --no-rehearsal --image d13').next).toContain(
    'paddock ansible-playbook -i hosts PLAYBOOK',
  );
  expect(run('init --from hosts --limit web2')).toMatchObject({ status: 0, written: true });
  expect(run('init --from hosts --playbook x/deploy.yml')).toMatchObject({ status: 0, written: true });
  const { vars, hosts } = parse(readFileSync(join(root, 'paddock.yml'), 'utf8')).all;
  expect(vars).toMatchObject({ vm_image: 'd13', vm_provision: [{ playbook: 'x/deploy.yml' }] });
  expect(hosts).toEqual({ web2: { vm_address: '10.10.10.11', vm_root_login: true } });
  writeFileSync(join(root, 'other'), 'db');
  expect(run('init --from other')).toMatchObject({
    machines: [{ node: 'db' }],
    next: expect.arrayContaining(['paddock ansible-playbook -i other x/deploy.yml']),
  });
});

test('an inventory script in Ruby is not run, and a refusal writes nothing', () => {
  const { root, run } = openProject({ 'hosts.rb': '#!/usr/bin/ruby\nrequire_relative "cloud"' });
  expect(run('init --from hosts.rb')).toMatchObject({ status: 2, reason: 'inventory_refused' });
  expect(readdirSync(root)).toEqual(['hosts.rb']);
});
