// A node whose SSH server moves to another port. The tests share one lab, and run in order.
import { execFileSync } from 'node:child_process';
import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { afterAll, beforeAll, describe, expect, test } from 'vitest';
import { createProcesses } from '../../../src/host/system/linux.ts';
import { moveSshServer } from '../../lab/ssh/move-ssh-server.ts';
import { openLab } from '../../lab/open-lab.ts';

let lab;

function manifest(web = {}, steps = []) {
  const vars = { vm_image: 'local-mini', vm_cpu: 1, vm_mem: 128, vm_disk: 1, vm_disks: [], vm_provision: steps };
  const hosts = { '10.10.10.10': { nodename: 'meta' }, '10.10.10.11': { nodename: 'web', vm_internet: false, ...web } };
  return JSON.stringify({ all: { vars, hosts } });
}

/** Logs in anew from the host and from the control node. */
async function expectPort(port, target = lab) {
  const config = join(lab.folder, 'ssh-config');
  const command = 'echo ${SSH_CONNECTION##* }';
  writeFileSync(config, await target.output('ssh-config'));
  expect(execFileSync('ssh', ['-F', config, 'web', command], { encoding: 'utf8' })).toBe(`${port}\n`);
  expect(await target.guest('meta', `ssh web '${command}'`)).toBe(`${port}\n`);
}

describe('vm_ssh_port', { timeout: 600_000 }, () => {
  beforeAll(async () => {
    lab = openLab({ manifest: manifest() });
    await lab.check('up');
    await lab.guest('web', 'echo kept >data');
    await lab.check('snapshot save before');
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

  test('follows a restore to either side of the move', async () => {
    await lab.check('snapshot restore after --yes');
    await expectPort(2222);
    await lab.check('snapshot restore before --yes');
    await expectPort(22);
  });

  test('ignores another server that takes over port 22, also during a boot', async () => {
    await lab.guest('web', moveSshServer(2222, { otherServerOn: 22 }));
    await expectPort(2222);
    await lab.check('restart web');
    await expectPort(2222);
  });

  test.each(['up', 'start'])('status reports a dead relay, and %s replaces it', async (command) => {
    const relays = createProcesses().findByArguments(['--paddock-relay']);
    const own = relays.filter(({ argv }) => argv.some((word) => word.startsWith(`${lab.folder}/`)));
    expect(own).toHaveLength(2);
    for (const { identity } of own) process.kill(identity.pid, 'SIGKILL');
    expect(JSON.stringify(await lab.json('status'))).toContain('forwards_closed');
    await lab.check(command);
    await expectPort(2222);
  });

  test('keeps the earlier port after a change, also in a clone and in an archive', async () => {
    writeFileSync(lab.manifest, manifest({ vm_ssh_port: 2200 }));
    await lab.check('up');
    await expectPort(2222);
    const copy = lab.named('copy');
    await lab.check('clone copy');
    await expectPort(2222, copy);
    await copy.check('purge --yes');
    await lab.check('export lab.tar');
    await copy.check('import lab.tar');
    await copy.check('start');
    await expectPort(2222, copy);
    await copy.check('purge --yes');
  });

  test('root accepts only the keys of its own lab, and only with vm_root_login', async () => {
    const keys = (target) => target.guest('web', 'sudo cat /root/.ssh/authorized_keys', { trim: true });
    const copy = lab.named('copy');
    writeFileSync(lab.manifest, manifest({ vm_root_login: true }));
    await lab.check('up');
    await lab.check('snapshot save open');
    await lab.check('clone copy');
    for (const each of [lab, copy]) expect(await each.guest('meta', 'ssh root@web id -un')).toBe('root\n');
    expect(new Set(`${await keys(lab)}\n${await keys(copy)}`.split('\n')).size).toBe(4);
    await copy.check('purge --yes');
    writeFileSync(lab.manifest, manifest());
    for (const command of ['up', 'snapshot restore open --yes']) {
      await lab.check(command);
      expect(await keys(lab), command).toBe('');
    }
  });

  test("up puts back root's keys", async () => {
    writeFileSync(lab.manifest, manifest({ vm_root_login: true }));
    await lab.check('up');
    await lab.guest('web', 'sudo rm /root/.ssh/authorized_keys');
    await lab.check('up');
    expect(await lab.guest('meta', 'ssh root@web id -un')).toBe('root\n');
  });

  test('a step moves the server back after the variable is removed', async () => {
    writeFileSync(lab.manifest, manifest({}, [{ name: 'back', hosts: 'web', run: moveSshServer(22) }]));
    await lab.check('up');
    await expectPort(22);
  });

  test('a new lab moves its server in a step, and comes from the cache', async () => {
    const steps = [
      { name: 'move', hosts: 'web', run: `${moveSshServer(2222)}; cat /proc/sys/kernel/random/uuid >~/run` },
    ];
    writeFileSync(lab.manifest, manifest({ vm_ssh_port: 2222 }, steps));
    const runs = new Set();
    for (let round = 0; round < 2; round += 1) {
      await lab.check('purge --yes');
      await lab.check('up --cache', { timeoutMs: 400_000 });
      await expectPort(2222);
      runs.add(await lab.guest('web', 'cat run'));
    }
    expect(runs.size).toBe(1);
  });
});
