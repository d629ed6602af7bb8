import { expect, test } from 'vitest';
import { loadManifest } from '../../../src/lab/manifest.ts';
import { createManifestFiles } from '../../../src/host/project/manifest-files.ts';
import { temporaryDirectory } from '../../fakes/temporary-directory.ts';
import { writeProject } from '../../lab/provision/ansible-project.ts';
import { valueOf } from '../../unit/engine/lab.ts';

test.each([
  [1, { localhost: { ansible_connection: 'local' } }, {}],
  [1, { '127.0.0.1': { vm_skip: true } }, {}],
  [1, {}, { args: '-i hosts' }],
  [1, {}, { args: '--inventory=production' }],
  [1, {}, { args: '-i web,localhost' }],
  [0, {}, { args: '-i staging -i missing' }],
  [0, { builder: { ansible_connection: 'local' } }, {}],
  [0, { localhost: null }, { localhost: false }],
  [0, { localhost: null }, { run_on: 'control' }],
])('%i warnings about hosts: all with the hosts %j and the options %j', async (count, hosts, options) => {
  const cwd = temporaryDirectory('paddock-local-plays-');
  const vars = { vm_provision: [{ name: 'site', playbook: 'site.yml', ...options }] };
  writeProject(cwd, {
    'paddock.yml': { all: { vars, hosts: { '10.10.10.10': null, ...hosts } } },
    hosts: '[tools]\nlocalhost ansible_connection=local\n',
    'production/static/hosts.yml': { all: { hosts: { localhost: null } } },
    'staging/hosts': 'web database=localhost\n# localhost\n',
    'staging/group_vars/all.yml': { cache: { hosts: { localhost: 1 } } },
  });
  const manifests = createManifestFiles(process.stdin);
  const { notices } = valueOf(await loadManifest({ manifests }, { file: null, cwd })).desired;
  expect(notices.filter(({ reason }) => reason === 'all_includes_localhost')).toHaveLength(count);
});
