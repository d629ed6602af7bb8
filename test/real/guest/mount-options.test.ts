// Mount options under BusyBox, through the commands that keep or copy disks. The tests build on each other.
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { afterAll, beforeAll, expect, test } from 'vitest';
import { copyMiniImages, prepareMiniImage } from '../../lab/images/mini-image.ts';
import { type Lab, openLab } from '../../lab/open-lab.ts';
import { withRealQemu } from '../../lab/with-real-qemu.ts';

const manifest = (options: string) => `all:
  vars:
    vm_image: local-mini
    vm_cpu: 1
    vm_mem: 256MiB
    vm_disk: 1GiB
    vm_disks: [{ path: /my data, size: 32MiB, fs: ext4, options: [${options}] }]
    vm_provision: [{ name: mark, run: 'cat /proc/sys/kernel/random/uuid >>"/my data/mark"', sudo: true }]
  hosts: { 10.10.10.10: { nodename: meta } }
`;

withRealQemu(() => {
  let lab: Lab;
  let mark: string;
  const readMark = (on: Lab) => on.guest('meta', 'cat "/my data/mark"');
  const warningsOf = async (command: string) => (await lab.json(command)).nodes[0].warnings;

  async function expectDisk(options: string, on = lab) {
    expect(await on.guest('meta', 'grep " /my" /proc/mounts')).toContain(` ext4 ${options} `);
    expect(await readMark(on)).toBe(mark);
  }

  beforeAll(() => {
    const cache = mkdtempSync('/tmp/paddock-cache-');
    copyMiniImages(prepareMiniImage(), cache);
    lab = openLab({ cache, manifest: manifest('noexec, noatime, commit=30') });
  });
  afterAll(() => lab.close(() => rmSync(lab.cache, { recursive: true })));

  test('a node from the cache has its options', async () => {
    await lab.check('up --cache');
    mark = await readMark(lab);
    await lab.check('recreate --cache --yes');
    await expectDisk('rw,noexec,noatime,discard,commit=30');
  });

  test('changed options apply in place, and outlast a restore, a clone and an archive', async () => {
    const changed = 'rw,nodev,relatime,commit=40';
    await lab.check('snapshot save before');
    writeFileSync(lab.manifest, manifest('nodev, nodiscard, commit=40'));
    for (const command of ['up', 'snapshot restore before --yes']) {
      expect(await warningsOf(command)).toEqual([]);
      await expectDisk(changed);
    }
    await lab.check('plan --exit-code');
    await lab.check('clone copy');
    await expectDisk(changed, lab.named('copy'));
    await lab.check('export lab.tar.gz');
    await lab.named('imported').check('import lab.tar.gz');
    await expectDisk(changed, lab.named('imported'));
  });

  test('a value that the kernel rejects costs neither the boot nor the data', async () => {
    writeFileSync(lab.manifest, manifest('nosuid, commit=soon'));
    expect(await warningsOf('up')).toEqual([expect.stringMatching(/remount failed.*commit/u)]);
    expect(await warningsOf('restart')).toEqual([expect.stringContaining('without the options commit=soon')]);
    await expectDisk('rw,nosuid,relatime,discard');
    writeFileSync(lab.manifest, manifest(''));
    expect(await warningsOf('up')).toEqual([]);
    await expectDisk('rw,relatime,discard');
  });
});
