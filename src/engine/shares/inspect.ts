// Read-only checks of shared directories: their transport, their sources on the host and their servers.
import { isAtOrBelow } from '../../core/base/paths.ts';
import { knownCheckouts } from '../../core/checkouts/model.ts';
import { fail, failure, type Failure, ok, type Result } from '../../core/errors/result.ts';
import type { WorkdirShare } from '../../core/guest/workdir.ts';
import { findCatalogImage, lacksShareTransport } from '../../core/image/catalog.ts';
import { shortImageName } from '../../core/image/selector.ts';
import { wasNeverStarted } from '../../core/plan/step-sequences.ts';
import { canEnforceReadOnly, lacksHostIds, needsHostIds } from '../../core/shares/access.ts';
import {
  has9pShares,
  loginIds,
  type NodeServer,
  nodeServers,
  recordedServer,
  recordedShareTransport,
  requestedShareTransport,
  type ShareServer,
  shareSocket,
  shareTag,
  sourceOutput,
  twinSlot,
  worktreeOf,
} from '../../core/shares/model.ts';
import type { SharingNode } from '../../core/shares/semantics.ts';
import type { ShareTransport } from '../../core/spec/devices.ts';
import { isWorkdir, type WithSessions } from '../../core/spec/sessions.ts';
import type { NodeSpec, ShareSpec } from '../../core/spec/spec.ts';
import type { NodeRecord } from '../../core/state/model.ts';
import type { SavedMemory } from '../../core/state/saved-vm.ts';
import { type Warning, warning } from '../../core/warnings/catalog.ts';
import type { HostFeatures } from '../../ports/backend.ts';
import type { EnginePorts } from '../runtime/ports.ts';

export type SelectedTransport =
  | { readonly kind: 'virtiofs'; readonly server: ShareServer }
  /** The failures explain why virtiofs is unavailable. There are none if the manifest selects 9p. */
  | { readonly kind: '9p'; readonly virtiofsFailures: readonly Failure[] };

/**
 * Uses the transport that the manifest selects, or 9p for memory that was saved with it. Otherwise prefers virtiofs and
 * falls back to 9p, and returns the virtiofs failure if neither is available.
 */
export function selectShareTransport(
  found: Result<ShareServer>,
  features: Pick<HostFeatures, 'nineP'> | null,
  { spec, record }: Pick<SharingNode, 'spec' | 'record'>,
): Result<SelectedTransport> {
  const requested = requestedShareTransport(spec) ?? (record && memoryToLoad(record)?.shares?.transport) ?? null;
  const has9p = features?.nineP === true && requested !== 'virtiofs';
  const isInstalled = requested === '9p' && guestHas9p(record);
  if (requested !== null && !isInstalled && lacksShareTransport(spec.image, requested))
    return fail(kernelLacksTransport(spec, requested));
  if (requested === '9p') {
    if (has9p) return ok({ kind: '9p', virtiofsFailures: [] });
    return fail(
      failure('share_transport_unavailable', { node: spec.name, transport: requested, lacking: 'this QEMU' }),
    );
  }
  const usable = lacksShareTransport(spec.image, 'virtiofs')
    ? fail(failure('share_needs_9p', { image: shortImageName(spec.image) }))
    : found;
  const server = usable.ok ? requireReadOnly(usable.value, spec) : usable;
  if (!server.ok) return has9p ? ok({ kind: '9p', virtiofsFailures: server.failures }) : server;
  const { mapping, user } = server.value;
  // Unlike this server, 9p writes for a login user with another gid, or to a directory that is open to everyone.
  const writesWith9p = has9p && record !== null && has9pMounts(record) && lacksHostIds(record, user);
  if (writesWith9p && needsHostIds(server.value) && mapping.kind === 'none')
    return ok({ kind: '9p', virtiofsFailures: mapping.failures });
  return ok({ kind: 'virtiofs', server: server.value });
}

/** The next start of a copy attaches the memory of its source, after the shares have been prepared. */
export function memoryToLoad(record: NodeRecord): SavedMemory | undefined {
  return record.suspended?.memory ?? (wasNeverStarted(record) ? record.origin?.memory?.saved : undefined);
}

