// Playbook steps and Ansible commands of a project whose settings lead to real servers. A listener stands for those servers.
/** @module-tag root */
import { existsSync, readdirSync, readFileSync, rmSync } from 'node:fs';
import { join } from 'node:path';
import { afterAll, afterEach, beforeAll, describe, expect, test } from 'vitest';
import {
  ansibleEnvironment,
  ansibleVersions,
  mitogenEnvironment,
  openRealServers,
  writeProject,
} from '../../../lab/provision/ansible-project.ts';
import { openLab } from '../../../lab/open-lab.ts';

const real = '192.0.2.5';
const jump = '-o ProxyJump=192.0.2.9';
const direct = { ansible_ssh_host: real, ansible_ssh_port: 22 };
const config = '[defaults]\nfact_caching = jsonfile\nfact_caching_connection = facts\ngathering = smart\n';
const realFacts = '{"color": "real"}';

const record = (words = '') => ({ raw: `echo $(id -un)@$(hostname) ${words} >>/home/dba/reached` });
const local = (task) => ({ ...task, delegate_to: 'localhost' });
const refused = (task) => ({
  block: [
    { ...task, register: 'outcome', ignore_unreachable: true, ignore_errors: true },
    { assert: { that: '"paddock: " in outcome | string or (skips_other_hosts and outcome is skipped)' } },
  ],
});
// The mini guest has no rsync, so the remote command only records the login.
const synchronize = (options = {}) => ({
  'ansible.posix.synchronize': { src: 'site.yml', dest: '/tmp/', rsync_path: `${record().raw}; :`, ...options },
  failed_when: false,
});

