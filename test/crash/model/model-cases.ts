import type { Result } from '../../../src/core/errors/result.ts';
import { destroy, purge } from '../../../src/engine/commands/destroy.ts';
import { deleteDiskSnapshot, deleteRetainedDisk, restoreDisk } from '../../../src/engine/commands/disk.ts';
import type { EnginePorts } from '../../../src/engine/runtime/ports.ts';
import { restart, start, stop } from '../../../src/engine/commands/lifecycle.ts';
import { converge } from '../../../src/engine/commands/apply.ts';
import { deleteSnapshot } from '../../../src/engine/commands/snapshot.ts';
import { restoreSnapshot } from '../../../src/engine/commands/snapshot-restore.ts';
import { saveSnapshot } from '../../../src/engine/commands/snapshot-save.ts';
import { bringUp, type Lab, oneNode, stateRequest, twoNodes, upRequest } from '../../unit/engine/lab.ts';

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

const nothing = () => Promise.resolve();

const labSnapshot = { ...stateRequest(), name: 'base', diskOnly: false };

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
    name: 'start with a disk to reformat',
    before: async (it) => {
      await bringUp(it, oneNode);
      await stop(it.ports, stateRequest());
      it.host.guests.clear();
      it.host.damaged.add('data');
    },
    run: (ports) => start(ports, stateRequest()),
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
  { name: 'snapshot restore', before: resizedSinceSnapshot, run: (ports) => restoreSnapshot(ports, labSnapshot) },
  {
    name: 'snapshot delete',
    before: resizedSinceSnapshot,
    run: (ports) => deleteSnapshot(ports, labSnapshot),
    finished: ['snapshot_not_found'],
  },
  {
    name: 'purge',
    before: (it) => bringUp(it, twoNodes),
    run: (ports) => purge(ports, stateRequest()),
    // After a kill that follows the last commit, there is nothing to purge.
    finished: ['no_deployment'],
  },
];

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
