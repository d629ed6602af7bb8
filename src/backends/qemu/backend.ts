// Assembles the QEMU backend. The contract of each method is documented in ports/backend.ts.
import { runIfLockHeld } from '../../core/state/permits.ts';
import type { Hypervisor } from '../../ports/backend.ts';
import { hotplugLimits } from './process/args.ts';
import { detectFeatures, probeAccelerator, readCachedAccelerator } from './host/capabilities.ts';
import { resumeVm, plugCpus, setMemory } from './monitor/control.ts';
import { setFaults } from './monitor/faults.ts';
import type { QemuHost } from './files.ts';
import {
  closeForwards,
  forwardPorts,
  forwardProblems,
  listForwards,
  servedSshRoute,
  unansweredPorts,
} from './network/forwards.ts';
import { importImage } from './storage/import.ts';
import { watchConsole } from './process/console-log.ts';
import { discardVm } from './process/launch.ts';
import { launchWithRelay } from './process/life-cycle.ts';
import { stopVm } from './process/stop.ts';
import { createNameServerCheck } from './network/name-servers.ts';
import { diskIdleMs, inspectVm, observeVm, findReplacedDisks, readVmExit } from './process/observe.ts';
import { listVms } from './process/process-table.ts';
import { savedVmMethods } from './storage/saved-vms.ts';
import { deleteSnapshot, exportImage, restoreSnapshot, takeSnapshot } from './storage/snapshots.ts';
import {
  convertImage,
  createImage,
  findFileSystem,
  growDisk,
  inspectImage,
  isBlankImage,
  isTruncatedImage,
  setBackingFile,
} from './storage/volumes.ts';

/**
 * Methods that change a lab first check that the lock is still held, either here (`runIfLockHeld`) or internally.
 * Their first parameter is the committed step. It carries the lock check and the requested values, such as `cpus`.
 */
export function qemuHypervisor(host: QemuHost): Hypervisor {
  return {
    features: (arch) => detectFeatures(arch, host),
    probeAccelerator: (request) => probeAccelerator(request, host),
    cachedAccelerator: (arch) => readCachedAccelerator(arch, host),
    hotplugLimits,
    checkNameServer: createNameServerCheck(),
    listVms: (pid) => listVms(host.processes, pid),
    inspectImage: (file) => inspectImage(file, host),
    isBlank: isBlankImage,
    isTruncated: isTruncatedImage,
    replacedDisks: (target, files) => findReplacedDisks(target, files, host.processes),
    fileSystem: (file) => findFileSystem(file, host),
    createOverlay: (permit, overlay) => createImage({ ...overlay, lock: permit }, host),
    setBackingFile: (permit, overlay) => runIfLockHeld(permit, () => setBackingFile(overlay, host)),
    createFirmwareVars: (permit, file, source) => convertImage({ file, source, lock: permit }, host),
    createDisk: (permit, disk) => createImage({ ...disk, base: null, lock: permit }, host),
    launch: (permit, config, canKill) => launchWithRelay(config, { lock: permit, canKill }, host),
    discard: (_permit, target) => discardVm(target, host.processes),
    cont: (permit, target, together) => runIfLockHeld(permit, () => resumeVm(target, together)),
    plugCpus: (permit, target) => runIfLockHeld(permit, () => plugCpus(target, permit.cpus)),
    setMemory: (permit, target) => runIfLockHeld(permit, () => setMemory(target, permit.memoryBytes, host)),
    setFaults: (lock, target, faults) => runIfLockHeld(lock, () => setFaults(target, faults)),
    growDisk: (permit, disk) => runIfLockHeld(permit, () => growDisk({ ...disk, sizeBytes: permit.sizeBytes }, host)),
    takeSnapshot: (permit, disk) => runIfLockHeld(permit, () => takeSnapshot(disk, host)),
    restoreSnapshot: (permit, file) => runIfLockHeld(permit, () => restoreSnapshot({ ...permit, file }, host)),
    deleteSnapshot: (permit, disk) =>
      runIfLockHeld(permit, () => deleteSnapshot({ ...disk, snapshot: permit.snapshot }, host)),
    exportImage: (request) => exportImage(request, host),
    importImage: (permit, request) => importImage(request, permit, host),
    stop: (permit, target, options) => stopVm(target, { ...permit, ...options }, host),
    forwardPorts: (permit, target, forwards) =>
      runIfLockHeld(permit, () => forwardPorts(target, forwards, permit, host)),
    closeForwards: (permit, target) => runIfLockHeld(permit, () => closeForwards(target, host)),
    observe: (target, options) => observeVm(target, { ...host, ...options }),
    inspectVm,
    diskIdleMs,
    watchConsole,
    listForwards,
    forwardProblems,
    unansweredPorts,
    servedSshRoute,
    readExitCause: readVmExit,
    ...savedVmMethods(host),
  };
}
