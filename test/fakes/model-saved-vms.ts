import { fail, failure, ok } from '../../src/core/errors/result.ts';
import { labPaths } from '../../src/core/state/paths.ts';
import type { SavedVms, VmTarget } from '../../src/ports/backend.ts';
import { type ModelHost, recordEffect } from './model-host.ts';

const takenAt = '2026-01-01T00:00:00.000Z';

/** Saved VMs of a model host. A test can set `contents` on an image and `memory` on a VM, and both are saved. */
export function modelSavedVms(host: ModelHost): SavedVms<VmTarget> {
  const image = (file) => JSON.parse(host.files.get(file) ?? '{"snapshots":[]}');
  const update = (file, changes) => host.files.set(file, JSON.stringify({ ...image(file), ...changes }));
  const snapshotOf = (file, tag) => image(file).snapshots.find(({ name }) => name === tag);
  const otherSnapshots = (file, tag) => image(file).snapshots.filter(({ name }) => name !== tag);
  const dataOf = ({ virtualSizeBytes, contents }) => ({ virtualSizeBytes, contents });
  const memoryFile = ({ directory, tag }) => labPaths.savedMemory(directory, tag);
  const effect = async (name, act) => {
    const failures = recordEffect(host, name);
    return failures === null ? act() : fail(...failures);
  };
  return {
    memoryBlockers: async () => ok([]),
    pause: (_running, { name, uuid }, together = (action) => action()) =>
      together(() =>
        effect(`pause ${name}`, () => {
          if (!host.vms.has(uuid)) return fail(failure('vm_unreachable', { node: name, detail: 'no listener' }));
          host.vms.get(uuid).state = 'paused';
          return ok(undefined);
        }),
      ),
    terminate: (_running, { name, uuid }) => effect(`terminate ${name}`, () => ok(host.vms.delete(uuid))),
    saveVm: (_running, { name, uuid }, request) =>
      effect(`save ${name}`, () => {
        const { tag, disks, contents } = request;
        const vm = host.vms.get(uuid);
        if (vm !== undefined) vm.state = 'paused';
        for (const file of disks)
          update(file, { snapshots: [...otherSnapshots(file, tag), { name: tag, takenAt, ...dataOf(image(file)) }] });
        if (vm === undefined || contents === 'disks') return ok({ tag, memory: null });
        const { memory, hasUnmountedShares, config } = vm;
        if (!hasUnmountedShares && config.shares.some(({ transport }) => transport === '9p'))
          throw new Error(`${name} is saved with a mounted 9p share`);
        host.files.set(memoryFile(request), JSON.stringify({ memory, hasUnmountedShares }));
        return ok({ tag, memory: { hardware: hardwareOf(vm), qemuVersion: '7.2.22', sizeBytes: vm.memoryBytes / 4 } });
      }),
    inspectSavedVm: async (files, memory) => {
      const saved = files.disks.filter((file) => snapshotOf(file, files.tag) !== undefined);
      const lostMemory = memory === null || host.files.has(memoryFile(files)) ? [] : [memoryFile(files)];
      return ok({
        missing: [...files.disks.filter((file) => !saved.includes(file)), ...lostMemory],
        changed: saved.filter(
          (file) => JSON.stringify(dataOf(image(file))) !== JSON.stringify(dataOf(snapshotOf(file, files.tag))),
        ),
      });
    },
    revertDisks: ({ node, uuid }, { disks, tag }) =>
      effect(`revert ${node}`, () => {
        if (host.vms.has(uuid)) throw new Error(`the disks of ${node} are in use`);
        for (const file of disks) update(file, dataOf(snapshotOf(file, tag)));
        return ok(undefined);
      }),
    loadMemory: (_running, { name, uuid }, request) =>
      effect(`load ${name}`, () => {
        const vm = host.vms.get(uuid);
        if (!vm.awaitsMemory) throw new Error(`${name} does not expect memory`);
        const { cpus, memoryBytes } = request.memory.hardware;
        Object.assign(vm, { cpus, memoryBytes, awaitsMemory: false }, JSON.parse(host.files.get(memoryFile(request))));
        return ok(undefined);
      }),
    freezeVm: ({ node }, { directory, disks, tag, savedAs }) =>
      effect(`freeze ${node}`, () => {
        const layers = disks.map((_file, index) => labPaths.savedLayer(directory, tag, index));
        for (const [index, layer] of layers.entries())
          host.files.set(layer, JSON.stringify({ contents: snapshotOf(disks[index], savedAs).contents }));
        return ok({ layers, firmwareVars: null });
      }),
    deleteSavedVm: (_running, { name }, files) =>
      effect(`unsave ${name}`, () => {
        host.files.delete(memoryFile(files));
        const disks = [...files.disks, ...(files.detachedDisks ?? [])];
        for (const index of disks.keys()) host.files.delete(labPaths.savedLayer(files.directory, files.tag, index));
        for (const file of disks.filter((disk) => host.files.has(disk)))
          update(file, { snapshots: otherSnapshots(file, files.tag) });
        return ok(undefined);
      }),
  };
}

function hardwareOf({ cpus, memoryBytes, config }) {
  const { cpus: bootCpus, memoryBytes: bootMemoryBytes, maxCpus, hotplugMemoryBytes } = config;
  return { bootCpus, cpus, maxCpus, bootMemoryBytes, memoryBytes, hotplugMemoryBytes, balloon: false };
}
