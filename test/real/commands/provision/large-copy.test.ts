import { execFileSync } from 'node:child_process';
import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { afterAll, beforeAll, describe, expect, test } from 'vitest';
import {
  checksumOf,
  copyManifest,
  expectNoSecondRead,
  expectStreamed,
  watchUsage,
  writeRandomFile,
} from '../../../lab/provision/large-copy.ts';
import { openLab } from '../../../lab/open-lab.ts';
import { until } from '../../../lab/until.ts';
import { withRealQemu } from '../../../lab/with-real-qemu.ts';

const timeoutMs = 60 * 60_000;
let lab;
let checksum;

const sh = (script) => execFileSync('sh', ['-ec', script], { cwd: lab.folder });
const useStep = (step) => writeFileSync(lab.manifest, copyManifest(step));
const leftovers = () => lab.guest('box', 'find /var/lib/paddock /data -type f -size +1000k');

async function startTransfer() {
  const command = lab.start('up');
  await until('the transfer to show progress', () => /\d% of /u.test(command.stderr()));
  return command;
}

withRealQemu(() => {
  describe('large copies', { timeout: timeoutMs }, () => {
    beforeAll(async () => {
      lab = openLab({ manifest: copyManifest('name: tree, copy: files, to: /srv, mode: 0640') }).with({
        timeoutMs,
        sudo: true,
      });
      checksum = writeRandomFile(join(lab.folder, 'files/large'), '400M');
    });
    afterAll(() => lab.close());

    test('a directory of 400 MiB arrives, and is not read again', async () => {
      expectStreamed('400 MiB', await watchUsage(lab.start('up')));
      expect(await lab.guest('box', 'md5sum </srv/files/large; rm -r /srv/files')).toBe(checksum);
      await expectNoSecondRead(lab);
    });

    test('a copy that was interrupted, cut short and killed finishes at the next up', async () => {
      useStep('name: file, copy: files/large, to: /srv/large');
      const interrupted = await startTransfer();
      interrupted.child.kill('SIGINT');
      expect
        .soft(await interrupted.finished)
        .toMatchObject({ exit: 130, stderr: expect.not.stringContaining('free space') });

      const shortened = await startTransfer();
      sh('truncate -s 1M files/large');
      expect
        .soft(await shortened.finished)
        .toMatchObject({ exit: 2, stderr: expect.stringContaining('changed while it was read') });
      writeRandomFile(join(lab.folder, 'files/large'), '300M');

      const killed = await startTransfer();
      killed.child.kill('SIGKILL');
      await killed.finished;
      expect(await lab.guest('box', 'ls -A /srv')).toBe('');

      await lab.check('up');
      expect(await lab.guest('box', 'md5sum </srv/large')).toBe(checksumOf(join(lab.folder, 'files/large')));
      expect(await leftovers()).toBe('');
    });

    test('a full destination keeps its old file', async () => {
      await lab.guest('box', 'echo old >/data/large');
      useStep('name: data, copy: files/large, to: /data/large');
      const { exit, stderr } = await lab.run('up');
      expect([exit, stderr]).toEqual([1, expect.stringContaining('No space left on device')]);
      expect([await lab.guest('box', 'cat /data/large'), await leftovers()]).toEqual(['old\n', '']);
    });

    test.each(['', ', mode: 0640'])('a directory needs room beside the files that it replaces%s', async (options) => {
      const sum = writeRandomFile(join(lab.folder, 'tree/a b'), '17M');
      useStep(`name: tight, copy: tree/, to: /mnt/tight${options}`);
      await lab.check('up --no-provision');
      await lab.guest(
        'box',
        'mkdir -p /mnt/tight; mount -t tmpfs -o size=24m none /mnt/tight; cd /mnt/tight; echo old >"a b"; dd if=/dev/zero of=other bs=1M count=15',
      );
      expect(await lab.run('up')).toMatchObject({
        exit: 1,
        stderr: expect.stringContaining('No space left on device'),
      });
      expect(await lab.guest('box', 'cd /mnt/tight; cat "a b"; rm other')).toBe('old\n');
      await lab.check('up');
      expect(await lab.guest('box', 'md5sum <"/mnt/tight/a b"; umount /mnt/tight')).toBe(sum);
    });

    test('a file that cannot fit on the root disk is refused before its transfer', async () => {
      sh('truncate -s 6G files/large');
      useStep('name: oversized, copy: files/large, to: /srv/large');
      const { exit, stderr } = await lab.run('up');
      expect(exit).not.toBe(0);
      expect(stderr).toMatch(/need 6\S*GiB in the guest's \/var\/lib, which has \S+ free/u);
      expect(await leftovers()).toBe('');
    });

    test('a file of 4 GiB arrives on a disk of 6 GiB', async () => {
      checksum = writeRandomFile(join(lab.folder, 'files/large'), '4G');
      useStep('name: huge, copy: files/large, to: /srv/large');
      expectStreamed('4 GiB', await watchUsage(lab.start('up')));
      expect(await lab.guest('box', 'md5sum </srv/large')).toBe(checksum);
      await expectNoSecondRead(lab);
    });
  });
});
