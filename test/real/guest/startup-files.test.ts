// A guest whose ~/.bashrc changes directory and prints text.
import { mkdirSync, readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { afterAll, beforeAll, expect, test } from 'vitest';
import { type Lab, openLab } from '../../lab/open-lab.ts';

const manifest = `
all:
  hosts: { a: { ansible_host: 10.10.10.10 } }
  vars:
    vm_image: local-mini
    vm_cpu: 1
    vm_mem: 256
    vm_disk: 1
    vm_disks: []
    vm_provision:
      - { name: rc, run: 'echo "cd /tmp; echo hello; printf a; printf b >&2" >>~/.bashrc' }
      - { name: copy, copy: tree/f, to: ~/.gitconfig }
      - { name: user, run: echo user >>ran }
      - { name: root, run: echo root >>ran, sudo: true }
`;

let lab: Lab;
const inGuest = async (script) => (await lab.runGuest('a', script)).stdout;

beforeAll(async () => {
  lab = openLab({ manifest, isolateNetwork: true });
  mkdirSync(join(lab.folder, 'tree'));
  writeFileSync(join(lab.folder, 'tree/f'), 'data\n');
  await lab.check('up');
});
afterAll(() => lab.close());

test('steps use the home directory, and later commands recognize the guest', async () => {
  for (const line of ['up', 'provision', 'suspend', 'resume', 'restart']) await lab.check(line);
  expect(await inGuest('pwd; cat ~/.gitconfig ~/ran')).toBe('hello\na/tmp\ndata\nuser\nroot\n');
});

test('cp names the cause if output breaks SFTP, and otherwise uses the home directory', async () => {
  await lab.check('cp -r tree a:~/');
  expect((await lab.check('cp tree/f a:~/x', { exit: 1 })).stderr).toContain('~/.bashrc');
  await inGuest('echo "cd /tmp" >~/.bashrc; echo old >~/locked; chmod 444 ~/locked');
  for (const line of ['tree/f a:~/x', 'tree/f a:', 'tree/f a:locked', '-r a:~/tree back'])
    await lab.check(`cp ${line}`);
  expect(await inGuest('cd; cat tree/f x f locked')).toBe('data\n'.repeat(4));
  expect(readFileSync(join(lab.folder, 'back/f'), 'utf8')).toBe('data\n');
});
