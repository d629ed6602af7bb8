// What the commands say about the files of an Ansible project for real servers.
import { join } from 'node:path';
import { PassThrough } from 'node:stream';
import { expect, test } from 'vitest';
import { runCli } from '../../../src/cli/run.ts';
import { temporaryDirectory } from '../../fakes/temporary-directory.ts';
import { writeProject } from '../../lab/provision/ansible-project.ts';
import { collector } from '../../unit/cli/collector.ts';

const ini = '[web]\nweb1\n';
const config = { 'ansible.cfg': '[defaults]\ninventory = production\n', production: ini };
const yaml = (hosts) => `all: { hosts: { ${hosts} } }\n`;

function openProject(files) {
  const root = temporaryDirectory('paddock-hints-');
  const cwd = join(root, 'project');
  writeProject(cwd, files);
  return async (line: string) => {
    const stdout = collector();
    const streams = { stdin: new PassThrough(), stdout: stdout.stream, stderr: collector().stream };
    const process = { ...streams, env: { HOME: root }, cwd: () => cwd };
    const exit = await runCli(['--json', ...line.split(' ')], { process, signal: new AbortController().signal });
    return { exit, ...JSON.parse(stdout.text()) };
  };
}

test.each([
  ['manifest_is_ini', 'hosts', { hosts: ini }],
  ['manifest_is_ini', 'ansible.cfg', config],
  ['not_a_mapping', 'hosts', { hosts: '# servers\nweb[1:2]\ndb:2222\n' }],
  ['manifest_not_regular', 'live', { 'live/hosts': ini }],
  ...[
    ['host_not_address', 'web: {}, db: { vm_swappiness: 1 }'],
    ['address_not_private', '192.0.2.5: {}'],
    ['address_reserved', '10.1.1.1: {}'],
    ['subnet_taken_by_qemu', '10.0.2.5: {}'],
    ['subnet_mixed', '10.1.1.5: {}, 10.1.2.6: {}'],
    ['duplicate_address', 'a: { ansible_host: 10.1.1.5 }, 10.1.1.5: {}'],
    ['duplicate_node_name', 'db.eu: { ansible_host: 10.1.1.5 }, db.us: { ansible_host: 10.1.1.6 }'],
    ['bad_node_name', 'db_: { ansible_host: 10.1.1.5 }'],
    ['too_many_hosts', '"10.1.1.[2:250]": {}'],
  ].map(([reason, hosts]) => [reason, 'live/a.yml', { 'live/a.yml': yaml(hosts) }]),
])('%s for %s suggests only the conversion', async (reason, source, files) => {
  const run = openProject(files);
  for (const command of ['validate', 'plan', 'up'])
    expect(await run(`${command} -f ${source}`)).toMatchObject({
      exit: 2,
      reason,
      next: [`paddock init --from ${source}`],
    });
  // Only the user can choose among too many hosts.
  const limit = reason === 'too_many_hosts' ? ' --limit 10.1.1.2' : '';
  const converted = await run(`init --from ${source}${limit}`);
  expect(await run('validate'), converted.message).toMatchObject({ exit: 0 });
});

test.each([
  ['paddock.yml', { 'paddock.yml': yaml('192.0.2.5: {}') }, 'vm_address'],
  ['lab.yml', { 'lab.yml': yaml('a: { vm_address: 10.1.1.5 }, b: {}') }, 'vm_address'],
  ['lab.yml', { 'lab.yml': yaml('10.1.1.5: { vm_cpus: 2 }') }, 'vm_cpu'],
  ['lab', { 'lab/paddock.yml': yaml('10.1.1.5: {}') }, 'directory'],
  ['site.yml', { 'site.yml': '- hosts: all\n' }, 'mapping'],
  ['hosts', { hosts: '$ANSIBLE_VAULT;1.1;AES256\n3031\n' }, 'encrypted'],
])('%s in %j gets other advice', async (source, files, advice) => {
  expect(await openProject(files)(`plan -f ${source}`)).toMatchObject({
    exit: 2,
    message: expect.stringContaining(advice),
    next: [],
  });
});

test.each([
  ['init --from ansible.cfg', { ...config, hosts: ini }],
  ['init --from hosts', { 'ansible.cfg': '[defaults]\n#inventory = hosts\n', hosts: ini }],
  ['init --from inventory.ini', { 'inventory.ini': ini }],
  ['init --from inventory', { 'inventory/hosts': ini }],
  ['init --from inventories/live', { 'inventories/group_vars/all': '', 'inventories/live/hosts': ini }],
  ['init', { 'ansible.cfg': config['ansible.cfg'], 'inventory.py': '' }],
])('without a manifest, the next command is %s', async (command, files) => {
  const run = openProject(files);
  for (const line of ['validate', 'plan', 'up']) expect((await run(line)).next).toEqual([`paddock ${command}`]);
  const converted = await run(command);
  expect(await run('validate'), converted.message).toMatchObject({ exit: 0 });
});
