import { ok, type Result } from '../../../src/core/errors/result.ts';
import { destroy, purge } from '../../../src/engine/lifecycle/destroy.ts';
import { deleteDiskSnapshot, deleteRetainedDisk, restoreDisk } from '../../../src/operations/disk/disk.ts';
import { importDisk } from '../../../src/operations/disk/import.ts';
import type { EnginePorts } from '../../../src/engine/runtime/ports.ts';
import { restart, resume, start, stop, suspend } from '../../../src/engine/lifecycle/lifecycle.ts';
import { converge } from '../../../src/engine/converge/converge.ts';
import { deleteSnapshot } from '../../../src/operations/snapshot/snapshot.ts';
import { restoreSnapshot } from '../../../src/operations/snapshot/restore.ts';
import { saveSnapshot } from '../../../src/operations/snapshot/save.ts';
import { modelFeatures } from '../../fakes/model-hypervisor.ts';
import { cachedRecreate, cachedUp } from '../../unit/engine/cached-lab.ts';
import { copyInto, freeze, otherLab, sendFrozen } from '../../unit/engine/copy.ts';
import { bringUp, type Lab, oneNode, stateRequest, twoNodes, upRequest, valueOf } from '../../unit/engine/lab.ts';

/** A command to kill on the model host. Each mutating command needs one entry. */
export interface ModelCase {
  readonly name: string;
  /** Puts a new lab in the command's starting state. */
  readonly before: (it: Lab) => Promise<unknown>;
  readonly run: (ports: EnginePorts) => Promise<Result<{ readonly status: string }>>;
  /** Reason codes that the rerun may fail with if the killed run had finished its work. */
  readonly finished?: readonly string[];
}

/** Enough memory to allow hotplug. */
const roomy = twoNodes.replace('256MiB', '512MiB');
const larger = twoNodes.replace('vm_cpu: 1, vm_mem: 256MiB, vm_disk: 1GiB', 'vm_cpu: 3, vm_mem: 1GiB, vm_disk: 2GiB');
const fewerCpus = larger.replace('vm_cpu: 3', 'vm_cpu: 2').replace('size: 1GiB', 'size: 4GiB');

const withVariable = (line: string) => `${oneNode}      ${line}\n`;
const forwarding = withVariable('vm_ports: ["8080:80"]');
const sharing = withVariable('vm_shares: [{ host: /srv/a, guest: /mnt/a }]');

const withDisks = (added: string, more = '') => `all:
  vars: { vm_image: local-mini, vm_mem: 256MiB }
  hosts:
    10.10.10.10: { nodename: meta, vm_disks: [{ path: /data, size: 1GiB }, ${added}], ${more} }
`;
const addedDisks = '{ path: /added, size: 1GiB, persistent: true }, { name: wal, size: 1GiB, fs: none }';
const extended = withDisks(addedDisks, 'vm_nics: [dmz], vm_cpu: 3').replace('1GiB', '2GiB');

async function extendedSinceSnapshot(it: Lab): Promise<void> {
  await bringUp(it, withDisks(''));
  valueOf(await saveSnapshot(it.ports, labSnapshot));
  valueOf(await converge(it.ports, upRequest(extended, { command: 'reload' })));
}

const nothing = () => Promise.resolve();

const labSnapshot = { ...stateRequest(), name: 'base', diskOnly: false };

const complete = async (running) => {
  const result = await running;
  return result.ok ? ok({ status: 'complete' }) : result;
};

/** The model cases share this description, because the source is always the same. */
let frozenSource;

async function receiveFrozen(it: Lab): Promise<void> {
  const source = otherLab();
  await bringUp(source, twoNodes);
  frozenSource = await sendFrozen(source, it);
}

