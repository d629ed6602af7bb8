// Checks that the host and the guests have a share transport in common.
import { describeFailure } from '../../core/errors/catalog.ts';
import { failure, type Failure } from '../../core/errors/result.ts';
import { findCatalogImage } from '../../core/image/catalog.ts';
import { canTakeHostIds, expectedUid, hasWritableShare, needsHostIds } from '../../core/spec/share-access.ts';
import type { ShareServer } from '../../core/spec/shares.ts';
import type { NodeSpec } from '../../core/spec/spec.ts';
import { type Warning, warning } from '../../core/warnings/catalog.ts';
import { kernelLacksTransport, selectShareTransport } from '../inspect/shares.ts';
import type { PlanCheckPorts, PreflightRequest } from './findings.ts';

interface TransportFindings {
  readonly failures: readonly Failure[];
  readonly warnings: readonly Warning[];
}

/** Rejects nodes whose shares could not be mounted, or not be written to by the login user. */
export async function checkShareTransport(
  ports: PlanCheckPorts,
  request: PreflightRequest,
): Promise<readonly Failure[]> {
  const nodes = [
    ...request.creates.map((spec) => ({ spec, record: null })),
    ...[...request.starts, ...request.restarts].map((record) => ({ spec: record.spec, record })),
  ].filter(({ spec }) => spec.shares.length > 0);
  const features = await ports.hypervisor.features(request.arch);
  const server = await ports.hypervisor.shareServer();
  const unmapped = server.ok && needsHostIds(server.value) ? server.value : null;
  const ids = unmapped === null ? { failures: [], warnings: [] } : checkHostIds(unmapped, request);
  const failures = [...ids.failures];
  let { warnings }: TransportFindings = ids;
  for (const node of nodes) {
    const { spec, record } = node;
    const transport = selectShareTransport(server, features.ok ? features.value : null, node);
    if (!transport.ok) return transport.failures;
    if (transport.value.kind === 'virtiofs') continue;
    const { virtiofsFailures: causes } = transport.value;
    if (await lacks9p(ports, spec, request)) {
      if (causes.length === 0) return [kernelLacksTransport(spec, '9p')];
      const texts = causes.map((each) => describeFailure(each));
      const problem = texts.map(({ message }) => message).join('; ');
      const next = texts.flatMap((text) => text.next);
      failures.push(failure('share_no_way', { node: spec.name, image: spec.image, problem, next }));
    } else if (
      unmapped === null &&
      record === null &&
      typeof request.login.uid === 'number' &&
      hasWritableShare(spec)
    ) {
      warnings = [warning('share_needs_host_uid', { causes })];
    }
  }
  for (const each of warnings) ports.events.emit({ kind: 'warning', node: null, warning: each });
  return failures;
}

/** Support in imported images is unknown until guest setup. */
async function lacks9p({ images }: PlanCheckPorts, spec: NodeSpec, { arch }: PreflightRequest): Promise<boolean> {
  const image = await images.resolve(spec.image, arch);
  const supported = image.ok
    ? image.value.shareTransports
    : findCatalogImage(spec.image)?.family.publisher.shareTransports;
  return supported?.includes('9p') === false;
}

/** One edit fixes all nodes, so only the first is reported. */
function checkHostIds({ executable, user }: ShareServer, { login, creates }: PreflightRequest): TransportFindings {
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
