import { expect, it } from 'vitest';
import { machineProfiles } from '../../../../src/backends/qemu/host/features.ts';
import { vmArgv } from '../../../../src/backends/qemu/process/args.ts';
import { shareSocket, shareTag } from '../../../../src/core/shares/model.ts';
import { sampleVm } from './sample-vm.ts';
import { positionOf } from '../../../fakes/position.ts';

const shares = [{ transport: 'virtiofs', tag: shareTag(0), socket: '/run/p/a,b.fs0' }] as const;

it('offers the event index to saved memory, whose guest may be using it', () => {
  const words = vmArgv({ ...sampleVm, shares, awaitsMemory: true }, machineProfiles.amd64);
  expect(words.find((word) => word.includes('vhost-user-fs-pci'))).not.toContain('event_idx');
});

it('adds a device per share and shares all guest memory with virtiofsd, including hotplugged memory', () => {
  const words = vmArgv({ ...sampleVm, shares, hotplugMemoryBytes: 2 ** 30 }, machineProfiles.amd64);
  expect(words).toContain('socket,id=share0,path=/run/p/a,,b.fs0');
  expect(words).toContain(
    '{"driver":"vhost-user-fs-pci","id":"device-share0","chardev":"share0","tag":"paddock-share-0","event_idx":false}',
  );
  const memory = words.filter((word) => word.includes('memory-backend-')).map((word) => JSON.parse(word) as object);
  expect(memory).toEqual([
    { 'qom-type': 'memory-backend-memfd', id: 'ram', size: 2 ** 30, share: true },
    { 'qom-type': 'memory-backend-memfd', id: 'growth', size: 2 ** 30, share: true, reserve: false },
  ]);
  expect(words[positionOf(words, '-machine') + 1]).toMatch(/,memory-backend=ram$/u);
});

it('serves 9p shares from QEMU without shared memory', () => {
  const served = [
    { transport: '9p', tag: shareTag(0), source: '/srv/a,b', readonly: true },
    { transport: '9p', tag: shareTag(1), source: '/srv/c', readonly: false },
  ] as const;
  const words = vmArgv({ ...sampleVm, shares: served, hotplugMemoryBytes: 2 ** 30 }, machineProfiles.amd64);
  const common = 'security_model=none,multidevs=remap';
  expect(words).toContain(`local,id=share0,path=/srv/a,,b,${common},readonly=on`);
  expect(words).toContain(`local,id=share1,path=/srv/c,${common},readonly=off`);
  expect(words).toContain(
    '{"driver":"virtio-9p-pci","id":"device-share0","fsdev":"share0","mount_tag":"paddock-share-0"}',
  );
  expect(words.join(' ')).not.toContain('memfd');
});

it('puts share sockets next to the VM sockets', () => {
  expect(shareSocket({ monitor: '/run/p/8f14e45f.qmp' }, 3)).toBe('/run/p/8f14e45f.fs3');
});

it('puts twins behind a bridge, and leaves the other devices as they are', () => {
  const twin = { transport: 'virtiofs', tag: 'paddock-git-0', socket: '/run/p/a.fs8', isTwin: true } as const;
  const second = { ...shares[0], tag: shareTag(1) };
  const devices = (all) =>
    vmArgv({ ...sampleVm, shares: all }, machineProfiles.amd64).filter((word) => word.startsWith('{'));
  const [before, after] = [devices([...shares, second]), devices([...shares, twin, second])];
  expect(after.filter((word) => before.includes(word))).toEqual(before);
  expect(after.filter((word) => !before.includes(word)).map((word) => JSON.parse(word))).toMatchObject([
    { driver: 'pci-bridge', id: 'twins', addr: '3.4' },
    { tag: 'paddock-git-0', bus: 'twins', addr: '1.0' },
  ]);
});
