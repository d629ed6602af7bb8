import { listVms } from '../../src/backends/qemu/process/process-table.ts';

/** Replaces the process table and lets the QEMU backend list the VMs in it. */
export function withProcesses(ports, overrides) {
  const processes = { ...ports.processes, ...overrides };
  return { ...ports, processes, hypervisor: { ...ports.hypervisor, listVms: () => listVms(processes) } };
}
