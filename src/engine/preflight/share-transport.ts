// Checks that the host and the guests have a share transport in common. Both `plan` and preflight use this check.
import { describeFailure } from '../../core/errors/catalog.ts';
import { failure, type Failure } from '../../core/errors/result.ts';
import { findCatalogImage } from '../../core/image/catalog.ts';
import { canTakeHostIds, expectedUid, hasWritableShare, needsHostIds } from '../../core/spec/share-access.ts';
import type { ShareServer } from '../../core/spec/shares.ts';
import type { Envelope, NodeSpec } from '../../core/spec/spec.ts';
import type { NodeRecord } from '../../core/state/model.ts';
import { type Warning, warning } from '../../core/warnings/catalog.ts';
import { selectShareTransport } from '../inspect/shares.ts';
import type { EnginePorts } from '../runtime/ports.ts';

export interface TransportPorts {
  readonly hypervisor: Pick<EnginePorts['hypervisor'], 'shareServer'>;
  readonly images: Pick<EnginePorts['images'], 'resolve'>;
}

interface TransportRequest {
  readonly arch: 'amd64' | 'arm64';
  readonly features: { readonly nineP: boolean } | null;
  readonly login: Pick<Envelope, 'user' | 'uid'>;
  readonly creates: readonly NodeSpec[];
  readonly starts: readonly NodeRecord[];
}

interface TransportFindings {
  readonly failures: readonly Failure[];
  readonly warnings: readonly Warning[];
}

/** Rejects nodes whose shares could not be mounted, or not be written to by the login user. */
export async function checkShareTransport(
  ports: TransportPorts,
  request: TransportRequest,
): Promise<TransportFindings> {
  const nodes = [
    ...request.creates.map((spec) => ({ spec, record: null })),
    ...request.starts.map((record) => ({ spec: record.spec, record })),
  ].filter(({ spec }) => spec.shares.length > 0);
  if (nodes.length === 0) return { failures: [], warnings: [] };
  const server = await ports.hypervisor.shareServer();
  const unmapped = server.ok && needsHostIds(server.value) ? server.value : null;
  const ids = unmapped === null ? { failures: [], warnings: [] } : checkHostIds(unmapped, request);
  const failures = [...ids.failures];
  let { warnings }: TransportFindings = ids;
  for (const node of nodes) {
    const { spec, record } = node;
    const transport = selectShareTransport(server, request.features, node);
    if (!transport.ok) return { failures: transport.failures, warnings: [] };
    if (transport.value.kind === 'virtiofs') continue;
    const { virtiofsFailures: causes } = transport.value;
    if (await lacks9p(ports, spec, request)) {
      const texts = causes.map((each) => describeFailure(each));
      const problem = texts.map(({ message }) => message).join('; ');
      const next = texts.flatMap((text) => text.next);
      failures.push(failure('share_no_way', { node: spec.name, image: spec.image, problem, next }));
    } else if (unmapped === null && record === null && request.login.uid !== 'host' && hasWritableShare(spec)) {
      warnings = [warning('share_needs_host_uid', { causes })];
    }
  }
  return { failures, warnings };
}

/** Support in imported images is unknown until guest setup. */
async function lacks9p({ images }: TransportPorts, spec: NodeSpec, { arch }: TransportRequest): Promise<boolean> {
  const image = await images.resolve(spec.image, arch);
  const supported = image.ok
    ? image.value.shareTransports
    : findCatalogImage(spec.image)?.family.publisher.shareTransports;
  return supported?.includes('9p') === false;
}

/** One edit fixes all nodes, so only the first is reported. */
function checkHostIds({ executable, user }: ShareServer, { login, creates }: TransportRequest): TransportFindings {
  const writers = creates.filter(hasWritableShare);
  const uids = { uid: expectedUid(login, user), hostUid: user.uid };
  if (writers.length === 0 || uids.uid === uids.hostUid) return { failures: [], warnings: [] };
  const refused = writers.find((spec) => !canTakeHostIds(login, spec, user));
  if (refused === undefined) {
    const nodes = writers.map(({ name }) => name);
    return { failures: [], warnings: [warning('share_takes_host_uid', { nodes, ...uids })] };
  }
  const fields = { node: refused.name, server: executable, ...uids, isDefault: login.uid === undefined };
  return { failures: [failure('share_uid_differs', fields)], warnings: [] };
}
