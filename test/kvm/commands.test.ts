/** @module-tag root */
// One node serves all cases, because a boot on an emulated host takes minutes.
import { randomUUID } from 'node:crypto';
import { afterAll, afterEach, beforeAll, describe, expect, test } from 'vitest';
import { type Arch, nativeArch } from './emulated-host.ts';
import { expectKvm, hasKvm, type KvmHost, type KvmLab, labOn, openKvmHost, shell } from './kvm-lab.ts';

const arch = (process.env['PADDOCK_TEST_KVM_ARCH'] ?? nativeArch) as Arch;

const manifest = ({ cpus = 1, memory = '512MiB', disk = '1GiB', shares = '' }) => `all:
  vars: { vm_accel: kvm, vm_boot_timeout: 15m, vm_image: local-mini, vm_disks: [] }
  hosts:
    10.10.10.10: { nodename: meta, vm_cpu: ${cpus}, vm_mem: ${memory}, vm_disk: ${disk}, vm_shares: [${shares}] }
`;

const writeData =
  'cat /proc/sys/kernel/random/uuid >/run/data; dd if=/dev/urandom of=/var/data bs=64k count=4 conv=fsync';
// Direct I/O, because the page cache of a restored guest would hide a wrong disk.
const printData = 'cat /run/data; dd if=/var/data of=/run/read bs=64k iflag=direct; md5sum </run/read';

describe('a node under KVM', () => {
  let host: KvmHost;
  let lab: KvmLab;
  const settings = {};
  const editManifest = (changes: object) => shell(host, 'cat >paddock.yml', manifest(Object.assign(settings, changes)));

  beforeAll(async () => {
    host = await openKvmHost(arch);
    lab = labOn(host);
    expect(await hasKvm(host)).toBe(true);
    await editManifest({});
    await lab.check('up');
  });
  // A failure takes long to repeat, and the host's files are deleted with it.
  afterEach(async ({ task }) => {
    if (task.result?.state !== 'fail') return;
    process.stdout.write(`${await shell(host, 'cat /proc/loadavg; tail -n 40 .paddock-labs/*/nodes/*/*.log')}\n`);
  });
  afterAll(() => host?.close());

  test('boots for an ordinary user in the kvm group', async () => {
    expect(await shell(host, 'id -un; id -Gn')).toBe('tester\ntester kvm');
    await expectKvm(host, 'meta');
  });

  test('gets its memory and its disk back from a snapshot', async () => {
    const asRoot = (script: string) => lab.guest('meta', script, { sudo: true });
    const saved = await asRoot(`${writeData}; ${printData}`);
    await lab.check('snapshot save before');
    expect(await asRoot(`${writeData}; ${printData}`)).not.toContain(saved.split('\n')[1]);
    await lab.check('snapshot restore before --yes');
    await expectKvm(host, 'meta');
    expect(await asRoot(printData)).toBe(saved);
  });

  test('grows without a restart', async () => {
    const measure = async () => {
      const sizes = "nproc; awk '/MemTotal/ { print $2 }' /proc/meminfo; df -kP / | awk 'END { print $2 }'";
      const [boot, ...rest] = (await lab.guest('meta', `cat /proc/sys/kernel/random/boot_id; ${sizes}`)).split('\n');
      const [cpus, memoryKib, diskKib] = rest.map(Number);
      return { boot, cpus, memoryKib, diskKib };
    };
    const before = await measure();
    // QEMU cannot add a CPU to a running arm64 guest.
    const cpus = arch === 'amd64' ? 2 : 1;
    await editManifest({ cpus, memory: '768MiB', disk: '2GiB' });
    await lab.check('resize meta');
    await expectKvm(host, 'meta');
    const after = await measure();
    expect(after).toMatchObject({ boot: before.boot, cpus, memoryKib: before.memoryKib + 256 * 1024 });
    expect(after.diskKib).toBeGreaterThan(before.diskKib + 900 * 1024);
  });

  // Last, because the memory of a node with a share cannot be saved.
  test('passes files through a share in both directions', async () => {
    const [fromHost, fromGuest] = [randomUUID(), randomUUID()];
    await shell(host, `mkdir shared; echo ${fromHost} >shared/in`);
    await editManifest({ shares: '{ host: shared, guest: /src, readonly: false }' });
    await lab.check('reload --shares meta');
    await expectKvm(host, 'meta');
    expect(await lab.guest('meta', `echo ${fromGuest} >/src/out; cat /src/in`)).toBe(fromHost);
    expect(await shell(host, 'cat shared/out; stat -c %U shared/out')).toBe(`${fromGuest}\ntester`);
  });
});
