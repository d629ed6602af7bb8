import { createHash } from 'node:crypto';
import type { FrozenLab } from '../../src/core/copy/model.ts';

export const sha256 = (content: string | Uint8Array): string => createHash('sha256').update(content).digest('hex');

export const sampleUserData = '#cloud-config\npackages: [htop]\n';

const GiB = 2 ** 30;
const policy = () => ({
  envelope: { subnet: '10.10.10.0/24', user: 'dba', arch: 'native', image: 'u24:stable' },
  runtime: { accel: 'auto', network: 'user' },
});
const frozen = (digit: number, extension: string) => `frozen-${String(digit).repeat(32)}.${extension}`;

/** A frozen lab without memory. `db` has a data disk, forwards, user data, UEFI and a finished step. */
export function sampleFrozenLab(baseDigest = 'a'.repeat(64)): FrozenLab {
  const node = (name: string, order: number) => ({
    applied: {
      spec: {
        name,
        address: `10.10.10.1${order}`,
        cpus: 1,
        memoryBytes: GiB / 4,
        rootDiskBytes: GiB,
        disks: [],
        shares: [],
        aliases: [],
        image: 'local-mini',
        userDataSha256: null,
        control: order === 0,
      },
      specHash: '0'.repeat(64),
      protect: false,
      ports: [],
      order,
    },
    labSettings: policy(),
    machine: { type: 'pc-q35-7.2', arch: 'amd64', firmware: 'bios', accelerator: 'kvm', acceleratorReason: 'works' },
    image: { selector: 'local-mini', digest: `sha256:${baseDigest}` },
    instanceId: `00000000-0000-4000-8000-00000000000${order}`,
    wasRunning: true,
    disks: [{ disk: null, sizeBytes: GiB, marks: {}, file: frozen(order, 'qcow2') }],
    firmwareVars: null,
    userData: null,
    memory: null,
    revokedKeys: ['ssh-ed25519 AAAAC3NzaC1lZDI1NTE5AAAAIAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAA'],
    loginUid: 88,
    firstShareTag: 0,
  });
  const db = node('db', 1);
  Object.assign(db.applied.spec, {
    disks: [{ id: 'data', path: '/data', sizeBytes: 2 * GiB, fs: 'ext4', persistent: true }],
    aliases: ['pg.lab'],
    userDataSha256: sha256(sampleUserData),
  });
  db.applied.ports.push(
    { hostAddress: '127.0.0.1', hostPort: 8080, guestPort: 80 },
    { hostAddress: '127.0.0.1', hostPort: 0, guestPort: 5432 },
  );
  db.disks.push({ disk: 'data', sizeBytes: 2 * GiB, marks: {}, file: frozen(2, 'qcow2') });
  db.machine.firmware = 'uefi';
  Object.assign(db, {
    firmwareVars: frozen(3, 'vars'),
    userData: frozen(4, 'user-data'),
    provisioning: {
      results: [{ step: 'packages', digest: 'b'.repeat(32), status: 'done', at: '2026-01-01T00:00:00.000Z' }],
    },
  });
  return {
    ...policy(),
    control: 'meta',
    groups: [{ name: 'pg', nodes: ['db'] }],
    macSeed: '00000000-0000-4000-8000-0000000000ff',
    nodes: [node('meta', 0), db],
  };
}
