import { readFileSync } from 'node:fs';
import { expect, test } from 'vitest';
import { parse } from 'yaml';
import { openCommandLine } from './command-line.ts';
import { convert } from './convert.ts';

const hosts = '[web]\na ansible_host=192.0.2.31\n[db]\nb ansible_host=192.0.2.32';
const interfacesOf = (nodes) => Object.values(nodes).map((node) => node.vm_interface ?? '');
const chosen = (files, limit = '') =>
  interfacesOf(convert({ hosts, ...files }, { isRehearsal: true, internet: ['packages'], limit }).hosts);
const template = (text) => ({
  'site.yml': '- { hosts: web, tasks: [{ template: { src: t.j2, dest: /t } }] }',
  'templates/t.j2': text,
});
const loop = (group) => `{% for h in groups['${group}'] %}\n{{ hostvars[h].ansible_facts.eth1.mtu }}\n{% endfor %}`;

test.each([
  ['a group without a node', loop('db'), 'web', ['']],
  ['another group', loop('db'), '', ['', 'eth1']],
  ['its own group', loop('web'), '', ['eth1', '']],
  ['both hosts in one line', '{{ hostvars.b.ansible_eth1.mtu }} {{ ansible_eth0.mtu }}', '', ['eth0', 'eth1']],
  ['the host of the play', '{{ hostvars[inventory_hostname].ansible_eth1.mtu }}', '', ['eth1', '']],
  ['an unknown host', '{{ hostvars[leader].ansible_eth1.mtu }}', '', ['eth1', '']],
])('an interface in the facts of %s', (_, text, limit, expected) => {
  expect(chosen(template(text), limit)).toEqual(expected);
});

const role = (defaults) => ({ 'site.yml': '- { hosts: all, roles: [r] }', 'roles/r/defaults/main.yml': defaults });

test.each([
  ['a list', { 'group_vars/all.yml': 'nics: [eth0]', 'host_vars/b.yml': 'nics:\n- eth1' }],
  ['a mapping', { 'group_vars/all.yml': 'nics:\n  eth0: up', 'group_vars/db.yml': 'nics: { eth1: up }' }],
  [
    'a nested default',
    { ...role('port: 1\nnet:\n  device: eth0\nmtu: 2'), 'host_vars/b.yml': 'net: { device: eth1 }' },
  ],
  ['a template', { ...role('ip: "{{ ansible_eth0.mtu }}"'), 'host_vars/b.yml': 'ip: "{{ ansible_eth1.mtu }}"' }],
  [
    'a YAML inventory',
    { hosts: 'all:\n  vars: { n: [eth0] }\n  hosts:\n    192.0.2.31:\n    192.0.2.32: { n: [eth1] }' },
  ],
])('only the value that takes precedence counts in %s', (_, files) => {
  expect(chosen(files)).toEqual(['eth0', 'eth1']);
});

test('a collection in a listing counts only if the project has its interface in a variable', async () => {
  const { pipe, file } = openCommandLine({
    'ansible.cfg': '[defaults]\ninventory = inv/hosts',
    'inv/hosts': 'a',
    'inv/host_vars/a.yml': 'nics: [eth1]',
  });
  const a = { ansible_host: '192.0.2.5', nics: ['eth1'], hardware: [{ name: 'eth0' }] };
  await pipe(JSON.stringify({ web: ['a'], _meta: { hostvars: { a } } }), 'init --from - --rehearsal');
  expect(interfacesOf(parse(readFileSync(file, 'utf8')).all.hosts)).toEqual(['eth1']);
});
