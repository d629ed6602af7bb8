import { basename } from 'node:path';
import { fail, ok } from '../../src/core/errors/result.ts';
import type { VmShare } from '../../src/ports/backend.ts';
import type { ShareServers } from '../../src/ports/shares.ts';
import { recordEffect, type ModelHost, modelIdentity } from './model-host.ts';

/** Marks a server that has had its only session. */
const sessionFile = (socket: string): string => `${socket}.connected`;

/** Connects a new VM to its servers. Returns the first socket on which no server listens, or null. */
export function connectShares({ files }: ModelHost, shares: readonly VmShare[]): string | null {
  const sockets = shares.filter((share) => share.transport === 'virtiofs').map(({ socket }) => socket);
  const unserved = sockets.find((socket) => !files.has(socket) || files.has(sessionFile(socket)));
  if (unserved !== undefined) return unserved;
  for (const socket of sockets) files.set(sessionFile(socket), '');
  return null;
}

/** Share servers for a model host. A file at the socket path represents the server process. */
export function modelShareServers(host: ModelHost): ShareServers {
  return {
    find: () =>
      Promise.resolve(
        ok({
          executable: '/usr/lib/qemu/virtiofsd',
          kind: 'rust',
          supportsReadonly: false,
          supportsUncachedMmap: true,
          supportsFileHandles: false,
          supportsMigration: false,
          openFileLimit: 524_288,
          asRoot: true,
          user: { uid: 0, gid: 0 },
          mapping: { kind: 'translate' },
          sandbox: { kind: 'own' },
        } as const),
      ),
    writtenFiles: () => [],
    launch: (_running, share) => {
      const failures = recordEffect(host, `serve ${share.source} ${share.readonly ? 'readonly' : 'writable'}`);
      if (failures !== null) return Promise.resolve(fail(...failures));
      if (host.files.has(share.socket)) throw new Error(`a second server of ${share.socket}`);
      host.nextPid += 1;
      host.files.set(share.socket, share.source);
      return Promise.resolve(ok(modelIdentity(host.nextPid)));
    },
    stop: (_running, sockets) => {
      for (const socket of sockets.filter((each) => host.files.has(each))) {
        const failures = recordEffect(host, `unserve ${basename(socket)}`);
        if (failures !== null) return Promise.resolve(fail(...failures));
        host.files.delete(socket);
      }
      for (const socket of sockets) host.files.delete(sessionFile(socket));
      return Promise.resolve(ok(undefined));
    },
    isInGitDirectory: (source) => source.split('/').includes('.git'),
    served: (sockets) => sockets.filter((socket) => host.files.has(socket)),
  };
}
