// The files and playbooks of steps, together with the cache, `export` and `recreate`.
import { execFileSync } from 'node:child_process';
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { afterAll, afterEach, beforeAll, expect, test } from 'vitest';
import { copyMiniImages, prepareMiniImage } from '../../../lab/images/mini-image.ts';
import { type Lab, openLab } from '../../../lab/open-lab.ts';

let lab: Lab;
let cwd = '';

const sh = (script) => execFileSync('sh', ['-ec', `umask 022; ${script}`], { cwd });
const write = (name, value) =>
  writeFileSync(join(cwd, name), typeof value === 'string' ? value : JSON.stringify(value));
const play = (options) => write('site.yml', [{ hosts: 'all', gather_facts: false, ...options }]);
const inGuest = async (script, node = 'a') => (await lab.runGuest(node, script, { cwd })).stdout;

function setSteps(steps, hosts = {}) {
  const vars = { vm_image: 'local-mini', vm_cpu: 1, vm_mem: 256, vm_disk: 1, vm_disks: [], vm_provision: steps };
  write('paddock.yml', { all: { vars, hosts: { a: { ansible_host: '10.10.10.10' }, ...hosts } } });
}

async function paddock(line, exit = 0) {
  const result = await lab.check(`${line} --json`, { cwd, timeoutMs: 400_000, exit });
  return { ...JSON.parse(result.stdout), stderr: result.stderr };
}

/** Returns the names of the steps that did not come from a template. */
async function rebuild() {
  await paddock('purge --yes');
  const { steps } = (await paddock('up --cache')).provisioning;
  return steps.filter(({ nodes }) => nodes[0].ran).map(({ name }) => name);
}

// The template of the booted node saves each test its boots.
beforeAll(async () => {
  const cache = mkdtempSync('/tmp/paddock-cache-');
  copyMiniImages(prepareMiniImage(), cache);
  lab = openLab({ manifest: '', cache, isolateNetwork: true });
  cwd = mkdtempSync(join(lab.folder, 'project-'));
  setSteps([]);
  await paddock('up --cache');
});
afterEach(() => sh('find . -mindepth 1 -delete'));
afterAll(() => lab.close(() => rmSync(lab.cache, { recursive: true })));

test('a tree with hard links is copied, also over an earlier copy', async () => {
  sh('for i in $(seq 20); do mkdir -p hl/d$i; echo $i >hl/d$i/f; done');
  sh('echo x >hl/d1/l; for i in $(seq 2 15); do ln hl/d1/l hl/d$i/l; done; echo long >hl/é$(seq -s - 50)');
  setSteps([
    { name: 'hl', copy: 'hl', to: '/opt/', rerun: 'changed' },
    { name: 'after', run: 'echo after >after' },
  ]);
  await paddock('up');
  expect(await inGuest('cat after; cd /opt/hl; cat d20/f d15/l é*-50')).toBe('after\n20\nx\nlong\n');
  sh('chmod 600 hl/d1/l');
  await paddock('up');
  expect(await inGuest('stat -c "%a %h" /opt/hl/d15/l')).toBe('600 15\n');
});

test('a template is not used after a chmod, or after a copied file has become a secret', async () => {
  sh('mkdir conf; echo k >conf/key; echo token-4711 >conf/token');
  const copy = { name: 'conf', copy: 'conf/', to: '/etc/app' };
  setSteps([copy]);
  await rebuild();
  sh('chmod 600 conf/key');
  await rebuild();
  expect(await inGuest('stat -c %a /etc/app/key /etc/app/token')).toBe('600\n644\n');
  setSteps([copy, { name: 'use', run: 'test -n "$T"', env: { T: { from_file: 'conf/token' } } }]);
  await rebuild();
  expect(await inGuest('ls /etc/app')).toBe('key\n');
  expect(await rebuild()).toEqual([]);
});

