import { join } from 'node:path';
import { afterAll, expect, test } from 'vitest';
import type { OperationReport } from '../../../src/core/report/reports.ts';
import type { DiskListReport } from '../../../src/core/report/schemas.ts';
import { withRealQemu } from '../../lab/with-real-qemu.ts';
import { buildChangedMini, xfsTools } from '../../lab/images/build-changed-mini.ts';
import { damagedXfs, fillImage, hashGuestData, unknownXfs } from '../../lab/disks/disk-contents.ts';
import { type Lab, openLab } from '../../lab/open-lab.ts';

const minute = 60_000;

const manifest = `all:
  vars: { vm_image: local-xfs, vm_cpu: 1, vm_mem: 512MiB, vm_disk: 1GiB }
  hosts:
    10.10.10.10: { nodename: meta, vm_disks: [{ path: /data, size: 320MiB }, { path: /newer, size: 320MiB }] }
`;

/** Wraps mkfs to log each run. */
const wrapping = `set -e
mkdir -p /usr/local/sbin
real=$(readlink -f "$(command -v mkfs.xfs)")
printf '#!/bin/sh\\necho made >>/var/log/formats\\nexec %s "$@"\\n' "$real" >/usr/local/sbin/mkfs.xfs
chmod 755 /usr/local/sbin/mkfs.xfs
`;

withRealQemu(() => {
  let lab: Lab | null = null;
  afterAll(() => lab?.close());

  test(
    'damaged XFS is reformatted once and can be restored, and XFS with unknown features is left unchanged',
    async () => {
      const it = (lab = openLab({ manifest }));
      const env = await buildChangedMini(it, { name: 'xfs', changes: xfsTools });
      const json = async <T>(...words: readonly string[]): Promise<T> => {
        const ended = await it.run([...words, '--json'], { env, timeoutMs: 10 * minute });
        expect(ended.exit, ended.stderr).toBe(0);
        return JSON.parse(ended.stdout) as T;
      };
      const warningsOf = async (...words: readonly string[]) =>
        (await json<OperationReport>(...words)).nodes[0]?.warnings;
      // The disk /newer never mounts.
      const reset = async () =>
        (await it.json('up --reset-corrupt-disks --yes', { env, timeoutMs: 10 * minute, exit: 4 })).nodes[0].warnings;
      const root = async (script: string) => (await it.runGuest('meta', script, { env, sudo: true })).stdout.trim();
      const list = async () => (await json<DiskListReport>('disk', 'list')).disks.find(({ path }) => path === '/data');

      expect(await warningsOf('up')).toEqual([]);
      expect(await root('grep " /data " /proc/mounts | cut -d " " -f 3')).toBe('xfs');
      await root(wrapping);
      await json('stop');
      const imageOf = (disk: string) => {
        const resource = it.state().nodes['meta']?.disks.find((each) => each.disk === disk);
        return join(it.home, resource?.file ?? 'none');
      };
      const [image, newer] = [imageOf('data'), imageOf('newer')];
      fillImage(image, damagedXfs);
      fillImage(newer, unknownXfs);
      const [before, untouched] = [hashGuestData(image), hashGuestData(newer)];

      const warnings = await reset();
      const [warning = ''] = warnings.filter((text) => text.startsWith('disks: /data: '));
      expect(warnings.filter((text) => text !== warning)).toEqual([
        expect.stringContaining('disks: /newer: its xfs file system does not mount and was left unchanged (XFS (vd'),
      ]);
      expect(hashGuestData(newer)).toBe(untouched);
      const [snapshot = ''] = (await list())?.snapshots.map(({ name }) => name) ?? [];
      expect(snapshot).not.toBe('');
      expect(warning).toContain('its file system was damaged and was reformatted');
      expect(warning).toContain(`paddock disk restore meta /data ${snapshot}`);
      expect([await root('cat /var/log/formats'), hashGuestData(image, snapshot)]).toEqual(['made', before]);

      expect(await root('grep " /data " /proc/mounts | cut -d " " -f 3')).toBe('xfs');
      await root('echo new >/data/new');
      await json('stop');
      await json('disk', 'restore', 'meta', '/data', snapshot, '--yes');
      expect(hashGuestData(image)).toBe(before);
      expect((await list())?.snapshots).toHaveLength(2);
      const restored = (await reset()).join();
      expect(restored).toContain('it was not reformatted: it was restored from a snapshot');
      expect(restored).toContain('xfs_repair, exit status 1: Metadata CRC error detected');
      expect(await root('cat /var/log/formats')).toBe('made');
    },
    60 * minute,
  );
});