export const modelCases: readonly ModelCase[] = [
  { name: 'up', before: nothing, run: (ports) => converge(ports, upRequest(twoNodes)) },
  {
    name: 'start',
    before: async (it) => {
      await bringUp(it, twoNodes);
      await stop(it.ports, stateRequest());
    },
    run: (ports) => start(ports, stateRequest()),
  },
  { name: 'freeze', before: (it) => bringUp(it, twoNodes), run: (ports) => complete(freeze(ports)) },
  {
    name: 'freeze a snapshot',
    before: async (it) => {
      await bringUp(it, twoNodes);
      await saveSnapshot(it.ports, labSnapshot);
    },
    run: (ports) => complete(freeze(ports, { snapshot: 'base' })),
  },
  { name: 'copy', before: receiveFrozen, run: (ports) => copyInto(ports, frozenSource), finished: ['lab_not_empty'] },
  {
    name: 'first start of a copy',
    before: async (it) => {
      await receiveFrozen(it);
      valueOf(await copyInto(it.ports, frozenSource));
    },
    run: (ports) => start(ports, stateRequest()),
  },
  { name: 'stop', before: (it) => bringUp(it, twoNodes), run: (ports) => stop(ports, stateRequest()) },
  { name: 'restart', before: (it) => bringUp(it, twoNodes), run: (ports) => restart(ports, stateRequest()) },
  {
    name: 'reload',
    before: (it) => bringUp(it, twoNodes),
    run: (ports) => converge(ports, upRequest(twoNodes, { command: 'reload' })),
  },
  {
    name: 'recreate',
    before: (it) => bringUp(it, oneNode),
    run: (ports) => converge(ports, upRequest(oneNode, { command: 'recreate' })),
  },
  {
    name: 'recreate from the cache',
    before: (it) => cachedUp(it.ports, oneNode),
    run: (ports) => cachedRecreate(ports, oneNode, { deletePersistent: true }),
  },
  {
    name: 'resize',
    before: (it) => bringUp(it, roomy),
    run: (ports) => converge(ports, upRequest(larger, { command: 'resize' })),
  },
  {
    name: 'resize by a restart',
    before: (it) => bringUp(it, larger),
    run: (ports) => converge(ports, upRequest(fewerCpus, { command: 'resize' })),
  },
  {
    name: 'resize of stopped nodes',
    before: async (it) => {
      await bringUp(it, roomy);
      await stop(it.ports, stateRequest());
    },
    run: (ports) => converge(ports, upRequest(larger, { command: 'resize' })),
  },
  { name: 'destroy', before: (it) => bringUp(it, twoNodes), run: (ports) => destroy(ports, stateRequest()) },
  { name: 'disk restore', before: withSnapshot, run: (ports) => restoreDisk(ports, ofSnapshot()) },
  ...['/', '/data'].map((path) => ({
    name: `disk import to ${path}`,
    before: withSnapshot,
    run: (ports) => importDisk(ports, { ...ofSnapshot(), path, file: '/tmp/disk.qcow2' }),
  })),
  {
    name: 'disk delete-snapshot',
    before: withSnapshot,
    run: (ports) => deleteDiskSnapshot(ports, ofSnapshot()),
    // After a late kill, the snapshot is already deleted.
    finished: ['unknown_snapshot'],
  },
  {
    name: 'disk delete',
    before: async (it) => {
      await bringUp(it, twoNodes);
      await destroy(it.ports, stateRequest({ scope: ['meta'] }));
    },
    run: (ports) => deleteRetainedDisk(ports, ofSnapshot()),
    // After a kill that follows the last commit, the disk is already deleted.
    finished: ['unknown_disk'],
  },
  {
    name: 'up with a disk to reformat',
    before: async (it) => {
      await bringUp(it, oneNode);
      await stop(it.ports, stateRequest());
      it.host.guests.clear();
      it.host.damaged.add('data');
    },
    run: (ports) => converge(ports, upRequest(oneNode, { resetCorruptDisks: true })),
  },
  {
    name: 'snapshot save',
    before: async (it) => {
      await bringUp(it, twoNodes);
      await stop(it.ports, stateRequest({ scope: ['node-1'] }));
    },
    run: (ports) => saveSnapshot(ports, labSnapshot),
    finished: ['snapshot_name_taken'],
  },
  {
    name: 'snapshot save with a 9p share',
    before: (it) => {
      it.host.files.set('/srv/a', 'folder');
      return bringUp(it, sharing.replace('/mnt/a', '/mnt/a, transport: 9p'));
    },
    run: (ports) => saveSnapshot(ports, labSnapshot),
    finished: ['snapshot_name_taken'],
  },
  { name: 'snapshot restore', before: resizedSinceSnapshot, run: (ports) => restoreSnapshot(ports, labSnapshot) },
  {
    name: 'snapshot delete',
    before: resizedSinceSnapshot,
    run: (ports) => deleteSnapshot(ports, labSnapshot),
    finished: ['snapshot_not_found'],
  },
  { name: 'suspend', before: (it) => bringUp(it, twoNodes), run: (ports) => suspend(ports, stateRequest()) },
  { name: 'resume', before: suspended, run: (ports) => resume(ports, stateRequest()) },
  {
    name: 'forced stop of suspended nodes',
    before: suspended,
    run: (ports) => stop(ports, stateRequest({ force: true })),
  },
  {
    name: 'up with a new peer',
    before: (it) => bringUp(it, oneNode),
    run: (ports) => converge(ports, upRequest(twoNodes, { scope: ['node-1'] })),
  },
  {
    name: 'up with a new port forward',
    before: (it) => bringUp(it, oneNode),
    run: (ports) => converge(ports, upRequest(forwarding)),
  },
  {
    name: 'up that removes a port forward',
    before: (it) => bringUp(it, forwarding),
    run: (ports) => converge(ports, upRequest(oneNode)),
  },
  {
    name: 'reload with a new share',
    before: (it) => {
      it.host.files.set('/srv/a', 'folder');
      return bringUp(it, oneNode);
    },
    run: (ports) => converge(ports, upRequest(sharing, { command: 'reload', shares: true })),
  },
  {
    name: 'up with other destinations',
    before: (it) => bringUp(it, withVariable('vm_internet: [a.test]')),
    run: (ports) => converge(ports, upRequest(withVariable('vm_internet: [b.test]'))),
  },
  {
    name: 'reload with a new NIC',
    before: (it) => bringUp(it, oneNode),
    run: (ports) => converge(ports, upRequest(withVariable('vm_nics: [dmz]'), { command: 'reload' })),
  },
  {
    name: 'reload with new disks, a NIC and sizes',
    before: (it) => bringUp(it, withDisks('')),
    run: (ports) => converge(ports, upRequest(extended, { command: 'reload' })),
  },
  {
    name: 'restore that detaches disks',
    before: extendedSinceSnapshot,
    run: (ports) => restoreSnapshot(ports, labSnapshot),
  },
  {
    name: 'reload that reattaches and grows disks',
    before: async (it) => {
      await extendedSinceSnapshot(it);
      valueOf(await restoreSnapshot(it.ports, labSnapshot));
    },
    run: (ports) => converge(ports, upRequest(withDisks(addedDisks.replaceAll('1GiB', '3GiB')), { command: 'reload' })),
  },
  { name: 'up with UEFI', before: nothing, run: (ports) => converge(withUefi(ports), upRequest(oneNode)) },
  {
    name: 'destroy with UEFI',
    before: (it) => bringUp({ ...it, ports: withUefi(it.ports) }, oneNode),
    run: (ports) => destroy(ports, stateRequest()),
  },
  {
    name: 'purge',
    before: (it) => bringUp(it, twoNodes),
    run: (ports) => purge(ports, stateRequest()),
    // After a kill that follows the last commit, there is nothing to purge.
    finished: ['no_deployment'],
  },
];

