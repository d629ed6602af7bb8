/** @module-tag root */
import { execFileSync } from 'node:child_process';
import { readdirSync, readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, onTestFinished, test } from 'vitest';
import { cachePaths } from '../../../src/core/image/records.ts';
import { rootShell } from '../../lab/commands.ts';
import { mountSmallDisk } from '../../lab/disks/small-disk.ts';
import { acceptsKeyOf } from '../../lab/lifecycle/clones.ts';
import { type Lab, openLab } from '../../lab/open-lab.ts';
import { until } from '../../lab/until.ts';

const manifest = (size: number) => `all:
  vars: { vm_image: local-bios, vm_cpu: 1, vm_mem: 256MiB, vm_disk: 1GiB, vm_disks: [] }
  hosts:
    10.10.10.10:
      { nodename: meta, vm_cpu: ${size}, vm_disk: ${size}GiB, vm_disks: [{ path: /data, size: ${size}GiB, fs: ext4, persistent: true }] }
    10.10.10.12: { nodename: uefi, vm_image: local-uefi }
`;

/** Counts in a shell variable, and advances only when the server echoes the number. It never reconnects. */
const counter = 'n=0; while n=$((n+1)); echo $n; read r && [ $r = $n ]; do echo $n >>/run/count; sleep 0.5; done';
const inBackground = (command: string) => `setsid ${command} </dev/null >/dev/null 2>&1 &`;

test('a BIOS and a UEFI node return to a snapshot on QEMU 10, and outlive it in a clone', {
  timeout: 1_800_000,
}, async () => {
  const host = openLab({ manifest: manifest(1), qemu10: true, isolateNetwork: true });
  const lab = host.with({ ...rootShell, env: { PADDOCK_CACHE: join(host.folder, 'cache') } });
  const disk = mountSmallDisk(lab.home, '2G');
  onTestFinished(() => lab.close(disk.unmount));
  const advances =
    'n=$(tail -1 /run/count); for i in $(seq 150); do [ $(tail -1 /run/count) -le $((n+1)) ] || exit 0; sleep 0.2; done; exit 1';
  const expectCounting = (which = lab) => which.guest('uefi', advances);
  const damage = () => lab.guest('meta', 'rm /var/kept /data/kept; touch /run/later; sync');
  const restore = async (name: string, size: number) => {
    await lab.check(['snapshot', 'restore', name, '--yes']);
    const seen = await lab.guest(
      'meta',
      'test ! -e /run/later; echo 3 >/proc/sys/vm/drop_caches; cat /var/kept /data/kept /sys/block/vda/size; nproc; date +%s',
    );
    const lines = seen.split('\n');
    expect(Math.abs(Number(lines.pop()) - Date.now() / 1000)).toBeLessThan(8);
    expect(lines).toEqual(['root', 'data', String(size * 2 ** 21), String(size)]);
    await expectCounting();
  };

  for (const boot of ['bios', 'uefi'])
    await lab.check(['image', 'import', miniFile(lab), '--name', boot, '--boot', boot]);
  await lab.check('up');
  const server = inBackground('nc -l -p 7001 -e cat');
  await lab.guest('meta', `${server} echo root >/var/kept; echo data >/data/kept; sync; sleep 1`);
  const client = inBackground('nc meta 7001 -e sh /run/counter');
  await lab.guest('uefi', `echo 0 >/run/count; echo '${counter}' >/run/counter; ${client} ${advances}`);

  await lab.check('snapshot save small');
  await damage();
  await lab.guest('uefi', inBackground('sh -c "sleep 1; poweroff -f"'));
  await until('the node to power off', () => readPids(lab).length === 1);
  await restore('small', 1);

  writeFileSync(lab.manifest, manifest(2));
  await lab.check('resize meta');
  await lab.check('snapshot save large');
  await damage();
  await restore('small', 1);
  expect((await lab.json('plan')).nodes).toContainEqual(expect.objectContaining({ name: 'meta', outcome: 'resize' }));

  await damage();
  await lab.check('stop');
  await restore('large', 2);
  await lab.check('plan --exit-code');
  for (const name of ['small', 'large']) await lab.check(['snapshot', 'delete', name, '--yes']);

  // The file system shrinks after the free space check has passed.
  const pids = readPids(lab);
  const saving = lab.start(['snapshot', 'save', 'full', '--json']);
  await until('the save to begin', () => lab.state().operation !== null);
  disk.leave(20 * 2 ** 20);
  expect(JSON.parse((await saving.finished).stdout)).toMatchObject({ reason: 'disk_full' });
  await expectCounting();
  expect([readPids(lab), savedData(lab)]).toEqual([pids, []]);
  expect(await lab.json('snapshot list')).toMatchObject({ snapshots: [], incomplete: [] });
  disk.remount('size=2G');

  const killed = lab.start(['snapshot', 'save', 'again']);
  await until('memory to be written', () => labFiles(lab).some((file) => file.includes('snapshot-again')));
  killed.child.kill('SIGKILL');
  await killed.finished;
  await lab.check('snapshot save again');
  await expectCounting();

  await lab.guest('meta', 'echo unsynced >/data/kept');
  await lab.check('snapshot save disks meta --disk-only');
  await damage();
  await lab.check('snapshot restore disks --yes');
  expect(await lab.guest('meta', 'cat /data/kept')).toBe('unsynced');

  await lab.check('clone copy --snapshot again');
  const copy = lab.named('copy');
  await expectCounting(copy);
  expect([await acceptsKeyOf(copy, copy), await acceptsKeyOf(copy, lab)]).toEqual([true, false]);

  await lab.check('destroy --yes');
  expect(readdirSync(join(lab.home, 'nodes'))).toEqual([]);
  await copy.check('restart meta');
  expect(await copy.guest('meta', 'cat /var/kept /data/kept; nproc')).toBe('root\ndata\n2');
});

function miniFile({ cache }: Lab) {
  const { digest } = JSON.parse(readFileSync(join(cache, 'images', 'local-mini.amd64.json'), 'utf8'));
  return join(cache, cachePaths.image(digest));
}

function readPids(lab: Lab) {
  return lab.vms().map(({ pid }) => pid);
}

function labFiles({ home }: Lab) {
  return ['nodes', 'disks'].flatMap((name) =>
    readdirSync(join(home, name), { recursive: true }).map((file) => join(home, name, file)),
  );
}

/** The files that hold any part of a snapshot. */
function savedData(lab: Lab) {
  const hasSnapshot = (file) => execFileSync('qemu-img', ['snapshot', '-l', '-U', file]).length > 0;
  return labFiles(lab).filter(
    (file) => file.includes('paddock-snapshot') || (file.endsWith('.qcow2') && hasSnapshot(file)),
  );
}
