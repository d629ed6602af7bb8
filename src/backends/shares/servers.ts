// Assembles the share servers. The contract of each method is documented in ports/shares.ts.
import { runIfLockHeld } from '../../core/state/permits.ts';
import { isInGitDirectory } from '../../host/git/directories.ts';
import type { ShareServers } from '../../ports/shares.ts';
import type { QemuHost } from '../qemu/files.ts';
import { findShareServer } from './virtiofsd-probe.ts';
import { findShareProcesses, launchShareServer, stopShareServers } from './virtiofsd.ts';

export function createShareServers(host: QemuHost): ShareServers {
  return {
    find: () => findShareServer(host),
    launch: (permit, share) => runIfLockHeld(permit, () => launchShareServer(share, host)),
    stop: (permit, sockets) => runIfLockHeld(permit, () => stopShareServers(sockets, host.processes)),
    served: (sockets) => sockets.filter((socket) => findShareProcesses(socket, host.processes).length > 0),
    writtenFiles: (socket) =>
      findShareProcesses(socket, host.processes)
        .flatMap(({ identity }) => host.processes.openFiles(identity.pid) ?? [])
        // The server also has its log, its pid file and the guest's memory, which counts as deleted.
        .filter(
          ({ path, writer }) =>
            writer !== undefined && !/\/[12]$/u.test(writer) && !/\.fs\d+\.pid$| \(deleted\)$/u.test(path),
        ),
    isInGitDirectory,
  };
}
