/** @module-tag root */
// One lab serves all cases, because a boot on an emulated host takes minutes. Each case writes its own data.
import { randomUUID } from 'node:crypto';
import { afterAll, afterEach, beforeAll, describe, expect, onTestFinished, test } from 'vitest';
import { type Arch, nativeArch } from './emulated-host.ts';
import {
  expectKvm,
  hasKvm,
  type KvmHost,
  type KvmLab,
  labOn,
  openKvmHost,
  readData,
  shell,
  writeData,
} from './kvm-lab.ts';

const arch = (process.env['PADDOCK_TEST_KVM_ARCH'] ?? nativeArch) as Arch;
const nodes = ['meta', 'uefi'];

const manifest = ({ cpus = 1, memory = '512MiB', disk = '1GiB', shares = '' }) => `all:
  vars:
    vm_accel: kvm
    vm_boot_timeout: 15m
    vm_image: local-mini
    vm_cpu: 1
    vm_mem: 256MiB
    vm_disk: 1GiB
    vm_disks: []
    vm_provision:
      - { name: draw, hosts: meta, sudo: true, run: cat /proc/sys/kernel/random/uuid | tee -a /var/step >/run/step }
  hosts:
    10.10.10.10: { nodename: meta, vm_cpu: ${cpus}, vm_mem: ${memory}, vm_disk: ${disk}, vm_shares: [${shares}] }
    10.10.10.11: { nodename: uefi, vm_image: local-uefi }
`;

describe('a lab under KVM', () => {
  let host: KvmHost;
  let lab: KvmLab;
  let template: string;
  const settings = {};
  const editManifest = (changes: object) => shell(host, 'cat >paddock.yml', manifest(Object.assign(settings, changes)));
  const temporaryLab = (name: string) => {
    const other = labOn(host, name);
    onTestFinished(async () => {
      await other.check('purge --yes');
    });
    return other;
  };

  beforeAll(async () => {
    host = await openKvmHost(arch);
    lab = labOn(host);
    expect(await hasKvm(host)).toBe(true);
    await editManifest({});
    const images = `${await shell(host, 'echo "$PADDOCK_CACHE"')}/images`;
    const { digest } = JSON.parse(await shell(host, `cat ${images}/local-mini.${arch}.json`));
    await lab.check(`image import ${images}/${digest.replace(':', '-')}.qcow2 --name uefi --boot uefi`);
    template = (await lab.json('up --cache')).cache.saved;
  });
  // A failure takes an hour to repeat, and the host's files are deleted with it.
  afterEach(async ({ task }) => {
    if (task.result?.state !== 'fail') return;
    process.stdout.write(`${await shell(host, 'cat /proc/loadavg; tail -n 40 .paddock-labs/*/nodes/*/*.log')}\n`);
  });
  afterAll(() => host?.close());

  test('an ordinary user in the kvm group boots both nodes and runs a step', async () => {
    expect(await shell(host, 'id -un; id -Gn')).toBe('tester\ntester kvm');
    await expectKvm(host, nodes);
    expect(await lab.guest('meta', 'cat /var/step')).toMatch(/^[0-9a-f-]{36}$/u);
  });

  test('a UEFI node sends data to its peer through the switch', async () => {
    const sent = await lab.guest('uefi', 'test -d /sys/firmware/efi; head -c 1048576 /dev/urandom | tee sent | md5sum');
    expect(await lab.guest('meta', 'ssh uefi cat sent | md5sum')).toBe(sent);
  });

  test('a restore rewinds memory and disks', async () => {
    const saved = await writeData(lab);
    await lab.check('snapshot save before');
    expect((await writeData(lab)).disk).not.toEqual(saved.disk);
    await lab.check('snapshot restore before --yes');
    await expectKvm(host, nodes);
    expect(await readData(lab)).toEqual(saved);
  });

  test('a clone continues from the data of its source, and then diverges', async () => {
    const source = await writeData(lab);
    const clone = temporaryLab('copy');
    await lab.check('clone copy');
    await expectKvm(host, [...nodes, ...nodes]);
    expect(await readData(clone)).toEqual(source);
    await writeData(clone);
    expect(await readData(lab)).toEqual(source);
  });

  test('a lab from the cache has the result of the step without running it', async () => {
    const cached = temporaryLab('cached');
    expect((await cached.json('up --cache')).cache).toMatchObject({ result: 'hit', template });
    await expectKvm(host, [...nodes, ...nodes]);
    const drawn = await lab.guest('meta', 'cat /var/step');
    expect(await cached.guest('meta', 'cat /var/step /run/step; ssh uefi hostname')).toBe(`${drawn}\n${drawn}\nuefi`);
  });

  test('a node grows without a restart', async () => {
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
    await expectKvm(host, nodes);
    const after = await measure();
    expect(after).toMatchObject({ boot: before.boot, cpus, memoryKib: before.memoryKib + 256 * 1024 });
    expect(after.diskKib).toBeGreaterThan(before.diskKib + 900 * 1024);
  });

  test('suspended nodes resume with their memory', async () => {
    const saved = await writeData(lab);
    await lab.check('suspend');
    await expectKvm(host, []);
    await lab.check('resume');
    await expectKvm(host, nodes);
    expect(await readData(lab)).toEqual(saved);
  });

  // Last, because the memory of a node with a share cannot be saved.
  test('files pass through a share in both directions', async () => {
    const [fromHost, fromGuest] = [randomUUID(), randomUUID()];
    await shell(host, `mkdir shared; echo ${fromHost} >shared/in`);
    await editManifest({ shares: '{ host: shared, guest: /src, readonly: false }' });
    await lab.check('reload --shares meta');
    await expectKvm(host, nodes);
    expect(await lab.guest('meta', `echo ${fromGuest} >/src/out; cat /src/in`)).toBe(fromHost);
    expect(await shell(host, 'cat shared/out; stat -c %U shared/out')).toBe(`${fromGuest}\ntester`);
  });
});
