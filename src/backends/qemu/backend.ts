// Assembles the QEMU backend. The contract of each method is documented in ports/backend.ts.
import { runIfLockHeld } from '../../core/state/permits.ts';
import type { Hypervisor } from '../../ports/backend.ts';
import { hotplugLimits } from './args.ts';
import { detectFeatures, probeAccelerator, readCachedAccelerator } from './capabilities.ts';
import { resumeVm, plugCpus, setMemory } from './control.ts';
import type { QemuHost } from './files.ts';
import { forwardPorts, listForwards } from './forwards.ts';
import { discardVm } from './launch.ts';
import { launchWithRelay, stopWithRelay } from './life-cycle.ts';
import { checkNameServer, readResolverConfig } from './name-servers.ts';
import { inspectVm, observeVm, findReplacedDisks, readVmExit } from './observe.ts';
import { listVms } from './process-table.ts';
import { savedVmMethods } from './saved-vms.ts';
import { deleteSnapshot, exportImage, restoreSnapshot, takeSnapshot } from './snapshots.ts';
import { findShareProcesses, findShareServer, launchShareServer, stopShareServers } from './virtiofsd.ts';
import {
  convertImage,
  createImage,
  findFileSystem,
  growDisk,
  inspectImage,
  isBlankImage,
  isTruncatedImage,
  setBackingFile,
} from './volumes.ts';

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
    checkNameServer: () => checkNameServer(readResolverConfig()),
    listVms: () => listVms(host.processes),
    inspectImage: (file) => inspectImage(file, host),
    isBlank: isBlankImage,
    isTruncated: isTruncatedImage,
    replacedDisks: (target, files) => findReplacedDisks(target, files, host.processes),
    fileSystem: (file) => findFileSystem(file, host),
    createOverlay: (running, overlay) => createImage({ ...overlay, lock: running }, host),
    setBackingFile: (running, overlay) => runIfLockHeld(running, () => setBackingFile(overlay, host)),
    createFirmwareVars: (running, file, source) => convertImage({ file, source, lock: running }, host),
    createDisk: (running, disk) => createImage({ ...disk, base: null, lock: running }, host),
    launch: (running, config, canKill) => launchWithRelay(config, { lock: running, canKill }, host),
    discard: (_running, target) => discardVm(target, host.processes),
    shareServer: () => findShareServer(host),
    launchShare: (running, share) => runIfLockHeld(running, () => launchShareServer(share, host)),
    stopShares: (running, sockets) => runIfLockHeld(running, () => stopShareServers(sockets, host.processes)),
    servedShares: (sockets) => sockets.filter((socket) => findShareProcesses(socket, host.processes).length > 0),
    cont: (running, target, together) => runIfLockHeld(running, () => resumeVm(target, together)),
    plugCpus: (running, target) => runIfLockHeld(running, () => plugCpus(target, running.cpus)),
    setMemory: (running, target) => runIfLockHeld(running, () => setMemory(target, running.memoryBytes, host)),
    growDisk: (running, disk) =>
      runIfLockHeld(running, () => growDisk({ ...disk, sizeBytes: running.sizeBytes }, host)),
    takeSnapshot: (running, disk) => runIfLockHeld(running, () => takeSnapshot(disk, host)),
    restoreSnapshot: (running, file) => runIfLockHeld(running, () => restoreSnapshot({ ...running, file }, host)),
    deleteSnapshot: (running, disk) =>
      runIfLockHeld(running, () => deleteSnapshot({ ...disk, snapshot: running.snapshot }, host)),
    exportImage: (request) => exportImage(request, host),
    stop: (running, target, options) => stopWithRelay(target, { ...running, ...options }, host),
    forwardPorts: (running, target, forwards) =>
      runIfLockHeld(running, () => forwardPorts(target, forwards, running, host)),
    observe: (target) => observeVm(target, host),
    inspectVm,
    listForwards,
    readExitCause: readVmExit,
    ...savedVmMethods(host),
  };
}
