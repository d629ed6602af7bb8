/** @module-tag root */
// The files of steps stay on the client, which therefore measures, digests and packs them.
import { afterAll, beforeAll, expect, test } from 'vitest';
import { remoteCli } from '../../lab/remote/remote-cli.ts';
import { openRemoteHosts, type RemoteHosts } from '../../lab/remote/remote-hosts.ts';

const manifest = `all:
  vars:
    vm_image: local-mini
    vm_cpu: 1
    vm_mem: 256MiB
    vm_disk: 1GiB
    vm_disks: []
    vm_cache: true
    vm_provision:
      - { name: conf, copy: conf/, to: /etc/app, rerun: changed }
      - { name: host, playbook: site.yml, inputs: [], env: { TOKEN: { from_file: conf/token } } }
      - { name: part, copy: conf/, to: /etc/part, exclude: [key], mode: 640, owner: dba }
      - { name: shell, run: 'echo "$1 $ROLE \${#SECRET}" >shell', args: [a b], login: true, serial: true }
      - { name: later, run: touch later, manual: true }
      - { name: ansible, copy: ansible-playbook, to: /usr/bin/ }
      - { name: control, playbook: site.yml, inputs: [], run_on: control }
  hosts:
    10.10.10.10: { nodename: meta, vm_env: { ROLE: primary, SECRET: { from_file: conf/secret } } }
    balancer: { vm_skip: true, ansible_host: server, ansible_ssh_port: 22 }
`;

let hosts: RemoteHosts;
const { check, json, guest, shell } = remoteCli(() => hosts);
const inGuest = (script) => guest('meta', script);

beforeAll(async () => {
  hosts = await openRemoteHosts();
  const tasks = [
    { raw: 'id', delegate_to: 'balancer', ignore_unreachable: true, register: 'skipped' },
    { raw: 'echo {{ "paddock: refused" in skipped.msg }} >refused', vars: { ansible_ssh_common_args: '-J balancer' } },
    { set_fact: { color: 'red', cacheable: true } },
  ];
  hosts.write('paddock.yml', manifest);
  hosts.write('site.yml', JSON.stringify([{ hosts: 'all', gather_facts: false, tasks }]));
  hosts.write('ansible.cfg', '[defaults]\nfact_caching = jsonfile\nfact_caching_connection = facts\n');
  hosts.write('conf/token', 'token-4711');
  hosts.write('conf/secret', 'abc');
  hosts.write('ansible-playbook', '#!/bin/sh\n');
  await shell('chmod +x ansible-playbook; echo k >conf/key; ln conf/key conf/link');
});
afterAll(() => hosts.close());

test('steps send no secret file, and block skipped hosts', async () => {
  expect(await json('plan --no-cache --remote server')).not.toHaveProperty('cache');
  expect((await json('up --remote server', { timeoutMs: 400_000 })).cache.saved).not.toBeNull();
  expect(await inGuest('ls /etc/app; ls paddock-project/conf; cat refused')).toBe('key\nlink\nkey\nlink\nTrue\n');
  await shell('test ! -e facts && grep -rq color ~/.paddock-labs/my-project/facts');
});

test('a command and a step with arguments run on the client, with the same protection', async () => {
  await inGuest('rm refused');
  expect((await check('ansible-playbook site.yml')).stdout).toContain('changed=1');
  expect(await inGuest('cat refused; rm refused')).toBe('True\n');
  await check('provision --step host -- --check --tags none');
  expect(await inGuest('ls')).not.toContain('refused');
});

test('steps keep their options and the variables of their node', async () => {
  const script = 'stat -c "%n %a %U" /etc/part/*; cat shell; test ! -e later';
  expect(await inGuest(script)).toBe('/etc/part/link 640 dba\na b primary 3\n');
  await check('provision --step later');
  expect(await inGuest('ls later')).toBe('later\n');
});

test('recreate rebuilds the lab from the template on the server', async () => {
  expect((await json('plan --cache')).rebuild).toMatchObject({
    result: 'hit',
    nodes: [{ name: 'meta', cached: true }],
  });
  expect((await json('recreate --delete-persistent --yes', { timeoutMs: 400_000 })).cache.result).toBe('hit');
  expect(await inGuest('test ! -e later; cat shell')).toBe('a b primary 3\n');
});

test('a project that is too large stops a recreate, and a chmod is an edit', async () => {
  await shell('truncate -s 300M large; chmod 600 conf/key');
  expect(await json('recreate --yes', { exit: 2 })).toMatchObject({ reason: 'step_file_unusable' });
  await check('up');
  expect(await inGuest('stat -c "%a %h" /etc/app/link')).toBe('600 2\n');
});

test('a rehearsal skips and reports local tasks, and installs only qualified names', async () => {
  hosts.write('paddock.yml', manifest.replace('vm_cache: true', 'vm_ansible: { local_tasks: false }'));
  const tasks = [{ name: 'Announce', command: 'touch announced', delegate_to: 'localhost' }];
  // Ansible keeps no positions for a file that is plain JSON.
  hosts.write('site.yml', `--- ${JSON.stringify([{ hosts: 'all', gather_facts: false, tasks }])}`);
  const report = { notRehearsed: [{ task: 'Announce', file: 'site.yml', reason: 'local' }] };
  const { steps } = (await json('provision --step host')).provisioning;
  expect(steps.find(({ name }) => name === 'host').playbook).toMatchObject(report);
  expect((await check('ansible-playbook site.yml')).stderr).toContain('site.yml:1: Announce');
  const { fragment } = await json('ssh-config --install --config ssh-config');
  await check('up');
  await shell(`test ! -e announced && grep -qx 'Host meta.my-project' '${fragment}'`);
});

test('export warns about the project', async () => {
  expect((await check('export lab.tar.gz')).stderr).toContain('~/paddock-project');
});
