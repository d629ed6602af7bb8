// The JSON of ansible-inventory --list.
import { execFileSync, spawnSync } from 'node:child_process';
import { existsSync, readFileSync } from 'node:fs';
import { expect, test } from 'vitest';
import { parse } from 'yaml';
import { ansibleEnvironment, ansibleVersions, writeProject } from '../../lab/provision/ansible-project.ts';
import { releaseTest } from '../../setup/tiers.ts';
import { openCommandLine } from './command-line.ts';

const web = { ansible_host: { __ansible_unsafe: '10.1.1.5' }, ansible_port: 2222, ansible_password: 'hunter2' };
const db = { ansible_host: { __ansible_vault: 'hunter2' }, url: 'https://me:hunter2@198.51.100.7/' };
const listing = JSON.stringify({
  _meta: { hostvars: { web1: web, db1: db } },
  all: { children: ['ungrouped', 'web', 'live'], vars: { ansible_user: 'deploy', token: 'hunter2' } },
  db: { hosts: [{ __ansible_unsafe: 'db1' }] },
  live: { children: ['db', 'empty'] },
  web: { hosts: ['web1'] },
});
const site = { 'site.yml': '- hosts: all' };

test.each(['-', 'saved/list.json'])(
  '--from %s keeps the hosts, and neither secrets nor a path for Ansible',
  async (from) => {
    const { pipe, file, root, home } = openCommandLine({ ...site, 'saved/list.json': listing });
    const { exit, stdout, stderr } = await pipe(listing, `init --from ${from} --no-rehearsal --json`);
    expect([exit, JSON.parse(stdout).next.at(-1)]).toEqual([0, 'paddock ansible-playbook -i INVENTORY site.yml']);
    const { vars, hosts, children } = parse(readFileSync(file, 'utf8')).all;
    expect(hosts).toEqual({ web1: { vm_address: '10.1.1.5', vm_ssh_port: 2222 }, db1: { vm_address: '10.1.1.10' } });
    expect(children).toEqual({
      web: { hosts: { web1: null } },
      live: { children: { db: null } },
      db: { hosts: { db1: null } },
    });
    expect([vars.node_admin_username, vars.vm_provision, vars.vm_inventory]).toEqual(['deploy', undefined, undefined]);
    expect(stdout + stderr).not.toContain('hunter2');
    expect(spawnSync('grep', ['-rE', '--exclude=list.json', 'hunter2|198.51', root, home]).status).toBe(1);
    const again = await pipe(listing.replace('["web1"]', '["web1","web2"]'), 'init --from - --rehearsal --json');
    expect(JSON.parse(again.stdout).machines.map(({ address }) => address)).toEqual([
      '10.1.1.5',
      '10.1.1.11',
      '10.1.1.10',
    ]);
  },
);

test('a listing may exceed the size of an inventory', async () => {
  const { run } = openCommandLine({ list: listing.replace('hunter2', 'x'.repeat(5 << 20)) });
  expect((await run('init --from list')).exit).toBe(0);
});

test.each([
  ['no input', ''],
  ['cut output', listing.slice(0, 200)],
  ['a warning', `[WARNING]: hunter2\n${listing}`],
  ['the variables of a host', JSON.stringify({ password: 'hunter2' })],
  ['a cycle', listing.replace('"empty"', '"live"')],
  ['no hosts', '{"_meta": {"hostvars": {}}, "all": {"children": ["ungrouped"]}}'],
])('%s is refused without a quotation', async (_, input) => {
  const { pipe, file } = openCommandLine(site);
  const { stdout, stderr } = await pipe(input, 'init --from - --json');
  expect([JSON.parse(stdout).reason, existsSync(file)]).toEqual(['inventory_refused', false]);
  expect(stdout + stderr).not.toContain('hunter2');
});

test.each([
  ['live', 'live'],
  ['-', 'INVENTORY'],
])('--from %s on a terminal gives the pipe', async (from, inventory) => {
  const { stderr } = await openCommandLine({ 'live/aws_ec2.yml': 'plugin: aws_ec2' }).run(`init --from ${from}`, '');
  expect(stderr).toContain(`ansible-inventory -i ${inventory} --list | paddock init --from -`);
});

for (const version of ansibleVersions)
  releaseTest(`the listings of the ${version} Ansible give the lab of their inventory`, async () => {
    const files = { hosts: '[web]\na ansible_host=10.1.1.5\n[db]\nb:2222 ansible_host=10.1.1.6\n[live:children]\ndb' };
    const convert = async (flags) => {
      const { pipe, root, home, file, vars } = openCommandLine(files);
      writeProject(root, { 'group_vars/live.yml': 'ansible_user: !unsafe deploy' });
      const options = {
        cwd: root,
        env: { ...ansibleEnvironment(version), HOME: home, LC_ALL: 'C.UTF-8' },
        stdio: 'pipe',
      };
      await pipe(execFileSync('ansible-inventory', ['-i', 'hosts', ...flags], options), 'init --from - --no-rehearsal');
      return { ...parse(readFileSync(file, 'utf8')).all, vars: vars().node_admin_username };
    };
    for (const flags of [['--list'], ['--list', '--export']])
      expect(await convert(flags)).toEqual({
        vars: 'deploy',
        hosts: { a: { vm_address: '10.1.1.5' }, b: { vm_address: '10.1.1.6', vm_ssh_port: 2222 } },
        children: { web: { hosts: { a: null } }, db: { hosts: { b: null } }, live: { children: { db: null } } },
      });
  });
