import { spawnSync } from 'node:child_process';
import { mkdirSync, readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, it } from 'vitest';
import { connectionInventory, renderConnectionInventory } from '../../../src/core/ansible/connections.ts';
import { temporaryDirectory } from '../../fakes/temporary-directory.ts';

it('overrides production settings in Ansible and keeps the address of a named host', () => {
  const cwd = temporaryDirectory('paddock-ansible-');
  const keys = join(cwd, "it's {{ a }} lab");
  const host = { hostKey: 'web', address: '10.20.30.21', connection: { uuid: 'id', user: 'dba', port: 2222 } };
  const inventory = connectionInventory([host], { loginKey: `${keys}/key`, knownHosts: `${keys}/known` });
  writeFileSync(join(cwd, 'connection.yml'), renderConnectionInventory(inventory));
  writeFileSync(
    join(cwd, 'hosts.yml'),
    'all: { hosts: { web: { ansible_ssh_common_args: -J bastion, ansible_ssh_password: x } } }',
  );
  mkdirSync(join(cwd, 'host_vars'));
  writeFileSync(
    join(cwd, 'host_vars/web.yml'),
    '{ ansible_host: 10.20.30.21, ansible_user: ops, ansible_port: 22, ansible_password: secret }',
  );
  writeFileSync(join(cwd, 'ansible.cfg'), '[ssh_connection]\ncontrol_path = %(directory)s/%%h-%%r\n');
  // With -G, OpenSSH prints its effective configuration and does not connect.
  writeFileSync(join(cwd, 'ssh'), '#!/bin/sh\nssh -G "$@" >"$HOME/config"; echo "$@" >"$HOME/args"\n', { mode: 0o755 });

  const args = ['-i', 'hosts.yml', '-i', 'connection.yml', 'web', '-m', 'raw', '-a', 'peer {{ ansible_host }}'];
  const env = { PATH: process.env.PATH, HOME: cwd, LANG: 'C.UTF-8', ANSIBLE_SSH_EXECUTABLE: join(cwd, 'ssh') };
  const ansible = spawnSync('ansible', args, { cwd, env, encoding: 'utf8' });

  expect(ansible.status, ansible.stdout + ansible.stderr).toBe(0);
  const config = readFileSync(join(cwd, 'config'), 'utf8');
  expect(config.split('\n')).toEqual(
    expect.arrayContaining([
      'hostname 127.0.0.1',
      'port 2222',
      'user dba',
      `controlpath ${cwd}/.ansible/cp/id-dba`,
      `identityfile ${keys}/key`,
      `userknownhostsfile ${keys}/known`,
    ]),
  );
  expect(config).not.toContain('bastion');
  expect(readFileSync(join(cwd, 'args'), 'utf8')).toContain('peer 10.20.30.21');
});