const rows = {
  'routes in group_vars, and ssh_args in ansible.cfg': {
    files: {
      'group_vars/all.yml': { ansible_port: 22, ansible_ssh_common_args: jump },
      'ansible.cfg': `${config}[ssh_connection]\nssh_args = ${jump}\nssh_executable = /usr/bin/ssh\n`,
    },
  },
  'an address, a port and a user in host_vars': {
    hostVars: { ansible_host: real, ansible_port: 22, ansible_user: 'ops' },
    tasks: [
      record('{{ ansible_host }} {{ hostvars.web.ansible_host }} {{ hostvars.balancer.ansible_host }}'),
      record('{{ ansible_user }}'),
    ],
    reached: 'dba@web 10.10.10.10 10.10.10.10 192.0.2.6\ndba@web dba\n',
  },
  'ansible_ssh_host in host_vars': { hostVars: direct },
  'ansible_ssh_host and ansible_ssh_args in host_vars': { hostVars: { ...direct, ansible_ssh_args: '-C' } },
  'a jump host in host_vars, also for sftp and scp': {
    hostVars: { ansible_ssh_common_args: jump, ansible_sftp_extra_args: `-J ${real}` },
    files: { 'plays/record.sh': `#!/bin/sh\n${record().raw}\n` },
    tasks: ['sftp', 'scp'].map((method) => ({
      script: 'record.sh',
      vars: { ansible_ssh_transfer_method: method, ansible_remote_tmp: '/tmp' },
    })),
    reached: 'dba@web\ndba@web\n',
  },
  'a jump host in a play': { vars: { ansible_ssh_common_args: `-J ${real} -p 22` } },
  'a jump host from set_fact': { tasks: [{ set_fact: { ...direct, ansible_ssh_common_args: jump } }, record()] },
  'a route in extra variables': { args: ['-e', JSON.stringify({ ...direct, ansible_ssh_executable: '/usr/bin/ssh' })] },
  'agent forwarding in a task': {
    under: ['ssh-agent'],
    tasks: [
      { ...record('$SSH_AUTH_SOCK'), vars: { ansible_ssh_extra_args: '-A -o ForwardAgent=yes -o ControlPath=none' } },
    ],
  },
  'a local connection in host_vars': { hostVars: { ansible_connection: 'local' } },
  'delegation to an unlisted, an added or a skipped host, or to the address of a node': {
    tasks: [
      { add_host: { name: 'added', ...direct, ansible_ssh_args: '-C' } },
      { add_host: { name: 'container', ansible_host: '10.10.10.10', ansible_port: 2022 } },
      ...[real, 'added', 'container', 'balancer'].map((host) => refused({ ...record(), delegate_to: host })),
      { ...record(), delegate_to: '10.10.10.10' },
    ],
  },
  'an unlisted host with a jump host in group_vars': {
    files: { 'group_vars/all.yml': { ansible_ssh_port: 22, ansible_ssh_args: jump } },
    tasks: [refused({ ...record(), delegate_to: real }), record()],
  },
  'paramiko in a task': {
    tasks: [
      refused({ ...record(), vars: { ...direct, ansible_connection: 'ansible.builtin.paramiko_ssh' } }),
      record(),
    ],
  },
  synchronize: {
    hostVars: { ansible_port: 22, ansible_user: 'ops', ansible_password: 'real', ansible_ssh_common_args: jump },
    tasks: [
      synchronize(),
      { set_fact: { ansible_host: real } },
      { ...synchronize({ use_ssh_args: true, mode: 'pull' }), environment: { PATH: '/usr/bin:/bin' } },
      refused(synchronize({ dest: '192.0.2.7:/tmp/' })),
    ],
    reached: 'dba@web\ndba@web\n',
  },
  'ssh in a local task': {
    hostVars: { ansible_host: real },
    tasks: [
      ...[`ssh ops@${real} id`, 'scp paddock.yml 192.0.2.6:', 'ssh balancer id'].map((raw) => refused(local({ raw }))),
      local({ command: { argv: ['ssh', 'web', '-J', real, 'echo dba@`hostname` >>reached'] } }),
    ],
  },
  'Git over SSH to a host outside the inventory': {
    tasks: [local({ raw: 'git ls-remote git@192.0.2.80:repository', failed_when: false }), record()],
    dialed: ['192.0.2.80'],
  },
  'local tasks, and an account that the playbook chooses': {
    tasks: [
      { raw: 'test -e {{ playbook_dir }}', vars: { ansible_connection: 'local' } },
      { raw: 'test -e {{ playbook_dir }}', delegate_to: '127.0.0.1' },
      { ...record(), vars: { ansible_ssh_user: 'deploy' } },
    ],
    reached: 'deploy@web\n',
  },
  reset_connection: {
    hostVars: direct,
    tasks: [
      { raw: 'echo $SSH_CLIENT >client' },
      { raw: 'test "$SSH_CLIENT" = "$(cat client)"' },
      { meta: 'reset_connection' },
      { raw: 'test "$SSH_CLIENT" != "$(cat client)"' },
      record(),
    ],
  },
  'enable_plugins, an added inventory and a vars plugin': {
    files: {
      'ansible.cfg': `${config}vars_plugins = own\n[inventory]\nenable_plugins = ini\n`,
      'own/size.py':
        'from ansible.plugins.vars import BaseVarsPlugin\nclass VarsModule(BaseVarsPlugin):\n    def get_vars(self, *_):\n        return {"size": 7}\n',
      hosts: `web ansible_host=${real} role=front\nother ansible_host=192.0.2.8\n`,
    },
    args: ['-i', 'hosts'],
    allowsLocalTasks: true,
    tasks: [
      refused({ ...record(), delegate_to: 'other' }),
      refused(local({ raw: 'ssh 192.0.2.8 id' })),
      record('{{ role }} {{ size }}'),
    ],
    reached: 'dba@web front 7\n',
  },
};

const lab = openLab({ manifest: '', isolateNetwork: true, homeName: "the lab's home" });
const cwd = join(lab.folder, 'project');
const paddock = lab.with({ cwd, timeoutMs: 400_000 });
let servers;
/** The node's `vm_server_addresses`. They need `local_tasks`, which skips a task for a host without a node. */
let serverAddresses = null;

