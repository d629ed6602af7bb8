import { randomBytes } from 'node:crypto';
import { mkdirSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { afterAll, beforeAll, describe, expect, test } from 'vitest';
import { checksumOf } from '../../../lab/provision/large-copy.ts';
import { openLab } from '../../../lab/open-lab.ts';
import { withRealQemu } from '../../../lab/with-real-qemu.ts';

const manifest = `all:
  vars:
    { vm_image: local-mini, vm_cpu: 1, vm_mem: 256, vm_disks: [], vm_provision: [{ name: tree, copy: tree/, to: to, manual: true }] }
  hosts: { 10.10.10.10: { nodename: a } }
`;
/** The limit on the file size kills tar in the middle of a file. The rest of the copy is killed next. */
const dyingTar = '#!/bin/sh\ncase $* in *" -x "*) ulimit -f 64; busybox tar "$@"; kill -9 0 ;; esac; busybox tar "$@"';
const directoryCopies = ['provision --step tree', 'cp -r tree/. a:to'];
const onlyFile = 'to\nto/data\nto/data/f\n';
let lab;

const asRoot = (script) => lab.guest('a', script, { sudo: true });

withRealQemu(() => {
  describe('a failed copy', () => {
    beforeAll(async () => {
      lab = openLab({ manifest });
      mkdirSync(join(lab.folder, 'tree/data'), { recursive: true });
      writeFileSync(join(lab.folder, 'tree/data/f'), randomBytes(300_000));
      await lab.check('up');
      await lab.guest('a', 'mkdir -p to/data');
    });
    afterAll(() => lab.close());

    test.each([...directoryCopies, 'cp tree/data/f a:to/data'])('%s keeps the file on a full disk', async (command) => {
      await lab.guest('a', 'sudo mount -t tmpfs -o size=128k none to/data; echo old >to/data/f');
      const result = await lab.run(command);
      expect(await asRoot('find to; head -c 9 to/data/f; umount to/data')).toBe(`${onlyFile}old\n`);
      expect(result).toMatchObject({ exit: 1, stderr: expect.stringMatching(/no space/iu) });
    });

    test.each(directoryCopies)('%s keeps the file after a kill, and succeeds the next time', async (command) => {
      await asRoot(`echo old >to/data/f; cd /usr/bin; rm tar; echo '${dyingTar}' >tar; chmod 755 tar`);
      await lab.check(command, { exit: 1 });
      expect(await asRoot('ln -sf busybox /usr/bin/tar; head -c 9 to/data/f')).toBe('old\n');
      await lab.check(command);
      expect(await asRoot('find to; ls -A /var/tmp; md5sum <to/data/f')).toBe(
        onlyFile + checksumOf(join(lab.folder, 'tree/data/f')),
      );
    });
  });
});
