import { expect, test } from 'vitest';
import { ansibleHosts } from '../../../../src/engine/guests/ansible-hosts.ts';
import { connectionInventory } from '../../../../src/core/ansible/connections.ts';
import { parseManifest } from '../../../../src/core/manifest/inventory.ts';
import { renderSavedManifest } from '../../../../src/core/manifest/render.ts';
import { resolveManifest } from '../../../../src/core/manifest/resolve.ts';
import { withVarsFiles } from '../../../../src/core/manifest/vars-files.ts';
import { diagnosticsOf, oneHost, resolved } from './resolve-text.ts';

const manifest = `all:
  hosts:
    192.0.2.5: { vm_address: 10.1.1.10 }
    db.example.com: { vm_address: 10.1.1.11, ansible_host: 192.0.2.6, ansible_user: ops, vm_cpu: 1 }
    builder: { vm_address: 10.1.1.12, ansible_connection: local }
    192.0.2.9: { vm_address: 10.1.1.13, vm_skip: true }
`;
const nodesOf = ({ nodes }) => nodes.map(({ hostKey, spec, isStandIn }) => ({ hostKey, spec, isStandIn }));

function withFile(file, text) {
  const [directory, owner] = file.split('/');
  const parsed = parseManifest(manifest, 'paddock.yml').value;
  return resolveManifest(withVarsFiles(parsed, [{ directory, owner, file, text }]).value).value;
}

test('vm_address outranks the key and the connection variables, without a warning', async () => {
  const lab = resolved(manifest);
  expect(lab.nodes.map(({ spec }) => `${spec.name} ${spec.address}`)).toEqual([
    'node-10 10.1.1.10',
    'db 10.1.1.11',
    'builder 10.1.1.12',
  ]);
  expect(lab.notices).toEqual([]);
  const { hosts } = connectionInventory(await ansibleHosts(lab, null), {}).all;
  expect(hosts['192.0.2.5']).toMatchObject({ ansible_host: '10.1.1.10', ansible_ssh_host: '127.0.0.1' });
});

test('a node has the spec that its address would give it as a key', () => {
  expect(resolved(manifest).nodes[0].spec).toEqual(resolved('all: { hosts: 10.1.1.10 }').nodes[0].spec);
});

test.each([
  ['192.0.2.5', '10.1.1.10'],
  ['192.0.2.6', '10.1.1.11'],
  ['10.1.1.12', '10.1.1.12'],
])('admin_ip %s selects %s, also in the saved manifest', (written, adminAddress) => {
  const lab = resolved(`${manifest}  vars: { admin_ip: ${written} }`);
  const saved = resolved(renderSavedManifest(lab));
  expect(saved).toMatchObject({ adminAddress, skipped: lab.skipped, groups: lab.groups });
  expect(nodesOf(saved)).toEqual(nodesOf(lab));
});

test.each([
  ['a: { vm_address: db }', 'bad_address'],
  ['10.1.1.5: { vm_address: 192.0.2.5 }', 'address_not_private'],
  ['10.1.1.5: {}, a: { vm_address: 10.1.1.5 }', 'duplicate_address'],
  ['10.1.1.5: { vm_address: 10.1.1.6 }, a: { vm_address: 10.1.1.5 }', 'duplicate_address'],
])('%s is refused with %s', (hosts, reason) => {
  expect(diagnosticsOf(`all: { hosts: { ${hosts} } }`)).toMatchObject([{ reason }]);
});

test.each([
  ['host_vars/db.example.com', 'ansible_host: 192.0.2.7\nansible_ssh_host: "{{ real }}"', 0],
  ['host_vars/db.example.com', 'vm_address: 192.0.2.7\nvm_cpu: 64', 0],
  ['group_vars/all', 'pg_cluster: "{{ name }}"\npg_seq: 1', 0],
  ['group_vars/all', 'vm_network: VM Network\nnodename: "{{ inventory_hostname }}"', 2],
  ['group_vars/all', 'admin_ip: 198.51.100.1', 1],
  ['group_vars/ungrouped', 'vm_provision: true\nvm_image: !vault x', 2],
])("the project's %s with %j changes no node", (file, text, warnings) => {
  const lab = withFile(file, text);
  expect(nodesOf(lab)).toEqual(nodesOf(resolved(manifest)));
  expect(lab.notices.map(({ reason }) => reason)).toEqual(Array(warnings).fill('ignored_value'));
});

test('a list with foreign fields is ignored whole, and a valid value still applies', () => {
  const lab = withFile('group_vars/all', 'vm_disks: [{ path: /srv, size_gb: 500 }]\nvm_cpu: 3');
  expect(lab.nodes[0].spec).toEqual({ ...resolved(manifest).nodes[0].spec, cpus: 3 });
});

test.each([
  ...['winrm', 'psrp', 'ansible.netcommon.network_cli', 'docker'].map((name) => [
    `ansible_connection: ${name}`,
    ['foreign_host'],
  ]),
  ['ansible_network_os: ios', ['foreign_host']],
  ['ansible_shell_type: powershell', ['foreign_host']],
  ['ansible_shell_type: fish', []],
  ...['ansible.builtin.ssh', 'smart', 'paramiko', 'mitogen_ssh', 'local', '"{{ x }}"'].map((name) => [
    `ansible_connection: ${name}`,
    [],
  ]),
])('a host with %s keeps its node, with the warnings %j', (line, reasons) => {
  const lab = resolved(oneHost(line));
  expect(lab.nodes).toHaveLength(1);
  expect(lab.notices.map(({ reason }) => reason)).toEqual(reasons);
});