/** Paddock itself reads the host_vars beside the manifest, so those of a row are beside the playbook. */
function writeRow({
  files = {},
  hostVars = {},
  vars = {},
  tasks = [record()],
  args = [],
  allowsLocalTasks = serverAddresses !== null,
}) {
  const node = { ansible_host: '10.10.10.10', vm_image: 'local-mini', vm_cpu: 1, vm_mem: '256MiB', vm_disks: [] };
  const hosts = {
    web: { ...node, ...(serverAddresses && { vm_server_addresses: serverAddresses }) },
    balancer: { ansible_host: '192.0.2.6', vm_skip: true },
  };
  const step = { name: 'site', playbook: 'plays/site.yml', manual: true, args };
  rmSync(join(cwd, 'group_vars'), { recursive: true, force: true });
  writeProject(cwd, {
    'paddock.yml': {
      all: { hosts, vars: { vm_provision: [step], ...(allowsLocalTasks && { vm_ansible: { local_tasks: true } }) } },
    },
    'ansible.cfg': config,
    'facts/web': realFacts,
    'plays/host_vars/web.yml': hostVars,
    'plays/site.yml': [
      { hosts: 'all', gather_facts: false, vars: { skips_other_hosts: allowsLocalTasks, ...vars }, tasks },
    ],
    ...files,
  });
}

beforeAll(async () => {
  writeRow({});
  await paddock.check('up');
  const addAccount = `echo deploy:x:2000:2000::/home/deploy:/bin/sh >>/etc/passwd; echo 'deploy:*:1::::::' >>/etc/shadow
    mkdir /home/deploy; cp -a /home/dba/.ssh /home/deploy; chown -R 2000 /home/deploy
    touch /home/dba/reached; chmod 666 /home/dba/reached; chmod 755 /home/dba`;
  await paddock.guest('web', addAccount, { sudo: true, errexit: true });
  servers = await openRealServers(lab);
});
afterAll(() => lab.close(servers?.close));

afterEach(() => {
  expect(readdirSync(join(cwd, 'facts'))).toEqual(['web']);
  expect(readFileSync(join(cwd, 'facts/web'), 'utf8')).toBe(realFacts);
});

const outside = { hosts: `web ansible_host=${real}\nother ansible_host=192.0.2.8\n` };

/** These run for `all`, as a playbook or as an ad hoc command. */
const commandRows = {
  'an address in -e': { args: ['-e', `ansible_host=${real}`] },
  '--ssh-common-args': { args: [`--ssh-common-args=${jump}`] },
  'a list of hosts': { args: ['-i', `${real},web,`] },
  'a list with the address of a node': { args: ['-i', '10.10.10.10,'] },
  'a list without a node': { args: ['-i', `${real},`], reached: '' },
  '-c paramiko': { args: ['-c', 'paramiko'] },
  'abbreviated options': {
    files: outside,
    args: ['--inventory-f', 'hosts', '--lim=all', `--ssh-co=${jump}`, '--extra', `ansible_ssh_host=${real}`],
  },
  'a host without a node, and localhost': {
    files: { hosts: `${outside.hosts}localhost ansible_connection=local` },
    args: ['-vi', 'hosts'],
  },
  'two names of one server': {
    files: { hosts: `${outside.hosts}mail ansible_host=${real}` },
    args: ['-i', 'hosts', '-l', 'mail'],
  },
  '-c local': { args: ['-c', 'local'], tasks: [refused({ ...record(), delegate_to: real }), record()] },
  'a local connection in -e': { args: ['-e', 'ansible_connection=local'] },
  'a local connection in the inventory and in a play': {
    files: { hosts: `${outside.hosts}[all:vars]\nansible_connection=local` },
    // With an inventory of real servers, a command is a rehearsal.
    vars: { ansible_connection: 'local', skips_other_hosts: true },
    args: ['-i', 'hosts'],
    tasks: [refused({ ...record(), delegate_to: 'other' }), record()],
  },
};

async function expectRoute(command, { tasks = [record()], under = [], ...row }, env) {
  writeRow({ ...row, tasks: [{ set_fact: { cached: true, cacheable: true } }, ...tasks] });
  const { exit, stdout, stderr } = await paddock.run(command, { env, under });
  const reached = await paddock.guest('web', 'cat reached; : >reached');
  expect({ exit, reached, dialed: servers.takeDialed() }, stdout + stderr).toEqual({
    exit: 0,
    reached: row.reached ?? 'dba@web\n',
    dialed: row.dialed ?? [],
  });
}

const playbookCommand = ({ args = [] }) => ['ansible-playbook', 'plays/site.yml', ...args];

