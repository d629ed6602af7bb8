/** @module-tag network-namespace */
import { execFileSync } from 'node:child_process';
import { rmSync } from 'node:fs';
import { expect, onTestFinished, test } from 'vitest';
import { writeProject } from '../../../lab/provision/ansible-project.ts';
import { openLab } from '../../../lab/open-lab.ts';

test('three commands run the playbook of a project for real servers', async () => {
  const lab = openLab({ manifest: '', isolateNetwork: true });
  onTestFinished(() => lab.close());
  rmSync(lab.manifest, { force: true });
  const values = '{{ inventory_dir | basename }} {{ color }} {{ ansible_host }} {{ ansible_port | default(22) }}';
  const raw = `ping -c 1 {{ groups.db[0] }} && echo ${values} $(id -un) >/tmp/seen`;
  writeProject(lab.folder, {
    'production/hosts': 'web.example.com ansible_user=deploy\n[db]\ndb.example.com:2222 ansible_user=root',
    'production/group_vars/all.yml': { color: 'red' },
    'host_vars/db.example.com.yml': { ansible_host: '203.0.113.5' },
    'site.yml': [{ hosts: 'all', gather_facts: false, tasks: [{ raw }] }],
  });
  await lab.check('init --from production --image local-mini --no-rehearsal');
  expect(await lab.output('up')).toContain('ansible-playbook PLAYBOOK');
  await lab.check('provision --step site');
  expect(await lab.guest('web', 'cat /tmp/seen')).toBe('production red 10.10.10.10 22 deploy\n');
  expect(await lab.guest('db', 'cat /tmp/seen')).toBe('production red 10.10.10.11 2222 root\n');
});

test('a lab from the listing of a dynamic inventory runs plays with that inventory', async () => {
  const lab = openLab({ manifest: '', isolateNetwork: true });
  onTestFinished(() => lab.close());
  rmSync(lab.manifest, { force: true });
  const hostvars = { 'i-0a1': { ansible_host: '203.0.113.5', ansible_user: 'deploy', token: 'secret' } };
  const raw = 'echo {{ token }} {{ ansible_host }} $(id -un) >/tmp/seen';
  writeProject(lab.folder, {
    'cloud.sh': `#!/bin/sh\necho '${JSON.stringify({ web: ['i-0a1'], db: ['i-0b2'], _meta: { hostvars } })}'`,
    'site.yml': [{ hosts: 'all', gather_facts: false, tasks: [{ raw }] }],
  });
  const options = { cwd: lab.folder, env: { ...process.env, LC_ALL: 'C.UTF-8' }, encoding: 'utf8', stdio: 'pipe' };
  writeProject(lab.folder, { 'list.json': execFileSync('ansible-inventory', ['-i', 'cloud.sh', '--list'], options) });
  await lab.check('init --from list.json --limit web --rehearsal --image local-mini');
  await lab.check('up');
  await lab.check('ansible-playbook -i cloud.sh site.yml');
  expect(await lab.guest('i-0a1', 'cat /tmp/seen')).toBe('secret 203.0.113.5 deploy\n');
});
