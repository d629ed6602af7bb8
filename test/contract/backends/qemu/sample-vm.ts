import { createHash } from 'node:crypto';
import type { Uuid } from '../../../../src/core/base/primitives.ts';
import type { VmConfig } from '../../../../src/ports/backend.ts';

export const sampleUuid = '8f14e45f-ceea-467f-a8d5-0123456789ab' as Uuid;

export function sha256(text: string): string {
  return createHash('sha256').update(text, 'utf8').digest('hex');
}

/** A small amd64 VM with one data disk. Tests override the fields that they need. */
export const sampleVm: VmConfig = {
  name: 'node-1',
  image: 'd13',
  address: '10.10.10.7',
  uuid: sampleUuid,
  machine: {
    type: 'pc-q35-7.2',
    arch: 'amd64',
    firmware: 'bios',
    accelerator: 'tcg',
    acceleratorReason: 'software emulation',
  },
  cpus: 2,
  maxCpus: 4,
  memoryBytes: 1024 * 1024 * 1024,
  hotplugMemoryBytes: 0,
  rootDisk: '/lab/nodes/node-1-8f14e45f/root.qcow2',
  dataDisks: [{ file: '/lab/disks/d1.qcow2', serial: 'data' }],
  shares: [],
  seed: '/lab/nodes/node-1-8f14e45f/seed.img',
  firmware: null,
  features: { freePageReporting: false },
  management: { mac: '52:54:aa:bb:cc:0b', sshPort: 40122, forwards: [] },
  nics: [{ id: 'private', mac: '52:54:aa:bb:cd:0b', transport: 'switch', socket: '/run/meta.net' }],
  serialLog: '/lab/nodes/node-1-8f14e45f/serial.log',
  logFile: '/lab/nodes/node-1-8f14e45f/qemu.log',
  sockets: {
    monitor: '/run/p/8f14e45f/m',
    probe: '/run/p/8f14e45f/p',
    console: '/run/p/8f14e45f/c',
    lock: '/run/p/8f14e45f/l',
  },
};
