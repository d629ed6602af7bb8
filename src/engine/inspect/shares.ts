// Read-only checks of shared directories: their transport, their sources on the host and their servers.
import type { NodeName } from '../../core/base/primitives.ts';
import { fail, failure, type Failure, ok, type Result } from '../../core/errors/result.ts';
import {
  hasUnmappedShares,
  loginIds,
  recordedServer,
  type ShareServer,
  sourceOutput,
  recordedShareTransport,
} from '../../core/spec/shares.ts';
import type { ShareSpec } from '../../core/spec/spec.ts';
import type { NodeRecord } from '../../core/state/model.ts';
import { resourceOutputs } from '../../core/state/queries.ts';
import type { HostFeatures } from '../../ports/backend.ts';
import { shareSockets } from '../runtime/context.ts';
import type { EnginePorts } from '../runtime/ports.ts';

type SelectedTransport =
  | { readonly kind: 'virtiofs'; readonly server: ShareServer }
  /** The failures explain why virtiofs is unavailable. */
  | { readonly kind: '9p'; readonly virtiofsFailures: readonly Failure[] };

/** Prefers virtiofs and falls back to 9p. If neither is available, returns the virtiofs failure. */
export function selectShareTransport(
  found: Result<ShareServer>,
  features: Pick<HostFeatures, 'nineP'> | null,
  record: NodeRecord | null,
): Result<SelectedTransport> {
  const server = found.ok ? requireSandbox(found.value, record) : found;
  if (server.ok) return ok({ kind: 'virtiofs', server: server.value });
  return features?.nineP === true ? ok({ kind: '9p', virtiofsFailures: server.failures }) : server;
}

/** Without a user namespace, an ordinary user's server has no sandbox. Only nodes that already rely on it may use it. */
function requireSandbox(server: ShareServer, record: NodeRecord | null): Result<ShareServer> {
  if (server.asRoot || server.mapping.kind !== 'none') return ok(server);
  return record !== null && hasUnmappedShares(record) ? ok(server) : fail(...server.mapping.failures);
}

/** Warns if the guest reports other IDs for its login user than the running servers map. */
export function staleMappingWarnings(record: NodeRecord): readonly string[] {
  const { loginUid = null, loginGid } = resourceOutputs(record, 'shares');
  if (loginUid === null || record.spec.shares.length === 0 || recordedShareTransport(record) === '9p') return [];
  const { uid, gid } = loginIds(record);
  if (uid === loginUid && gid === loginGid) return [];
  return [
    `shares: the login user has the IDs ${String(uid)}:${String(gid)}, which are not mapped to yours yet. To map them, run paddock restart ${record.name}`,
  ];
}

export interface SourcePorts {
  readonly nodeFiles: Pick<EnginePorts['nodeFiles'], 'probeShare'>;
}

/** Returns the identity of a share's source directory, or `share_source` if it is unusable. Never creates it. */
export async function identifyShareSource(
  { nodeFiles }: SourcePorts,
  node: NodeName,
  { host: source }: ShareSpec,
): Promise<Result<string>> {
  const current = await nodeFiles.probeShare(source);
  if (current.problem === null) return ok(current.identity);
  return fail(failure('share_source', { node, source, problem: current.problem }));
}

/** Warns about each share of a running VM whose server has exited. QEMU cannot reconnect, so the VM must restart. */
export function shareServerWarnings(
  { hypervisor, layout, processes }: Pick<EnginePorts, 'hypervisor' | 'layout' | 'processes'>,
  record: NodeRecord,
): readonly string[] {
  const sockets = shareSockets(layout, record);
  // 9p shares have no separate server.
  if (sockets.length === 0 || recordedShareTransport(record) === '9p') return [];
  const served = hypervisor.servedShares(sockets);
  const isServed = (index: number): boolean => {
    // Check the process too, because the socket path changes when the lab directory is moved.
    const server = recordedServer(record, index);
    return served.includes(sockets[index] ?? '') || (server !== null && processes.checkLiveness(server) === 'alive');
  };
  return record.spec.shares
    .filter((_share, index) => !isServed(index))
    .map(
      ({ guest }) =>
        `share ${guest}: its server on the host has exited, so access from the guest hangs. To restore it, run paddock restart ${record.name}`,
    );
}

/** Warns about each share whose source was deleted or replaced after the VM started, for example by a new checkout. */
export async function replacedSourceWarnings(
  { nodeFiles }: Pick<EnginePorts, 'nodeFiles'>,
  record: NodeRecord,
): Promise<readonly string[]> {
  const outputs = resourceOutputs(record, 'shares');
  const warnings = await Promise.all(
    record.spec.shares.map(async ({ host, guest }, index) => {
      const servedIdentity = outputs[sourceOutput(index)];
      if (typeof servedIdentity !== 'string') return [];
      const current = await nodeFiles.probeShare(host);
      const stale = `share ${guest}: the guest still uses the directory that was at ${host} when the VM started`;
      if (current.problem !== null) return [`${stale}. That path now ${current.problem}, so the next start will fail`];
      return current.identity === servedIdentity
        ? []
        : [`${stale}. To share the directory that replaced it, run paddock restart ${record.name}`];
    }),
  );
  return warnings.flat();
}
