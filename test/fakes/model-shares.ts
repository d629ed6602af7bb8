import { basename } from 'node:path';
import { fail, ok } from '../../src/core/errors/result.ts';
import type { Hypervisor } from '../../src/ports/backend.ts';
import { recordEffect, type ModelHost, modelIdentity } from './model-host.ts';

/** Share servers for a model host. A file at the socket path represents the server process. */
export function modelShares(
  host: ModelHost,
): Pick<Hypervisor, 'shareServer' | 'launchShare' | 'stopShares' | 'servedShares'> {
  return {
    shareServer: () =>
      Promise.resolve(
        ok({
          executable: '/usr/lib/qemu/virtiofsd',
          kind: 'rust',
          supportsReadonly: false,
          asRoot: true,
          mapping: { kind: 'translate' },
        } as const),
      ),
    launchShare: (_running, share) => {
      const failures = recordEffect(host, `serve ${share.source} ${share.readonly ? 'readonly' : 'writable'}`);
      if (failures !== null) return Promise.resolve(fail(...failures));
      if (host.files.has(share.socket)) throw new Error(`a second server of ${share.socket}`);
      host.nextPid += 1;
      host.files.set(share.socket, share.source);
      return Promise.resolve(ok(modelIdentity(host.nextPid)));
    },
    stopShares: (_running, sockets) => {
      for (const socket of sockets.filter((each) => host.files.has(each))) {
        const failures = recordEffect(host, `unserve ${basename(socket)}`);
        if (failures !== null) return Promise.resolve(fail(...failures));
        host.files.delete(socket);
      }
      return Promise.resolve(ok(undefined));
    },
    servedShares: (sockets) => sockets.filter((socket) => host.files.has(socket)),
  };
}
