// Wires the host, QEMU and guest adapters to the engine's ports.
import { existsSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { createLabSwitch } from '../backends/network/lab-switch.ts';
import { ensureSocketDirectory } from '../backends/process/runtime-files.ts';
import { qemuHypervisor } from '../backends/qemu/backend.ts';
import { hasFirmware } from '../backends/qemu/host/capabilities.ts';
import { qemuConsole } from '../backends/qemu/process/console.ts';
import { qemuRootShell } from '../backends/qemu/process/root-shell.ts';
import { createLabService } from '../backends/service-client/lab-service.ts';
import { createShareServers } from '../backends/shares/servers.ts';
import { createShareWatchers } from '../backends/shares/watchers.ts';
import { labDirectories } from '../core/state/paths.ts';
import { createArchives } from '../host/archive/archives.ts';
import { createCheckouts } from '../host/checkouts/checkouts.ts';
import { createScriptFiles } from '../host/files/scripts.ts';
import { createFrozenFiles } from '../host/images/frozen-files.ts';
import { createImageStore } from '../host/images/store.ts';
import { createTemplateStore } from '../host/images/templates.ts';
import { createHostNetwork } from '../host/network/devices.ts';
import { createManifestFiles } from '../host/project/manifest-files.ts';
import { createStepHost } from '../host/provision/step-host.ts';
import { createGuest } from '../host/ssh/guest.ts';
import { createGuestRecords } from '../host/state/guest-records.ts';
import { createLabDirectory, socketDirectory } from '../host/state/lab-directory.ts';
import { labLocations } from '../host/state/layout.ts';
import { createLogFiles } from '../host/state/logs.ts';
import { createNodeFiles } from '../host/state/node-files.ts';
import { createWaitQueue } from '../host/state/wait-queue.ts';
import { createClock } from '../host/system/clock-ids.ts';
import { createPrograms } from '../host/system/exec.ts';
import { createHostPackages } from '../host/system/packages.ts';
import { createTerminalApprover } from '../host/system/prompt.ts';
import { createHostResources } from '../host/system/resources.ts';
import { type Environment, type LabPorts, packageRoot } from './environment.ts';

// These adapters change the host as root. They are not among the engine's ports, so no lab command can reach them.
export { readHostsFile, rewriteScript } from '../host/network/hosts-file.ts';
export { dropPrivileges, type RootShell, rootShell } from '../host/system/privileges.ts';

export { copyPasswords } from '../host/provision/passwords.ts';
export { inspectPath, listNames, runRuby, withEmptyDirectory } from '../host/project/ruby.ts';
export { hasRequestedLock } from '../host/state/wait-queue.ts';
export { describeAnsible } from '../host/ansible/run.ts';
export { isTrackedByGit } from '../host/git/repository.ts';
export { listLinks } from '../host/project/links.ts';
export { openCaptureFile } from '../host/network/capture-file.ts';
export { isLeftover, newScratchPath, type ScratchLocation } from '../host/system/scratch-directory.ts';

export interface HostInfo {
  readonly searchPath: string;
  /** The directory of Paddock's bundles. */
  readonly bundles: string;
  readonly platform: 'darwin' | 'linux';
  readonly arch: 'arm64' | 'amd64';
}

/** Creates the adapters that act on the host, on QEMU and on guests. */
export function createAdapters(
  { env, cwd, fetchDirectory = cwd, signal, approver, streams: { stdin, stdout, stderr } }: Environment,
  { layout, processes }: Pick<LabPorts, 'layout' | 'processes'>,
  host: HostInfo,
): Omit<LabPorts, 'version' | 'events' | 'layout' | 'identifiers' | 'processes' | 'routing' | 'store' | 'otherLabs'> {
  const programs = createPrograms();
  const clock = createClock();
  const assets = join(packageRoot(), 'qemu');
  const { bundles } = host;
  const qemuHost = { ...host, programs, processes, cache: layout.cache };
  const hypervisor = qemuHypervisor(qemuHost);
  const hostNetwork = createHostNetwork({ programs, platform: host.platform, home: layout.home });
  return {
    clock,
    hypervisor,
    labService: createLabService(socketDirectory(layout), qemuHost),
    labSwitch: createLabSwitch({ processes, bundles, hostNetwork, directory: socketDirectory(layout) }),
    shareServers: createShareServers(qemuHost),
    shareWatchers: createShareWatchers({ env, bundles, processes, labs: labLocations(env) }),
    images: createImageStore({
      env,
      folder: layout.cache,
      recipes: join(assets, 'images'),
      hostArch: host.arch,
      programs,
      clock,
      processes,
      inspect: (file) => hypervisor.inspectImage(file),
    }),
    templates: createTemplateStore({ folder: layout.cache, processes }, env),
    guest: createGuest({
      programs,
      processes,
      clock,
      keysDirectory: layout.absolute(labDirectories.keys),
      socketPrefix(uuid) {
        const { monitor } = layout.sockets(uuid);
        const directory = dirname(monitor);
        return existsSync(directory) && ensureSocketDirectory(monitor).ok ? join(directory, uuid.slice(0, 8)) : null;
      },
      scriptsDirectory: join(assets, 'guest'),
      terminal: { stdin: stdin.isTTY === true, stdout: stdout.isTTY === true, stderr: stderr.isTTY === true },
    }),
    stepHost: createStepHost(programs, env, layout, join(packageRoot(), 'ansible')),
    checkouts: createCheckouts({ programs, env, cwd: fetchDirectory, signal }, layout, processes),
    packages: createHostPackages({
      ...host,
      programs,
      hasFirmware: (arch) => hasFirmware(arch, host),
      isRoot: process.getuid?.() === 0,
    }),
    nodeFiles: createNodeFiles({ layout, programs }),
    resources: createHostResources(),
    hostNetwork,
    lockQueue: createWaitQueue(layout),
    home: createLabDirectory(layout),
    frozen: createFrozenFiles(layout, processes),
    approver: approver ?? createTerminalApprover({ input: stdin, output: stderr, signal }),
    manifests: createManifestFiles(stdin, { directory: layout.cache, isWritable: true }),
    archives: createArchives({ programs, processes }),
    guestRecords: createGuestRecords(layout.home),
    logs: createLogFiles(),
    scripts: createScriptFiles(stdin),
    rootShell: qemuRootShell({ input: stdin, output: stdout }),
    console: qemuConsole({ input: stdin, output: stdout }),
  };
}
