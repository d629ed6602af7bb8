// Finds virtiofsd, its features, and the best sandbox and ID mapping that this user can give it.
import { dirname } from 'node:path';
import { describeFailure } from '../../core/errors/catalog.ts';
import { fail, failure, ok, type Result } from '../../core/errors/result.ts';
import { firstOrdinaryIds, type LoginIds, type ShareServer } from '../../core/shares/model.ts';
import type { QemuHost } from '../qemu/files.ts';
import { findTool } from '../qemu/host/capabilities.ts';
import {
  asNamespaceRoot,
  canOpenFileHandles,
  type CommandLine,
  isRestrictedByAppArmor,
  readHostIds,
  readOpenFileLimit,
  withMappedIds,
} from '../qemu/host/linux.ts';
import { rootIds, sandboxOptions } from './virtiofsd-args.ts';

const probeTimeoutMs = 10_000;
/** The Rust server logs this line only after it has entered its sandbox. */
export const readyMessage = 'Waiting for vhost-user socket connection';

type ProbedHost = Omit<QemuHost, 'processes' | 'cache'>;
type InstalledServer = Pick<ShareServer, 'executable' | 'asRoot' | 'user'>;
type Sandbox = ShareServer['sandbox'];
type ServerFeatures = Omit<ShareServer, 'mapping' | 'sandbox'>;

/**
 * Tries the namespaces that a share would use, and writes nothing. No file shows whether they are allowed: a chroot, a
 * seccomp filter and an AppArmor profile each decide that when the server asks.
 */
export async function findShareServer(host: ProbedHost): Promise<Result<ShareServer>> {
  if (host.platform !== 'linux')
    return fail(failure('tool_missing', { tool: 'virtiofsd', packages: 'virtiofsd', linuxOnly: true }));
  const found = findTool('virtiofsd', host);
  if (!found.ok) return found;
  const user = { uid: process.getuid?.() ?? 0, gid: process.getgid?.() ?? 0 };
  const installed = { executable: found.value, asRoot: user.uid === 0, user };
  // The C version drops its groups before parsing options, so even --help can fail without root.
  const help = await probe(host, { executable: found.value, argv: ['--help'] });
  if (!help.ok) return installed.asRoot ? help : probeNamespace(host, installed);
  const server = readShareServer(installed, help.value);
  if (help.value.includes('--translate-uid'))
    return ok({ ...server, mapping: { kind: 'translate' }, sandbox: await findSandbox(host, server) });
  const mapped = await probeNamespace(host, installed);
  if (mapped.ok) return ok(await noteOwnSandbox(host, mapped.value));
  if (server.kind === 'c' && !server.asRoot) return mapped;
  const own = await probeOwnSandbox(host, server, user);
  // Version 1.10 runs newuidmap even to map a single ID.
  const lacksHelper = own.kind === 'none' && !findTool('newuidmap', host).ok;
  const sandbox = lacksHelper ? { ...own, lacksHelper } : own;
  return ok({ ...server, mapping: { kind: 'none', failures: mapped.failures }, sandbox });
}

/** Detects the implementation and its optional features from `virtiofsd --help`. */
export function readShareServer(found: InstalledServer, help: string): ServerFeatures {
  const kind = help.includes('--shared-dir') ? 'rust' : 'c';
  return {
    ...found,
    kind,
    supportsReadonly: /(?:^|\s)--readonly\b/mu.test(help),
    supportsUncachedMmap: help.includes('--allow-mmap'),
    // Migration is older than ID translation, which marks 1.13: the version that it has been tested with.
    supportsMigration: help.includes('--migration-verify-handles') && help.includes('--translate-uid'),
    supportsFileHandles: help.includes('--inode-file-handles') && found.asRoot && canOpenFileHandles(),
    openFileLimit: readOpenFileLimit(),
  };
}

/**
 * AppArmor restricts only the process that creates a user namespace, so joining one with subordinate IDs still works.
 * The sandbox that the host allows is the server's own.
 */
async function noteOwnSandbox(host: ProbedHost, server: ShareServer): Promise<ShareServer> {
  const { kind, asRoot, mapping, user } = server;
  if (kind === 'c' || asRoot || mapping.kind !== 'namespace' || !isRestrictedByAppArmor()) return server;
  const own = await probeOwnSandbox(host, server, user);
  return own.kind === 'own' ? { ...server, mapping: { ...mapping, prefersOwnSandbox: true } } : server;
}

/**
 * Prefers the server's own sandbox, because AppArmor may grant user namespaces to virtiofsd but not to unshare. That
 * sandbox mounts procfs, which many containers forbid, so unshare remains as a fallback.
 */
async function findSandbox(host: ProbedHost, server: InstalledServer): Promise<Sandbox> {
  const own = await probeOwnSandbox(host, server, rootIds);
  if (own.kind === 'own') return own;
  const confined = await probeConfined(host, server, asNamespaceRoot);
  return confined.ok ? { kind: 'unshare' } : own;
}

/** The server enters its sandbox and then exits, because its standard input is not a listening socket. */
async function probeOwnSandbox({ programs }: ProbedHost, server: InstalledServer, inner: LoginIds): Promise<Sandbox> {
  if (server.asRoot) return { kind: 'own' };
  const result = await programs.run({
    executable: server.executable,
    arguments: ['--fd=0', `--shared-dir=${dirname(server.executable)}`, ...sandboxOptions(server.user, inner)],
    accept: [0, 1],
    timeoutMs: probeTimeoutMs,
  });
  const isReady = result.ok && result.value.stderr.includes(readyMessage);
  return isReady ? { kind: 'own' } : { kind: 'none', appArmor: isRestrictedByAppArmor() };
}

async function probeNamespace(host: ProbedHost, server: InstalledServer): Promise<Result<ShareServer>> {
  const ids = await readHostIds();
  if (ids === null) {
    const problem =
      'this user has no range in /etc/subuid and /etc/subgid. Add a free one with sudo usermod --add-subuids FIRST-LAST --add-subgids FIRST-LAST USER';
    return fail(failure('share_needs_root', { server: server.executable, problem }));
  }
  const helper = findTool('newuidmap', host);
  if (!helper.ok && !server.asRoot) return helper;
  const help = await probeConfined(host, server, (command) => withMappedIds(command, ids, firstOrdinaryIds));
  if (!help.ok) return help;
  return ok({
    ...readShareServer(server, help.value),
    mapping: { kind: 'namespace', ids },
    sandbox: { kind: 'unshare' },
  });
}

/** Also creates a mount namespace, because AppArmor may allow a user namespace but deny its capabilities. */
async function probeConfined(
  host: ProbedHost,
  server: InstalledServer,
  confine: (command: CommandLine) => CommandLine,
): Promise<Result<string>> {
  const help = await probe(host, confine({ executable: 'unshare', argv: ['--mount', server.executable, '--help'] }));
  if (help.ok) return help;
  const problems = help.failures.map((each) =>
    each.reason === 'command_failed' && each.command.stderr !== ''
      ? each.command.stderr.trim().split('\n')[0]
      : describeFailure(each).message,
  );
  const appArmor = !server.asRoot && isRestrictedByAppArmor();
  return fail(failure('share_needs_root', { server: server.executable, problem: problems.join('; '), appArmor }));
}

async function probe({ programs }: ProbedHost, { executable, argv }: CommandLine): Promise<Result<string>> {
  const result = await programs.run({ executable, arguments: argv, timeoutMs: probeTimeoutMs });
  return result.ok ? ok(result.value.stdout) : result;
}
