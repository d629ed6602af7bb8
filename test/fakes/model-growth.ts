import { fail, failure, ok } from '../../src/core/errors/result.ts';
import type { ImageInfo } from '../../src/core/image/facts.ts';
import type { Hypervisor } from '../../src/ports/backend.ts';
import { recordEffect, type ModelHost } from './model-host.ts';

const refuse = (node: string, command: string) =>
  Promise.resolve(fail(failure('vm_refused', { node, command, detail: 'beyond the limits of the VM' })));

/** Resize methods for a model host. They add only missing capacity and log one effect per CPU. */
export function modelGrowth(host: ModelHost): Pick<Hypervisor, 'plugCpus' | 'setMemory' | 'growDisk'> {
  return {
    plugCpus: (running, target) => {
      const vm = host.vms.get(target.uuid);
      if (vm === undefined) throw new Error(`CPUs for ${target.name}, which does not run`);
      while (vm.cpus < running.cpus) {
        if (vm.cpus >= vm.config.maxCpus) return refuse(target.name, 'device_add');
        const failures = recordEffect(host, `plug ${target.name} ${vm.cpus + 1}`);
        if (failures !== null) return Promise.resolve(fail(...failures));
        vm.cpus += 1;
      }
      return Promise.resolve(ok({ cpus: vm.cpus }));
    },
    setMemory: (running, target) => {
      const failures = recordEffect(host, `memory ${target.name}`);
      if (failures !== null) return Promise.resolve(fail(...failures));
      const vm = host.vms.get(target.uuid);
      if (vm === undefined) throw new Error(`memory for ${target.name}, which does not run`);
      const addedBytes = running.memoryBytes - vm.config.memoryBytes;
      if (addedBytes < 0 || addedBytes > vm.config.hotplugMemoryBytes) return refuse(target.name, 'qom-set');
      vm.memoryBytes = running.memoryBytes;
      return Promise.resolve(ok({ memoryBytes: vm.memoryBytes }));
    },
    growDisk: (running, { file }) => {
      const failures = recordEffect(host, `grow ${file}`);
      if (failures !== null) return Promise.resolve(fail(...failures));
      const facts = JSON.parse(host.files.get(file) ?? '') as ImageInfo;
      const virtualSizeBytes = Math.max(facts.virtualSizeBytes, running.sizeBytes);
      host.files.set(file, JSON.stringify({ ...facts, virtualSizeBytes }));
      return Promise.resolve(ok({ virtualSizeBytes }));
    },
  };
}
