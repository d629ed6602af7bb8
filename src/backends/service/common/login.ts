// Prepares an SSH login of the service. ssh runs in the directory of the sockets and gets relative paths, because it limits
// the length of some paths and expands characters in others.
import { rmSync, symlinkSync } from 'node:fs';
import { basename, dirname } from 'node:path';
import type { SshConnection, SshFiles } from '../../../core/guest/ssh.ts';
import { labPaths } from '../../../core/state/paths.ts';
import type { ForwardLogin } from '../../../ports/backend.ts';
import { ensureSocketDirectory } from '../../process/runtime-files.ts';

/** Deletes the control socket of an earlier login, and links to the keys beside it. Throws if that fails. */
export function prepareLogin(login: ForwardLogin): { readonly connection: SshConnection; readonly files: SshFiles } {
  const { socket, keysDirectory, inheritedKey } = login;
  if (!ensureSocketDirectory(socket).ok) throw new Error(`${dirname(socket)} is not a private directory`);
  const link = `${socket}k`;
  for (const path of [socket, link]) rmSync(path, { force: true });
  symlinkSync(keysDirectory, link);
  const keyFile = (name: string): string => `${basename(link)}/${name}`;
  return {
    connection: { ...login, ...(inheritedKey !== undefined && { inheritedKey: keyFile(inheritedKey) }) },
    files: { loginKey: keyFile(basename(labPaths.loginKey)), knownHosts: keyFile(basename(labPaths.knownHosts)) },
  };
}
