/** @module-tag network-namespace */
import { rmSync } from 'node:fs';
import { expect, onTestFinished, test } from 'vitest';
import { writeProject } from '../../lab/ansible-project.ts';
import { openLab } from '../../lab/open-lab.ts';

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
  await lab.check('init --from production --image local-mini');
  expect(await lab.output('up')).toContain('ansible-playbook PLAYBOOK');
  await lab.check('provision --step site');
  expect(await lab.guest('web', 'cat /tmp/seen')).toBe('production red 10.10.10.10 22 deploy\n');
  expect(await lab.guest('db', 'cat /tmp/seen')).toBe('production red 10.10.10.11 2222 root\n');
});