/** True if the guest has reported a kernel with 9p, whatever its image has. */
export function guestHas9p(record: NodeRecord | null): boolean {
  return record?.guestSetup.outputs.has9p === true;
}

/** Undefined for an imported image, whose support is unknown until guest setup. */
export async function imageHas9p(
  { images }: { readonly images: Pick<EnginePorts['images'], 'resolve'> },
  selector: string,
  arch: 'amd64' | 'arm64',
): Promise<boolean | undefined> {
  const image = await images.resolve(selector, arch);
  const supported = image.ok
    ? image.value.shareTransports
    : findCatalogImage(selector)?.family.publisher.shareTransports;
  return supported?.includes('9p');
}

export function kernelLacksTransport({ name, image }: SharingNode['spec'], transport: ShareTransport): Failure {
  const lacking = `the kernel of ${shortImageName(image)}`;
  return failure('share_transport_unavailable', { node: name, transport, lacking });
}

function requireReadOnly(server: ShareServer, { shares }: SharingNode['spec']): Result<ShareServer> {
  const share = shares.find(({ readonly }) => readonly);
  if (share === undefined || canEnforceReadOnly(server)) return ok(server);
  return fail(failure('share_readonly_unsupported', { server: server.executable, guest: share.guest }));
}

function has9pMounts(record: NodeRecord): boolean {
  const { spec, guest } = record;
  return has9pShares(record) && spec.shares.some((share) => !guest?.unmounted?.includes(share.guest));
}

/** Warns if the guest reports other IDs for its login user than the running servers map. */
export function staleMappingWarnings(record: NodeRecord): readonly Warning[] {
  const { loginUid = null, loginGid = null, fixedIds } = record.shareServers?.outputs ?? {};
  if (loginUid === null || loginGid === null) return [];
  if (record.spec.shares.length === 0 || recordedShareTransport(record) === '9p') return [];
  const login = loginIds(record);
  if (fixedIds === true) {
    const host = { uid: loginUid, gid: loginGid };
    return lacksHostIds(record, host) ? [warning('share_ids_differ', { node: record.name, login, host })] : [];
  }
  if (login.uid === loginUid && login.gid === loginGid) return [];
  return [warning('share_ids_not_mapped', { node: record.name, ...login })];
}

/** The mount tag of a share's twin, which is the same directory without a cache. Null if the guest may not cache the share. */
export function twinTag(record: NodeRecord, index: number): string | null {
  return nodeServers(record).find(({ slot }) => slot === twinSlot(index))?.tag ?? null;
}

/** Null unless the recorded server is running. */
function serverArgv(processes: EnginePorts['processes'], record: NodeRecord, slot: number): readonly string[] | null {
  const recorded = recordedServer(record, slot);
  if (recorded === null || processes.checkLiveness(recorded) !== 'alive') return null;
  const server = processes.inspect(recorded.pid);
  return server.kind === 'present' ? server.argv : null;
}

/** Says what follows from the IDs that a guest has just reported, unless its record already showed it. */
export function announceGuestReport(
  { events }: Pick<EnginePorts, 'events'>,
  record: NodeRecord,
  reported: NodeRecord['guestSetup']['outputs'],
): void {
  const guestSetup = { ...record.guestSetup, outputs: { ...record.guestSetup.outputs, ...reported } };
  const updated = { ...record, guestSetup };
  if (staleMappingWarnings(record).length === 0)
    for (const each of staleMappingWarnings(updated))
      events.emit({ kind: 'warning', node: record.name, warning: each });
}

/** The Rust server keeps about this many descriptors for itself, and refuses the guest before it reaches its limit. */
const reservedDescriptors = 640;

/** Warns about each share whose server is close to its open-file limit. */
export function openFileWarnings(
  { processes }: Pick<EnginePorts, 'processes'>,
  record: NodeRecord,
): readonly Warning[] {
  const warnings: Warning[] = [];
  for (const { share, slot } of nodeServers(record)) {
    const { host, guest } = share;
    const argv = serverArgv(processes, record, slot);
    if (argv === null) continue;
    // A server in a sandbox works in a child process, which has the same arguments.
    const usage = processes
      .findByArguments(argv)
      .map(({ identity }) => processes.descriptorUsage(identity.pid))
      .find((each) => each !== null && each.open > Math.max(each.limit / 4, each.limit * 0.9 - reservedDescriptors));
    if (usage === undefined || usage === null) continue;
    warnings.push(warning('share_open_file_limit', { node: record.name, host, guest, ...usage }));
  }
  return warnings;
}

