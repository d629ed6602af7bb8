// Wires the host's adapters to both ends of a remote lab.
import { dirname, join, resolve } from 'node:path';
import { ensureSocketDirectory } from '../../backends/process/runtime-files.ts';
import { ok, type Result } from '../../core/errors/result.ts';
import { remoteLabsDirectory } from '../../core/remote/record.ts';
import { isLabName, labDirectories, labPaths } from '../../core/state/paths.ts';
import type { GuestAccess } from '../../engine/guests/guest-access.ts';
import { createCheckouts } from '../../host/checkouts/checkouts.ts';
import { ensureDirectory } from '../../host/files/atomic-write.ts';
import { readPrivateFile } from '../../host/files/fs.ts';
import { createScriptFiles } from '../../host/files/scripts.ts';
import { createStepHost } from '../../host/provision/step-host.ts';
import type { ServerAccess } from '../../host/remote/ssh.ts';
import { createGuest } from '../../host/ssh/guest.ts';
import { createLabDirectory } from '../../host/state/lab-directory.ts';
import { userHome } from '../../host/state/layout.ts';
import { createClock, createIdentifiers } from '../../host/system/clock-ids.ts';
import { createPrograms } from '../../host/system/exec.ts';
import { system } from '../../host/system/platform.ts';
import { createTerminalApprover } from '../../host/system/prompt.ts';
import { createHostResources } from '../../host/system/resources.ts';
import { withScratchDirectory } from '../../host/system/scratch-directory.ts';
import type { Layout } from '../../ports/state.ts';
import { type Environment, type LabPorts, packageRoot } from '../environment.ts';
import type { LabKeys } from './protocol.ts';

export { createManifestFiles } from '../../host/project/manifest-files.ts';
export { copyPasswords, reclaimPasswords, setAsidePasswords } from '../../host/provision/passwords.ts';
export { readBuild } from '../../host/remote/build.ts';
export { type Channel, openChannel } from '../../host/remote/channel.ts';
export { inheritedKeyPrefix, removeKeys, writeKeys } from '../../host/state/remote-lab.ts';
export { retireConnection, type ServerAccess, startWorker } from '../../host/remote/ssh.ts';
export {
  type ChunkSource,
  receiveFile,
  receivePayload,
  withChunkSource,
  withNewFile,
} from '../../host/remote/transfer.ts';
export { openTunnel, type Tunnel } from '../../host/remote/tunnel.ts';
export { hasRequestedLock } from '../../host/state/wait-queue.ts';

type Env = Environment['env'];

const maxKeyFileBytes = 1024 * 1024;

/** The path is short, needs no quoting and depends on no variable, because SSH configurations and inventories hold it. */
function clientSocket(name: string): string {
  return `/tmp/paddock-${process.getuid?.() ?? 0}/paddock/servers/${name}`;
}

export function accessTo(
  server: string,
  { env, signal, streams }: Pick<Environment, 'env' | 'signal' | 'streams'>,
): ServerAccess {
  const socket = clientSocket(createIdentifiers().sha256(server).slice(0, 16));
  const onSlowStart = (text: string): void => {
    if (streams.stderr.isTTY === true) streams.stderr.write(text);
  };
  return { server, socket, env, signal, onSlowStart };
}

/** Creates the directory of the control sockets, and fails if another user could have planted one. */
export function prepareSockets({ socket }: ServerAccess): Result<void> {
  return ensureSocketDirectory(socket);
}

/** The ports that stay on the user's machine while an operation runs on the server. */
export function createClientPorts(
  { env, cwd, signal, approver, streams: { stdin, stderr } }: Environment,
  layout: Layout,
): Pick<LabPorts, 'approver' | 'scripts' | 'stepHost' | 'checkouts'> {
  return {
    checkouts: createCheckouts({ programs: createPrograms(), env, cwd, signal }, layout, system.createProcesses()),
    approver: approver ?? createTerminalApprover({ input: stdin, output: stderr, signal }),
    scripts: createScriptFiles(stdin),
    stepHost: createStepHost(createPrograms(), env, layout, join(packageRoot(), 'ansible')),
  };
}

/** The ports for sessions with the guests of a remote lab. */
export function createSessionPorts(
  { streams: { stdin, stdout, stderr } }: Environment,
  layout: Layout,
): Pick<GuestAccess, 'guest' | 'clock' | 'resources' | 'home' | 'layout'> {
  const clock = createClock();
  const guest = createGuest({
    programs: createPrograms(),
    processes: system.createProcesses(),
    clock,
    keysDirectory: layout.absolute(labDirectories.keys),
    socketPrefix: (uuid) => clientSocket(uuid.slice(0, 8)),
    scriptsDirectory: join(packageRoot(), 'qemu', 'guest'),
    terminal: { stdin: stdin.isTTY === true, stdout: stdout.isTTY === true, stderr: stderr.isTTY === true },
  });
  return { guest, clock, layout, resources: createHostResources(), home: createLabDirectory(layout) };
}

/** On a server: the directory of a client's lab. */
export function serverLabDirectory(env: Env, name: string): string {
  if (!isLabName(name)) throw new Error(`the client sent the invalid lab name ${JSON.stringify(name)}`);
  return join(userHome(env), remoteLabsDirectory, name);
}

export async function readLabKeys(home: string, inheritedKey: string | null): Promise<Result<LabKeys | null>> {
  const read = (path: string): Promise<Result<string | null>> =>
    readPrivateFile(resolve(home, path), { maxBytes: maxKeyFileBytes });
  const [login, knownHosts] = [await read(labPaths.loginKey), await read(labPaths.knownHosts)];
  const inherited = inheritedKey === null ? ok(null) : await read(join(labDirectories.keys, inheritedKey));
  if (!login.ok) return login;
  if (!knownHosts.ok) return knownHosts;
  if (!inherited.ok) return inherited;
  return ok(
    login.value === null
      ? null
      : { login: login.value, knownHosts: knownHosts.value ?? '', inherited: inherited.value },
  );
}

/** On a server: a temporary directory beside the lab directory. */
export async function withTransferDirectory<T>(
  home: string,
  work: (directory: string) => Promise<Result<T>>,
): Promise<Result<T>> {
  const parent = join(dirname(home), '.transfers');
  const created = await ensureDirectory(parent);
  return created.ok ? withScratchDirectory({ parent, prefix: '', processes: system.createProcesses() }, work) : created;
}
