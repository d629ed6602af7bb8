// Checks that the host and the guests have a share transport in common. Both `plan` and preflight use this check.
import { describeFailure } from '../../core/errors/catalog.ts';
import { failure, type Failure } from '../../core/errors/result.ts';
import { findCatalogImage } from '../../core/image/catalog.ts';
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
  readonly loginUid?: Envelope['uid'];
  readonly creates: readonly NodeSpec[];
  readonly starts: readonly NodeRecord[];
}

interface TransportFindings {
  readonly failures: readonly Failure[];
  readonly warnings: readonly Warning[];
}

/** Rejects images whose kernel is known to lack 9p. Support in imported images is unknown until guest setup. */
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
  const failures: Failure[] = [];
  let warnings: readonly Warning[] = [];
  for (const { spec, record } of nodes) {
    const transport = selectShareTransport(server, request.features, record);
    if (!transport.ok) return { failures: transport.failures, warnings: [] };
    if (transport.value.kind === 'virtiofs') continue;
    const texts = transport.value.virtiofsFailures.map((each) => describeFailure(each));
    const problem = texts.map(({ message }) => message).join('; ');
    const image = await ports.images.resolve(spec.image, request.arch);
    const supported = image.ok
      ? image.value.shareTransports
      : findCatalogImage(spec.image)?.family.publisher.shareTransports;
    if (supported?.includes('9p') === false) {
      const next = texts.flatMap((text) => text.next);
      failures.push(failure('share_no_way', { node: spec.name, image: spec.image, problem, next }));
    } else if (record === null && request.loginUid !== 'host' && spec.shares.some(({ readonly }) => !readonly)) {
      warnings = [warning('share_needs_host_uid', { causes: transport.value.virtiofsFailures })];
    }
  }
  return { failures, warnings };
}