export interface SourcePorts {
  readonly nodeFiles: Pick<EnginePorts['nodeFiles'], 'probeShare'>;
}

/** Returns the identity of a share's source directory, or `share_source` if it is unusable. Never creates it. */
export async function identifyShareSource(
  { nodeFiles }: SourcePorts,
  spec: NodeSpec,
  share: ShareSpec,
): Promise<Result<string>> {
  const current = await nodeFiles.probeShare(share.host, worktreeOf(spec, share));
  if (current.problem === null) return ok(current.identity);
  return fail(failure('share_source', { node: spec.name, source: share.host, problem: current.problem }));
}

/** Warns about each share of a running VM whose server has exited. QEMU cannot reconnect, so the VM must restart. */
export function shareServerWarnings(
  { layout, processes, shareServers }: Pick<EnginePorts, 'layout' | 'processes' | 'shareServers'>,
  record: NodeRecord,
): readonly Extract<Warning, { reason: 'share_server_exited' }>[] {
  const hasExited = ({ slot }: NodeServer): boolean => {
    // The recorded process is quicker to check, and the socket path changes when the lab directory is moved.
    const server = recordedServer(record, slot);
    if (server !== null && processes.checkLiveness(server) === 'alive') return false;
    return shareServers.served([shareSocket(layout.sockets(record.uuid), slot)]).length === 0;
  };
  const exited = nodeServers(record).filter(hasExited);
  return record.spec.shares
    .filter((share) => exited.some((server) => server.share === share))
    .map(({ host, guest }) => ({ reason: 'share_server_exited', node: record.name, host, guest }));
}

/** Warns about each share whose source was deleted or replaced after the VM started, for example by a new checkout. */
export async function replacedSourceWarnings(
  { nodeFiles }: Pick<EnginePorts, 'nodeFiles'>,
  record: NodeRecord,
): Promise<readonly Warning[]> {
  const outputs = record.shareServers?.outputs ?? {};
  const warnings = await Promise.all(
    record.spec.shares.map(async (each, index) => {
      const { host, guest } = each;
      const servedIdentity = outputs[sourceOutput(index)];
      if (typeof servedIdentity !== 'string') return [];
      const current = await nodeFiles.probeShare(host, worktreeOf(record.spec, each));
      const share = { node: record.name, host, guest };
      if (current.problem !== null) return [warning('share_source_unusable', { ...share, problem: current.problem })];
      return current.identity === servedIdentity ? [] : [warning('share_source_replaced', share)];
    }),
  );
  return warnings.flat();
}

/** The shares with `workdir: true`, each with any problem that its guest cannot see. */
export async function findWorkdirShares(
  ports: EnginePorts,
  record: NodeRecord,
  applied: WithSessions,
): Promise<readonly WorkdirShare[]> {
  const problems = new Map<string, string>();
  for (const each of await replacedSourceWarnings(ports, record))
    if (each.reason === 'share_source_replaced') problems.set(each.guest, 'its directory on the host was replaced');
  for (const { guest } of shareServerWarnings(ports, record)) problems.set(guest, 'its server on the host has exited');
  const shares = record.spec.shares.map(({ host, guest }, index) => {
    const problem = problems.get(guest);
    const linked = record.spec.shares.find((each) => each.samePath !== undefined && isAtOrBelow(guest, each.guest));
    const samePath = linked?.samePath?.concat(guest.slice(linked.guest.length));
    return {
      host,
      guest,
      ...(samePath !== undefined && { samePath }),
      tag: shareTag((record.firstShareTag ?? 0) + index),
      ...(problem !== undefined && { problem }),
    };
  });
  const checkouts = knownCheckouts(record.spec).map((each) => ({ ...each, tag: null }));
  return [...shares, ...checkouts].filter(({ guest }) => isWorkdir(applied, guest));
}
