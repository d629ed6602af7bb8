import { execFileSync } from 'node:child_process';
import { cpSync, existsSync, readdirSync, readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, onTestFinished, test } from 'vitest';
import { cachePaths } from '../../../../src/core/image/records.ts';
import { withRealQemu } from '../../../lab/with-real-qemu.ts';
import { temporaryDirectory } from '../../../fakes/temporary-directory.ts';
import { buildCommand } from '../../../lab/build-command.ts';
import { buildRelease } from '../../../lab/releases/build-release.ts';
import { mountSmallDisk } from '../../../lab/disks/small-disk.ts';
import { lacksRoot } from '../../../lab/lacks-root.ts';
import { type Lab, openLab } from '../../../lab/open-lab.ts';
import { spawnCommand } from '../../../lab/run-command.ts';

const timeout = 600_000;
const manifest = `all:
  vars: { vm_image: local-mini }
  hosts:
    10.10.10.10: { nodename: meta, vm_cpu: 1, vm_mem: 512MiB, vm_disk: 1GiB, vm_disks: [{ path: /data, size: 64MiB }] }
`;
const peer = '    10.10.10.11: { nodename: peer, vm_cpu: 1, vm_mem: 256MiB, vm_disk: 1GiB, vm_disks: [] }\n';

function helpers(lab: Lab) {
  const guest = (script: string) => lab.guest('meta', script, { sudo: true });
  const nodeFile = (name: string) => join(lab.home, lab.state().nodes['meta'].folder, name);
  return {
    guest,
    nodeFile,
    fingerprint: () => guest('cat /proc/sys/kernel/random/boot_id /proc/partitions; nproc; head -1 /proc/meminfo'),
    expectNoSavedData: () => {
      expect(readdirSync(nodeFile('')).filter((name) => name.startsWith('paddock-'))).toEqual([]);
      expect(execFileSync('qemu-img', ['snapshot', '-U', '-l', nodeFile('root.qcow2')], { encoding: 'utf8' })).toBe('');
    },
  };
}

withRealQemu(() => {
  if (lacksRoot('mount file systems')) return;

  test('a resized lab is suspended and resumed', { timeout }, async () => {
    const lab = openLab({ manifest: manifest + peer }).with({ timeoutMs: timeout });
    const disk = mountSmallDisk(lab.home, '3G');
    onTestFinished(() => lab.close(disk.unmount));
    const { guest, nodeFile, fingerprint, expectNoSavedData } = helpers(lab);
    await lab.check('up');
    const resized = manifest.replace('vm_cpu: 1', 'vm_cpu: 2').replace('512MiB', '768MiB').replace('64MiB', '128MiB');
    writeFileSync(lab.manifest, resized + peer);
    await lab.check('resize meta');
    const before = await fingerprint();
    const memoryFile = nodeFile('paddock-suspend.memory');
    const suspendUntilWriting = async () => {
      const command = lab.start(['suspend', 'meta', '--json']);
      await expect.poll(() => existsSync(memoryFile), { interval: 1, timeout: 60_000 }).toBe(true);
      command.child.kill('SIGSTOP');
      return command;
    };

    const starved = await suspendUntilWriting();
    disk.leave(8 * 2 ** 20);
    starved.child.kill('SIGCONT');
    expect(JSON.parse((await starved.finished).stdout)).toMatchObject({ reason: 'disk_full' });
    expect(await fingerprint()).toBe(before);
    expectNoSavedData();
    expect(JSON.parse((await lab.run(['suspend', '--json'])).stdout)).toMatchObject({ reason: 'disk_space_short' });
    disk.remount('size=3G');

    const killed = await suspendUntilWriting();
    killed.child.kill('SIGKILL');
    await killed.finished;
    for (const command of ['resume', 'up']) {
      await lab.check('suspend');
      expect(lab.vms()).toEqual([]);
      await lab.check([command]);
      expect(await fingerprint()).toBe(before);
      await guest('ping -c 1 -W 20 10.10.10.11');
      expectNoSavedData();
    }
    const resumedAtSeconds = Date.now() / 1000;
    expect(Number(await guest('date +%s'))).toBeGreaterThan(resumedAtSeconds - 6);

    await guest('echo kept > /data/file');
    await lab.check('suspend');
    // Claim a stream version that no QEMU supports.
    writeFileSync(memoryFile, 'QEVM\0\0\0\x7f', { flag: 'r+' });
    expect(JSON.parse((await lab.run(['resume', 'meta', '--json'])).stdout)).toMatchObject({
      reason: 'saved_memory_unusable',
      message: expect.stringContaining('stream version'),
    });
    await lab.check('stop --force meta');
    await lab.check('start meta');
    expect(await guest('cat /data/file')).toBe('kept\n');
    await lab.check('purge --yes');
  });

  test('a UEFI node with the raw variable store of 0.1 is suspended and resumed', { timeout }, async () => {
    const release = buildRelease();
    buildCommand();
    const cache = temporaryDirectory('paddock-suspend-');
    cpSync(release.images, join(cache, 'images'), { recursive: true });
    const lab = openLab({ manifest: manifest.replace('local-mini', 'local-efi'), cache }).with({ timeoutMs: timeout });
    onTestFinished(() => lab.close());
    const { nodeFile, fingerprint, expectNoSavedData } = helpers(lab);
    const { digest } = JSON.parse(readFileSync(join(cache, cachePaths.record('local-mini', 'amd64')), 'utf8'));
    const image = join(cache, cachePaths.image(digest));
    for (const args of [['image', 'import', image, '--name', 'efi', '--boot', 'uefi'], ['up']]) {
      const options = { cwd: lab.folder, env: lab.env, timeoutMs: timeout };
      const { exit, stderr } = await spawnCommand([process.execPath, release.program, ...args], options).finished;
      expect(exit, stderr).toBe(0);
    }
    const before = await fingerprint();
    await lab.check('suspend');
    expect(existsSync(nodeFile('paddock-suspend.vars'))).toBe(true);
    await lab.check('resume');
    expect(await fingerprint()).toBe(before);
    expectNoSavedData();
  });
});
