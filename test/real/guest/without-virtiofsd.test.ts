/** @module-tag root */
import { execFileSync } from 'node:child_process';
import { statSync, mkdirSync, readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, onTestFinished, test } from 'vitest';
import { withRealQemu } from '../../lab/with-real-qemu.ts';
import { buildChangedMini, fullKernel } from '../../lab/images/build-changed-mini.ts';
import { openLab } from '../../lab/open-lab.ts';
import { oneNode } from '../../lab/two-nodes.ts';

const minute = 60_000;

/** A command prefix that hides virtiofsd in a mount namespace. */
const hiding = [
  ...['unshare', '--mount', '--propagation', 'private', 'sh', '-c'],
  'for each in /usr/lib/qemu/virtiofsd /usr/libexec/virtiofsd "$(command -v virtiofsd)"; do [ ! -x "$each" ] || mount --bind /dev/null "$each" || exit; done; exec "$@"',
  'sh',
];

withRealQemu(() => {
  test('starting or resizing a node fails while an imported image without 9p cannot mount its work directory', async () => {
    const sharing = oneNode
      .replace('local-mini', 'local-own')
      .replace(
        'nodename: meta',
        'nodename: meta, vm_shares: [{ host: src, guest: /src, workdir: true, readonly: false, guest_dirs: [deps] }]',
      );
    const opened = openLab({ manifest: sharing });
    onTestFinished(() => opened.close());
    const cwd = join(opened.folder, 'src');
    mkdirSync(cwd);
    const own = opened.with({ env: { PADDOCK_CACHE: join(opened.folder, 'cache') } });
    const images = join(opened.cache, 'images');
    const { digest } = JSON.parse(readFileSync(join(images, 'local-mini.amd64.json'), 'utf8'));
    await own.check(['image', 'import', join(images, `${digest.replace(':', '-')}.qcow2`), '--name', 'own']);
    const failed = { exit: 4, json: { reason: 'share_not_mounted', next: ['paddock doctor'] } };
    const expectFailure = async (command) => {
      const result = await own.runJson(command, { under: hiding });
      expect(result, command).toMatchObject(failed);
      expect(JSON.stringify(result), command).not.toMatch(/share_unprotected|could not be set up/u);
    };
    for (const command of ['up', 'up', 'restart meta', 'reload --shares', 'recreate meta --yes'])
      await expectFailure(command);
    await own.check('snapshot save disks --disk-only');
    await expectFailure('snapshot restore disks --yes');
    await own.check('suspend');
    await expectFailure('resume');
    await own.check('stop');
    await expectFailure('start');
    writeFileSync(opened.manifest, sharing.replace('vm_disk: 1GiB', 'vm_disk: 2GiB'));
    await expectFailure('resize meta');
    await own.check('restart meta');
    await own.check('up');
    expect(await own.output('exec -- pwd', { cwd })).toBe('/src\n');
  });

  test(
    'an ordinary user writes through 9p with the uid of the host, and root cannot write a read-only share',
    async () => {
      const sharing = oneNode
        .replace('local-mini', 'local-whole')
        .replace(
          'nodename: meta',
          'nodename: meta, vm_shares: [{ host: src, guest: /src, readonly: false }, { host: read, guest: /read }]',
        );
      const user = openLab({ manifest: sharing, ordinaryUser: true });
      onTestFinished(() => user.close());
      const env = await buildChangedMini(user, { name: 'whole', changes: fullKernel });
      for (const name of ['src', 'read']) mkdirSync(join(user.folder, name), { mode: 0o755 });
      execFileSync('chown', ['-R', String(user.uid), 'src', 'read'], { cwd: user.folder });
      writeFileSync(join(user.folder, 'unshare'), '#!/bin/sh\nexit 1\n', { mode: 0o755 });
      const restricted = { under: ['env', `PATH=${user.folder}:/usr/bin:/bin`], timeoutMs: 5 * minute, env };
      expect((await user.json('plan', restricted)).notices).toContainEqual(
        expect.objectContaining({ reason: 'share_takes_host_uid' }),
      );
      const up = await user.run(['up'], restricted);
      expect(up.exit, up.stderr).toBe(0);
      const script = 'cd /src; echo "id -u" >a; mv a b; chmod +x b; ./b; grep -c " 9p " /proc/mounts';
      expect((await user.run(['exec', 'meta', '--', 'sh', '-ec', script])).stdout).toBe(`${user.uid}\n2\n`);
      const forced = await user.runGuest('meta', 'sudo mount -o remount,rw /read; sudo touch /read/x');
      expect(forced.stderr).toContain('Read-only');
      expect(statSync(join(user.folder, 'src', 'b')).uid).toBe(user.uid);
    },
    10 * minute,
  );
});
