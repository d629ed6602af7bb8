// A node whose SSH server moves to another port. The tests share one lab, and run in order.
import { execFileSync } from 'node:child_process';
import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { afterAll, beforeAll, describe, expect, test } from 'vitest';
import { moveSshServer } from '../../lab/ssh/move-ssh-server.ts';
import { openLab } from '../../lab/open-lab.ts';

let lab;

function manifest(web = {}) {
  const vars = { vm_image: 'local-mini', vm_cpu: 1, vm_mem: 128, vm_disk: 1, vm_disks: [] };
  const hosts = { '10.10.10.10': { nodename: 'meta' }, '10.10.10.11': { nodename: 'web', vm_internet: false, ...web } };
  return JSON.stringify({ all: { vars, hosts } });
}

/** Logs in anew from the host and from the control node. */
async function expectPort(port) {
  const config = join(lab.folder, 'ssh-config');
  const command = 'echo ${SSH_CONNECTION##* }';
  writeFileSync(config, await lab.output('ssh-config'));
  expect(execFileSync('ssh', ['-F', config, 'web', command], { encoding: 'utf8' })).toBe(`${port}\n`);
  expect(await lab.guest('meta', `ssh web '${command}'`)).toBe(`${port}\n`);
}

describe('vm_ssh_port', { timeout: 600_000 }, () => {
  beforeAll(async () => {
    lab = openLab({ manifest: manifest() });
    await lab.check('up');
    await lab.guest('web', 'echo kept >data');
  }, 600_000);
  afterAll(() => lab.close());

  test('reaches a server that has already moved, without a restart', async () => {
    const state = 'cat data /proc/sys/kernel/random/boot_id';
    const before = await lab.guest('web', state);
    await lab.guest('web', moveSshServer(2222));
    // A snapshot ends the open connection.
    await lab.check('snapshot save after');
    writeFileSync(lab.manifest, manifest({ vm_ssh_port: 2222 }));
    await lab.check('up web');
    await expectPort(2222);
    expect(await lab.guest('web', state)).toBe(before);
    expect((await lab.json('plan')).nodes.map(({ action }) => action)).toEqual(['none', 'none']);
  });

  test('root accepts only the keys of its own lab, and only with vm_root_login', async () => {
    const keys = (target) => target.guest('web', 'sudo cat /root/.ssh/authorized_keys', { trim: true });
    const copy = lab.named('copy');
    writeFileSync(lab.manifest, manifest({ vm_ssh_port: 2222, vm_root_login: true }));
    await lab.check('up');
    await lab.check('snapshot save open');
    await lab.check('clone copy');
    for (const each of [lab, copy]) expect(await each.guest('meta', 'ssh root@web id -un')).toBe('root\n');
    expect(new Set(`${await keys(lab)}\n${await keys(copy)}`.split('\n')).size).toBe(4);
    await copy.check('purge --yes');
    writeFileSync(lab.manifest, manifest({ vm_ssh_port: 2222 }));
    for (const command of ['up', 'snapshot restore open --yes']) {
      await lab.check(command);
      expect(await keys(lab), command).toBe('');
    }
  });

  test("up puts back root's keys", async () => {
    writeFileSync(lab.manifest, manifest({ vm_ssh_port: 2222, vm_root_login: true }));
    await lab.check('up');
    await lab.guest('web', 'sudo rm /root/.ssh/authorized_keys');
    await lab.check('up');
    expect(await lab.guest('meta', 'ssh root@web id -un')).toBe('root\n');
  });
});
