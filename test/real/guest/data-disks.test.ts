// `up --reset-corrupt-disks` with real kernels and checkers. The guest script's contract tests cover checkers that fail.
import { execFileSync } from 'node:child_process';
import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { afterAll, beforeAll, expect, test } from 'vitest';
import {
  damagedExt4,
  damagedXfs,
  fillImage,
  foreign,
  hashFirstBytes,
  hashGuestData,
  unknownXfs,
} from '../../lab/disks/disk-contents.ts';
import { buildChangedMini, xfsTools } from '../../lab/images/build-changed-mini.ts';
import { type Lab, openLab } from '../../lab/open-lab.ts';
import { withRealQemu } from '../../lab/with-real-qemu.ts';

const timeoutMs = 20 * 60_000;
let lab: Lab;
let before: Readonly<Record<string, string>>;
let warnings: readonly string[];

/** The checker finds damage, but the mount fails because the guest's kernel does not support 64 KiB blocks. */
const withLargeBlocks = (features: readonly string[], damage: readonly string[]) => (file: string) => {
  const options = { cwd: lab.folder, stdio: 'ignore' } as const;
  execFileSync('mkfs.ext4', ['-q', '-F', '-b', '65536', ...features, file], options);
  for (const request of damage) execFileSync('debugfs', ['-w', '-R', request, file], options);
};
const badFile = withLargeBlocks(['-O', '^extent,^64bit'], ['write paddock.yml g', 'sif g block[0] 999999']);

/** A disk with a `warning` must stay unchanged. */
const disks = [
  { name: 'blank', mib: 16, content: null },
  { name: 'damaged', mib: 16, content: damagedExt4 },
  { name: 'xfs', mib: 320, fs: 'xfs', content: damagedXfs },
  {
    name: 'newer',
    mib: 320,
    fs: 'xfs',
    content: unknownXfs,
    warning: 'does not mount and was left unchanged (XFS (vd',
  },
  { name: 'lvm', mib: 16, content: foreign.lvm, warning: 'its disk holds LVM2_member and was left unchanged' },
  { name: 'features', mib: 16, content: foreign.features, warning: 'unsupported optional features' },
  { name: 'file', mib: 64, content: badFile, warning: 'bad block size 65536' },
  { name: 'inode', mib: 64, content: withLargeBlocks([], ['clri <7>']), warning: 'bad block size 65536' },
];

function manifest(sizes = {}): string {
  const vm_disks = disks.map(({ name, mib, fs = 'ext4' }) => ({
    path: `/${name}`,
    size: `${sizes[name] ?? mib}MiB`,
    fs,
  }));
  const vars = { vm_image: 'local-xfs', vm_cpu: 1, vm_mem: '512MiB', vm_disk: '1GiB', vm_disks };
  return JSON.stringify({ all: { vars, hosts: { '10.10.10.10': { nodename: 'meta' } } } });
}

const image = (name: string) => join(lab.home, lab.state().nodes.meta.disks.find(({ disk }) => disk === name).file);
const listed = async (name: string) => (await lab.json('disk list')).disks.find(({ path }) => path === `/${name}`);
const warned = (name: string) => warnings.filter((text) => text.startsWith(`disks: /${name}: `)).join('\n');

/** The disks that stay unmounted fail each command that leaves the guest ready. */
async function runUnmounted(line: string): Promise<readonly string[]> {
  const { reason, nodes } = await lab.json(line, { exit: 4 });
  expect(reason).toBe('disk_not_mounted');
  return nodes[0].warnings;
}

withRealQemu(() => {
  beforeAll(async () => {
    lab = openLab({ manifest: manifest() });
    lab = lab.with({ env: await buildChangedMini(lab, { name: 'xfs', changes: xfsTools }), timeoutMs });
    expect((await lab.json('up')).nodes[0].warnings).toEqual([]);
    await lab.check('stop');
    for (const { name, content } of disks) fillImage(image(name), content);
    before = Object.fromEntries(disks.map(({ name }) => [name, hashGuestData(image(name))]));
    warnings = await runUnmounted('up --reset-corrupt-disks --yes');
  }, timeoutMs);
  afterAll(() => lab.close());

  test('only blank and provably damaged disks are formatted and mounted', async () => {
    const mounts = (await lab.guest('meta', 'cut -d " " -f 2,3 /proc/mounts')).split('\n');
    const own = mounts.filter((line) => disks.some(({ name }) => line.startsWith(`/${name} `)));
    expect(own.toSorted()).toEqual(['/blank ext4', '/damaged ext4', '/xfs xfs']);
    expect((await listed('blank')).snapshots).toEqual([]);
  });

  test.each(disks.filter(({ warning }) => warning))('the disk $name keeps its data', ({ name, warning }) => {
    expect([warned(name), hashGuestData(image(name))]).toEqual([expect.stringContaining(warning), before[name]]);
  });

  test.each(['damaged', 'xfs'])('the reformatted disk %s has its old data in a snapshot', async (name) => {
    const [snapshot, ...others] = (await listed(name)).snapshots;
    expect([hashGuestData(image(name), snapshot.name), others]).toEqual([before[name], []]);
    expect(warned(name)).toContain(`paddock disk restore meta /${name} ${snapshot.name}`);
  });

  test('restoring a grown disk keeps its new size and can be undone', async () => {
    const restore = (snapshot) => `disk restore meta /damaged ${snapshot.name} --yes`;
    const [damaged] = (await listed('damaged')).snapshots;
    expect(await lab.output(`${restore(damaged)} --json`, { exit: 4 })).toContain('paddock stop meta');
    writeFileSync(lab.manifest, manifest({ damaged: 32 }));
    await lab.guest('meta', 'echo new >/damaged/new', { sudo: true });
    await runUnmounted('resize meta');
    await lab.check('stop');
    const grown = hashGuestData(image('damaged'));
    await lab.check(restore(damaged));
    await lab.check('disk export meta /damaged small.img --format raw');
    await lab.check('disk export meta /damaged small.img --format raw', { exit: 4 });
    expect(hashFirstBytes(join(lab.folder, 'small.img'), 16 * 2 ** 20)).toBe(before['damaged']);
    const { sizeBytes, snapshots } = await listed('damaged');
    expect(sizeBytes).toBe(32 * 2 ** 20);

    warnings = await runUnmounted('up --reset-corrupt-disks --yes');
    expect(warned('damaged')).toContain('it was not reformatted: it was restored from a snapshot');
    await lab.check('stop');
    await lab.check(restore(snapshots[1]));
    expect(hashGuestData(image('damaged'))).toBe(grown);
  });
});
