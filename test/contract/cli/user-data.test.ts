import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, test } from 'vitest';
import { temporaryDirectory } from '../../fakes/temporary-directory.ts';
import { runInProcess } from '../../unit/cli/run-in-process.ts';

async function run(command, userData) {
  const home = temporaryDirectory('paddock-user-data-');
  const hosts = { '10.10.10.10': { nodename: 'one' }, '10.10.10.11': { nodename: 'two' } };
  writeFileSync(join(home, 'paddock.yml'), JSON.stringify({ all: { vars: { vm_user_data: 'user.yml' }, hosts } }));
  writeFileSync(join(home, 'user.yml'), userData);
  return JSON.parse((await runInProcess([command, '--json'], home)).stdout);
}

const hashes = (answer) => JSON.stringify(answer).match(/"specHash":"\w+"/gu);

test.each(['packages: [htop]\n', '# cloud-config\n---\npackage_update: true\nruncmd: [ls]\nown: 1\n'])(
  '%j has the hash of the file with its header',
  async (text) => {
    const [bare, complete] = [await run('plan', text), await run('plan', `#cloud-config\n${text}`)];
    expect(hashes(bare)).toHaveLength(2);
    expect(hashes(bare)).toEqual(hashes(complete));
  },
);

test.each([
  'echo hello\n',
  'services: { web: { image: nginx } }\n',
  'images: []\ncpus: 2\nmounts: []\n',
  '- hosts: all\n',
  'packages: [\n',
  'packages: *missing\n',
  'users: ann\n',
  '\ufeffpackages: []\nruncmd: []\nbootcmd: []\n',
])('%j is refused', async (text) => {
  expect(await run('validate', text)).toMatchObject({ reason: 'user_data_refused' });
});

test.each([
  ['system_info: { default_user: { groups: [docker] } }', 1],
  ['#cloud-config\npassword: hunter2', 1],
  ['ssh_authorized_keys: [key]\nusers: [ann]', 1],
  ['password: hunter2\nusers: [default]', 0],
  ['password: hunter2\nuser: ann', 0],
  ['users: [{ name: dba, groups: [docker] }]', 0],
  ['users: [{ name: ops }]\nruncmd: ["echo x >>/home/debian/.bashrc"]', 1],
  ['runcmd: [[usermod, -aG, docker, ubuntu]]', 1],
  ['runcmd: ["sudo -iu ubuntu make"]', 1],
  ['runcmd: ["su - rocky -c make"]', 1],
  ['runcmd: ["adduser ubuntu docker"]', 1],
  ['bootcmd: ["chown -R ubuntu:ubuntu /srv"]', 1],
  ['write_files: [{ path: /srv/a, owner: "ubuntu:ubuntu" }]', 1],
  ['write_files: [{ path: /etc/a.service, content: "User=ubuntu" }]', 1],
  ['users: [default]\nruncmd: ["ls /home/ubuntu"]', 0],
  ['users: [{ name: ubuntu }]\nruncmd: ["ls /home/ubuntu"]', 0],
  ['runcmd: ["useradd -m ubuntu", "ls /home/ubuntu"]', 0],
  ['runcmd: ["adduser --disabled-password ubuntu", "ls ~ubuntu"]', 0],
  ['runcmd: ["docker run ubuntu:24.04 ls /home/ubuntu-dev", "sudo docker pull debian"] # /home/ubuntu', 0],
  ['#!/bin/sh\npassword: hunter2', 0],
])('%j has %d warnings about the default user', async (text, count) => {
  const answer = await run('validate', `${text}\n`);
  expect(answer).not.toHaveProperty('reason');
  expect(JSON.stringify(answer).split('"default_user_absent"').length - 1).toBe(count);
  expect(JSON.stringify(answer)).not.toContain('hunter2');
});