test('a template is not used after an edit of a linked role or variable file', async () => {
  sh('mkdir -p roles group_vars shared/r/tasks; ln -s ../shared/r roles/r; ln -s ../shared/all.yml group_vars/');
  write('shared/r/tasks/main.yml', [{ raw: 'echo role-1 {{ value }} >result' }]);
  write('shared/all.yml', { value: 'value-1' });
  play({ roles: ['r'] });
  setSteps([{ name: 'site', playbook: 'site.yml', inputs: ['roles'] }]);
  await rebuild();
  sh('sed -i s/-1/-2/ shared/r/tasks/main.yml');
  await rebuild();
  expect(await inGuest('cat result')).toBe('role-2 value-1\n');
  write('shared/all.yml', { value: 'value-2' });
  await rebuild();
  expect(await inGuest('cat result')).toBe('role-2 value-2\n');
});

// The mini guest has no Python, so a script stands in for Ansible.
test('the project on the control node counts for the cache, for recreate and for export', async () => {
  sh('echo "#!/bin/sh" >ansible-playbook; chmod +x ansible-playbook; echo A=1 >.env');
  play({});
  setSteps([
    { name: 'ansible', copy: 'ansible-playbook', to: '/usr/bin/' },
    { name: 'site', playbook: 'site.yml', run_on: 'control', inputs: [] },
  ]);
  await rebuild();
  expect(await inGuest('cat paddock-project/.env')).toBe('A=1\n');
  sh('rm .env');
  await rebuild();
  expect(await rebuild()).toEqual([]);
  expect(await inGuest('cd paddock-project; ls .env site.yml; echo kept >~/mark')).toBe('site.yml\n');

  sh('truncate -s 300M large');
  expect(await paddock('recreate --yes', 2)).toMatchObject({ reason: 'step_file_unusable' });
  await paddock('up');
  expect(await inGuest('cat mark')).toBe('kept\n');

  sh('cp paddock.yml with-steps.yml');
  setSteps([]);
  expect((await paddock('export lab.tar.gz')).stderr).toContain('~/paddock-project');
  sh('cp with-steps.yml paddock.yml');
  await paddock(`import lab.tar.gz --no-start --home ${lab.folder}/imported`);
  expect((await paddock(`export again.tar.gz --home ${lab.folder}/imported`)).stderr).toContain('~/paddock-project');
});

test('a playbook reaches each node separately, knows the peers of a new node, and reaches no skipped host', async () => {
  sh('mkdir modules');
  write('modules/setup', `#!/bin/sh\nprintf '{"ansible_facts": {"self": "%s"}}' "$(hostname)"\n`);
  write('ansible.cfg', '[defaults]\nlibrary = modules\n[ssh_connection]\ncontrol_path = %(directory)s/%%h-%%r\n');
  // The skipped host is a working login to node a.
  const balancer = {
    ...{ vm_skip: true, ansible_host: '127.0.0.1', ansible_port: lab.state().nodes.a.sshPort, ansible_user: 'dba' },
    ansible_ssh_args: `-F none -i ${lab.home}/keys/login -o UserKnownHostsFile=${lab.home}/keys/known_hosts -o HostKeyAlias=${lab.state().nodes.a.uuid}`,
  };
  const tasks = [
    { setup: {} },
    { raw: 'echo {{ inventory_hostname }} knows {{ hostvars.a.ansible_facts.self }} >>played' },
    { raw: 'echo balancer >>played', delegate_to: 'balancer', ignore_unreachable: true },
  ];
  const steps = [{ name: 'cluster', playbook: 'site.yml' }];
  play({ tasks });
  setSteps(steps, { balancer });
  await paddock('up');
  setSteps(steps, { balancer, b: { ansible_host: '10.10.10.11' } });
  await paddock('up');
  expect([await inGuest('cat played'), await inGuest('cat played', 'b')]).toEqual(['a knows a\n', 'b knows a\n']);

  play({ hosts: 'typo', tasks });
  expect(await paddock('provision --step cluster b', 1)).toMatchObject({
    reason: 'step_failed',
    command: { exitStatus: 0 },
  });
});