/** Successive rows alternate the version of Ansible, and successive pairs of rows the way to run it. */
const inTurns = (table) =>
  Object.entries(table).map(([name, row], index) => [name, row, ansibleVersions[index % 2], index % 4 < 2]);

test.each(inTurns(rows))('%s', (_, row, version, isStep) =>
  expectRoute(isStep ? 'provision --step site' : playbookCommand(row), row, ansibleEnvironment(version)),
);

test.each(inTurns(commandRows))('a command with %s', (_, row, version, isAdHoc) => {
  const adHoc = ['ansible', 'all', '-m', 'raw', '-a', record().raw, ...row.args];
  const command = isAdHoc && row.tasks === undefined ? adHoc : playbookCommand(row);
  return expectRoute(command, { ...row, args: [] }, ansibleEnvironment(version));
});

test('synchronize stays in the lab under Mitogen', () => {
  // Mitogen does not support use_ssh_args.
  const tasks = rows.synchronize.tasks.with(2, { ...synchronize(), environment: { PATH: '/usr/bin:/bin' } });
  const row = { ...rows.synchronize, tasks, hostVars: { ansible_port: 2201, ansible_password: 'real' } };
  return expectRoute(playbookCommand(row), row, mitogenEnvironment());
});

describe('with server addresses', () => {
  const own = '192.0.2.50';
  const apply = async (addresses) => {
    serverAddresses = addresses;
    writeRow({});
    await paddock.check('stop');
    await paddock.check('up');
  };
  beforeAll(() => apply([own]));
  afterAll(() => apply(null));

  const kept = 'an address, a port and a user in host_vars';
  const delegation = 'delegation to an unlisted, an added or a skipped host, or to the address of a node';
  const addressRows = {
    [delegation]: rows[delegation],
    "the node's own server address": {
      hostVars: { ansible_host: own },
      tasks: [{ ...record(), delegate_to: own }, synchronize(), local({ raw: `ssh ${own} '${record().raw}'` })],
      reached: 'dba@web\n'.repeat(3),
    },
    [kept]: { ...rows[kept], reached: `dba@web ${real} ${real} 192.0.2.6\ndba@web dba\n` },
  };

  test.each(Object.entries(addressRows))('%s', (_, row) =>
    expectRoute(playbookCommand(row), { ...row, args: [] }, ansibleEnvironment('current')),
  );
});

test('the facts that Ansible caches follow the node', async () => {
  const env = ansibleEnvironment('current');
  const replaceColor = async (color, target = paddock) => {
    const tasks = [{ raw: 'echo {{ color | default("none") }} >color' }, { set_fact: { color, cacheable: true } }];
    writeRow({ tasks });
    await target.check('provision --step site', { env });
    return target.guest('web', 'cat color', { trim: true });
  };
  expect(await replaceColor('red')).toBe('none');
  await paddock.check('snapshot save red');
  expect(await replaceColor('green')).toBe('red');
  await paddock.check('snapshot restore red --yes');
  await paddock.check('clone copy');
  expect(await replaceColor('white', paddock.named('copy'))).toBe('none');
  await paddock.named('copy').check('purge --yes');
  expect(await replaceColor('blue')).toBe('red');
  await paddock.check('recreate --yes');
  writeRow({ tasks: [{ assert: { that: 'color is undefined' } }] });
  await paddock.check('provision --step site', { env });
  expect(servers.takeDialed()).toEqual([]);
});

test('commands share cached facts until a restore', async () => {
  writeRow({
    tasks: [{ debug: { msg: 'was {{ size | default("unset") }}' } }, { set_fact: { size: 'set', cacheable: true } }],
  });
  await paddock.check('snapshot save commands');
  expect(await paddock.output(playbookCommand({}))).toContain('was unset');
  expect(await paddock.output(playbookCommand({}))).toContain('was set');
  await paddock.check('snapshot restore commands --yes');
  expect(await paddock.output(playbookCommand({}))).toContain('was unset');
});

test('purge deletes the cached facts', async () => {
  expect(existsSync(join(lab.home, 'facts'))).toBe(true);
  await paddock.check('purge --yes');
  expect(existsSync(join(lab.home, 'facts'))).toBe(false);
});
