/** @module-tag root */
// In a remote lab, Ansible runs on the client, which `vm_ansible` therefore protects.
import { execFileSync } from 'node:child_process';
import { mkdirSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { afterAll, beforeAll, expect, test } from 'vitest';
import { watchFiles, writeLocalTasks } from '../../lab/provision/local-tasks.ts';
import { remoteCli } from '../../lab/remote/remote-cli.ts';
import { openRemoteHosts, type RemoteHosts } from '../../lab/remote/remote-hosts.ts';

const sample = [
  'computed delegation',
  'the keyword on a block',
  'a handler',
  'until',
  'async',
  'a role of a collection',
  'the home directory',
  'a link to a directory',
  'a password lookup',
  'a host without a node',
];

let hosts: RemoteHosts;
let options;
const { check, json } = remoteCli(() => hosts);

function writeManifest(localTasks) {
  const a = { vm_address: '10.10.10.10', vm_image: 'local-mini', vm_cpu: 1, vm_mem: '256MiB', vm_disks: [] };
  const step = { name: 'site', playbook: 'site.yml', args: ['-i', 'hosts'], manual: true };
  const vars = { vm_ansible: { local_tasks: localTasks }, vm_provision: [step] };
  hosts.write(join(options.cwd, 'paddock.yml'), JSON.stringify({ all: { vars, hosts: { a } } }));
}

beforeAll(async () => {
  hosts = await openRemoteHosts();
  // The client's home has a quote in its name, and neither the rows nor Ansible escape their paths.
  const env = {
    TMPDIR: join(hosts.folder, 'scratch'),
    ANSIBLE_REMOTE_TMP: '/tmp/ansible',
    ANSIBLE_ASYNC_DIR: '/tmp/ansible',
  };
  options = { cwd: join(hosts.folder, 'project'), env, timeoutMs: 400_000 };
});
afterAll(() => hosts.close());

test('commands and steps leave the client alone, until the manifest allows local tasks', async () => {
  const places = { project: options.cwd, temporary: options.env.TMPDIR, home: join(hosts.homes.client, 'documents') };
  hosts.write(join(places.home, 'letter'), '');
  const rows = writeLocalTasks(places, sample);
  execFileSync('chown', ['-hR', `--reference=${places.home}`, places.project, places.temporary]);
  writeManifest(false);
  await check('up --remote server', options);
  const changes = watchFiles(places.project, places.home);
  const skipped = rows.flatMap(({ name, reason }) => (reason === null ? [] : name)).sort();
  const { notRehearsed } = JSON.parse((await check('--json ansible-playbook site.yml', options)).stdout);
  expect(notRehearsed.map(({ task }) => task).sort()).toEqual(skipped);
  expect(JSON.stringify(await json('provision --step site', options))).toContain(JSON.stringify(notRehearsed));
  expect(changes()).toEqual([]);

  writeManifest(true);
  await check('ansible-playbook site.yml', options);
  expect(rows.filter(({ id }) => id !== null && !changes().join().includes(id))).toEqual([]);
});

test('created passwords stay on the client, and go to a clone and to a lab from the cache', async () => {
  const a = { vm_address: '10.10.10.10', vm_image: 'local-mini', vm_cpu: 1, vm_mem: '256MiB', vm_disks: [] };
  const vars = {
    vm_ansible: { local_tasks: false },
    vm_provision: [{ name: 'site', playbook: 'create.yml', inputs: [] }],
  };
  const play = (lookup) =>
    JSON.stringify([
      { hosts: 'a', gather_facts: false, tasks: [{ debug: { msg: `said {{ lookup('${lookup}', 'db') }}` } }] },
    ]);
  const own = { ...options, cwd: join(hosts.folder, 'passwords') };
  for (const directory of [own.cwd, own.env.TMPDIR]) mkdirSync(directory, { recursive: true });
  execFileSync('chown', [`--reference=${hosts.homes.client}`, own.cwd, own.env.TMPDIR]);
  hosts.write(join(own.cwd, 'paddock.yml'), JSON.stringify({ all: { vars, hosts: { a } } }));
  hosts.write(join(own.cwd, 'create.yml'), play('password'));
  hosts.write(join(own.cwd, 'read.yml'), play('file'));
  await check('--lab source up --cache --remote server', own);
  await check('--lab source clone copy', own);
  expect((await json('--lab hit up --cache --remote server', own)).cache.result).toBe('hit');
  await check('--lab source export lab.tar.gz', own);
  await check('--lab imported import lab.tar.gz --remote server', own);
  const directory = join(hosts.homes.client, '.paddock-labs/source/paddock-rehearsal/passwords');
  const password = readFileSync(join(directory, 'project/db'), 'utf8').trim();
  for (const lab of ['copy', 'hit', 'imported'])
    expect((await check(`--lab ${lab} ansible-playbook read.yml`, own)).stdout).toContain(`said ${password}`);
});