/** The same host, with UEFI firmware and images that need it. */
function withUefi<Ports extends EnginePorts>(ports: Ports): Ports {
  const { hypervisor, images } = ports;
  const firmwares = [{ code: '/code', codeFormat: 'raw', varsTemplate: '/vars', varsBytes: 2 ** 17 }];
  const resolve = async (selector, arch) => ok({ ...valueOf(await images.resolve(selector, arch)), boot: 'uefi' });
  return {
    ...ports,
    hypervisor: { ...hypervisor, features: () => Promise.resolve(ok({ ...modelFeatures, firmwares })) },
    images: { ...images, resolve },
  };
}

async function suspended(it: Lab): Promise<void> {
  await bringUp(it, twoNodes);
  valueOf(await suspend(it.ports, stateRequest()));
}

async function resizedSinceSnapshot(it: Lab): Promise<void> {
  await bringUp(it, roomy);
  await saveSnapshot(it.ports, labSnapshot);
  await converge(it.ports, upRequest(larger, { command: 'resize' }));
}

/** A stopped node whose data disk holds a snapshot. */
async function withSnapshot(it: Lab): Promise<void> {
  await bringUp(it, oneNode);
  await stop(it.ports, stateRequest());
  const [file = '', text = ''] = [...it.host.files].find(([name]) => name.includes('/disks/')) ?? [];
  const snapshots = [{ name: 'old', takenAt: '2025-12-31T00:00:00.000Z' }];
  it.host.files.set(file, JSON.stringify({ ...(JSON.parse(text) as object), snapshots }));
}

function ofSnapshot() {
  const signal = new AbortController().signal;
  return { node: 'meta', path: '/data', snapshot: 'old', yes: true, signal } as const;
}
