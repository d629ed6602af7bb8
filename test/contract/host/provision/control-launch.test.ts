// What reaches the control node. A script stands in for Ansible.
import { execFileSync } from 'node:child_process';
import { rmSync } from 'node:fs';
import { join } from 'node:path';
import { expect, test } from 'vitest';
import { renderControlRoutes } from '../../../../src/core/ansible/playbook-routes.ts';
import { temporaryDirectory } from '../../../fakes/temporary-directory.ts';
import { writeProject } from '../../../lab/provision/ansible-project.ts';
import { runPlaybookStep } from './playbook-step.ts';

test('generated files can exceed the limit of an argument, and a deleted override disappears', async () => {
  const root = temporaryDirectory('paddock-control-');
  const vars = {
    vm_ansible: { overrides: 'my lab', skip: ['x'.repeat(200_000)] },
    vm_provision: [{ name: 'site', playbook: 'site.yml', run_on: 'control' }],
  };
  writeProject(root, {
    'ansible-playbook':
      '#!/bin/sh\nls "my lab"; cd "$ANSIBLE_INVENTORY_PLUGINS/.."; ls vault-*; grep ^overrides lab.yml >report; exit 3',
    'project/paddock.yml': { all: { vars, hosts: { a: { ansible_host: '10.10.10.10' } } } },
    'project/site.yml': '[]',
    'project/my lab/vault.yml': '',
  });
  const output = 'vault-password\n\noverrides: ./my lab\n';
  expect(await runPlaybookStep(root, {})).toEqual({ status: 3, output: `vault.yml\n${output}` });
  rmSync(join(root, 'project/my lab/vault.yml'));
  expect(await runPlaybookStep(root, {})).toEqual({ status: 3, output });
});

test.each(['203.0.113.11', '2001:db8::11'])('the control node reaches the server address %s in the lab', (server) => {
  const connection = { user: 'dba' };
  const host = { hostKey: 'web', address: '10.10.10.11', serverAddresses: [server], connection, isSilent: true };
  const script = `${renderControlRoutes([host], '10.10.10.10', new Map())}find_route ${server}; echo $paddock_options`;
  expect(execFileSync('sh', ['-c', script], { encoding: 'utf8' })).toContain('HostName=10.10.10.11');
});
