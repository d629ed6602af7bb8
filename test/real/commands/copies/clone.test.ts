import { existsSync, mkdirSync, readdirSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, onTestFinished, test } from 'vitest';
import { buildCrashCli } from '../../../crash/crash-build.ts';
import { seededRandom } from '../../../crash/random.ts';
import { authorizedKeys } from '../../../lab/lifecycle/clones.ts';
import { rootShell } from '../../../lab/commands.ts';
import { mountSmallDisk } from '../../../lab/disks/small-disk.ts';
import { lacksRoot } from '../../../lab/lacks-root.ts';
import { openLab } from '../../../lab/open-lab.ts';
import { withRealQemu } from '../../../lab/with-real-qemu.ts';
import { isRelease, seed } from '../../../setup/sampling.ts';

const manifest = (more = '') => `all:
  vars: { vm_image: local-mini, vm_cpu: 1, vm_mem: 256MiB, vm_disk: 1GiB }
  hosts:
    10.10.10.10: { nodename: meta, vm_disks: [{ path: /data, size: 1GiB, fs: ext4 }]${more} }
`;
const write = 'echo memory >/run/kept; echo disk >/data/kept';
const read = 'cat /run/kept /data/kept';
const timeout = 1_800_000;

withRealQemu(() => {
  test('a killed clone leaves the source intact, and is finished or replaced', { timeout }, async () => {
    const lab = openLab({ manifest: manifest(), script: (await buildCrashCli()).path });
    onTestFinished(() => lab.close());
    const source = lab.with(rootShell);
    const copy = source.named('copy');
    await source.check('up');
    await source.guest('meta', write);
    const log = join(lab.folder, 'points');
    await source.check('clone copy', { env: { PADDOCK_CRASH_LOG: log } });
    await copy.check('purge --yes');

    // The model host covers every point. These are the effects whose files or VMs are real here.
    const points = readFileSync(log, 'utf8').split('\n');
    const effects = [...points.entries()].filter(([, name]) =>
      /^after (?:hypervisor|frozen|nodeFiles|guest\.await)/u.test(name),
    );
    const random = seededRandom(seed);
    for (const [index, name] of effects.filter(() => isRelease || random() < 0.2)) {
      const killed = await source.run('clone copy', { env: { PADDOCK_CRASH_AT: String(index + 1) } });
      expect(killed.signal, name).toBe('SIGKILL');
      const again = (await source.runJson('clone copy')).json;
      if (again.status !== 'complete') {
        expect(again.reason, name).toBe('lab_not_empty');
        await copy.check('up');
      }
      for (const each of [source, copy]) expect(await each.guest('meta', read), name).toBe('memory\ndisk');
      const keys = await copy.guest('meta', 'cat /home/*/.ssh/authorized_keys');
      expect(keys.split('\n'), name).toEqual(authorizedKeys(copy));
      expect(await source.json('snapshot list'), name).toMatchObject({ snapshots: [], incomplete: [] });
      await copy.check('purge --yes');
      expect(readdirSync(join(lab.folder, '.paddock-labs')), name).toEqual([]);
    }
  });

  test('a clone writes to a shared directory only with --writable-shares', { timeout }, async () => {
    const lab = openLab({ manifest: manifest(', vm_shares: [{ host: src, guest: /src, readonly: false }]') });
    onTestFinished(() => lab.close());
    mkdirSync(join(lab.folder, 'src'));
    const source = lab.with(rootShell);
    const copy = source.named('copy');
    await source.check('up');
    await source.guest('meta', write);
    expect((await source.runJson('clone copy')).json).toMatchObject({ reason: 'clone_shares_writable' });
    expect(existsSync(copy.home)).toBe(false);
    await source.check('clone copy --writable-shares');
    expect(await copy.guest('meta', 'cat /data/kept; echo copy >/src/file; test ! -e /run/kept')).toBe('disk');
    expect(readFileSync(join(lab.folder, 'src', 'file'), 'utf8')).toBe('copy\n');
    await copy.check('plan --exit-code');
  });

  if (lacksRoot('mount a small file system')) return;

  test.each(['source', 'clone'])('a full disk under the %s leaves no clone', { timeout }, async (side) => {
    const lab = openLab({ manifest: manifest() });
    const source = lab.with(rootShell);
    const copy = source.named('copy');
    const disk = mountSmallDisk(side === 'source' ? lab.home : join(lab.folder, '.paddock-labs'), '2G');
    onTestFinished(() => lab.close(disk.unmount));
    await source.check('up');
    await source.guest('meta', `${write}; dd if=/dev/urandom of=/data/large bs=1M count=20 2>/dev/null`);
    await source.check('snapshot save ready');
    disk.leave(16 * 2 ** 20);
    expect((await source.runJson('clone copy --snapshot ready')).json).toMatchObject({ reason: 'disk_full' });
    expect(readdirSync(join(lab.folder, '.paddock-labs')).filter((name) => name.startsWith('copy'))).toEqual([]);
    disk.remount('size=3G');
    await source.check('clone copy --snapshot ready');
    for (const each of [source, copy]) expect(await each.guest('meta', read)).toBe('memory\ndisk');
  });
});
