// Separates a frozen lab from the host that exported it, and fits it to the host that imports it.
import type { NodeName, Sha256 } from '../base/primitives.ts';
import { withoutCheckoutHosts } from '../checkouts/model.ts';
import type { FrozenLab, FrozenNode } from '../copy/model.ts';
import { withoutAccess } from '../spec/nics.ts';
import { hashSpec, type PortForward, type SharedPolicy } from '../spec/spec.ts';
import { withHostPorts } from '../state/host-ports.ts';
import { diskMarks } from '../state/model.ts';
import { formatForward } from '../state/queries.ts';
import { warning, type Warning } from '../warnings/catalog.ts';
import type { ArchiveDescription } from './description.ts';

type PortableLab = Pick<ArchiveDescription, 'lab' | 'omittedShares'>;

/** Removes everything that refers to a host: shares, ports, the accelerator and the history of repairs. */
export function withoutHost({ loopbackPorts: _, ...lab }: FrozenLab, sha256: Sha256): PortableLab {
  const specs = lab.nodes.map(({ applied }) => applied.spec);
  const omittedShares = specs.flatMap(({ name, shares }) =>
    shares.filter(({ gitDirectoryOf }) => gitDirectoryOf === undefined).map(({ guest }) => ({ node: name, guest })),
  );
  const nodes = lab.nodes.map(nodeWithoutHost);
  return { lab: withPolicy({ ...lab, nodes }, lab, sha256), omittedShares };
}

function nodeWithoutHost({ bootTimeoutSeconds: _, ...node }: FrozenNode): FrozenNode {
  const { machine, disks } = node;
  // An archive must not gain access to the SSH agent or the private services of the user who imports it.
  const { sessions: _sessions, ...applied } = node.applied;
  const { loopbackPorts: _ports, defaultRoute, ...spec } = withoutCheckoutHosts(applied.spec);
  const route = defaultRoute === 'inventory' && { defaultRoute };
  return {
    ...node,
    applied: { ...withHostPorts(applied, {}), spec: { ...spec, ...route, shares: [] } },
    // The guest's mount table still has the old tags, so later shares must not reuse them.
    firstShareTag: node.firstShareTag + applied.spec.shares.length,
    // The first start selects the accelerator.
    machine: { ...machine, accelerator: 'tcg', acceleratorReason: 'not started on this host yet' },
    disks: disks.map(({ marks: { restored = null, growthDue = null }, ...disk }) => ({
      ...disk,
      marks: diskMarks({ restored, growthDue }),
    })),
  };
}

/** Gives the lab and all nodes these settings, and computes the spec hashes. */
function withPolicy(lab: FrozenLab, { envelope, runtime }: SharedPolicy, sha256: Sha256): FrozenLab {
  const nodes = lab.nodes.map((node) => ({
    ...node,
    labSettings: { envelope, runtime },
    applied: { ...node.applied, specHash: hashSpec({ envelope, node: node.applied.spec }, sha256) },
  }));
  return { ...lab, envelope, runtime, nodes };
}

export interface ImportChange {
  /** Null for the whole lab. */
  readonly node: NodeName | null;
  readonly warning: Warning;
}

export interface ImportHost {
  readonly arch: 'amd64' | 'arm64';
  /** Whether the accelerator that the lab requests works here. */
  readonly hasAccelerator: boolean;
  /** The user has agreed to the host's bridge. */
  readonly bridge: boolean;
  /** False closes every node. True leaves each as it was exported. */
  readonly internet: boolean;
  readonly sha256: Sha256;
}

/** Returns the lab to create from a checked archive. It has no access to the host that the user did not ask for. */
export function fitToHost(
  archived: PortableLab,
  host: ImportHost,
): { readonly lab: FrozenLab; readonly changes: readonly ImportChange[] } {
  const { lab, omittedShares } = withoutHost(archived.lab, host.sha256);
  const changes: ImportChange[] = [];
  const policy = fitPolicy(lab, host, (change) => changes.push({ node: null, warning: change }));
  for (const { node, guest } of [...archived.omittedShares, ...omittedShares])
    changes.push({ node, warning: warning('share_not_imported', { guest }) });
  const nodes = lab.nodes.map((node) => {
    const { spec, ports, protect } = node.applied;
    const report: Report = (change) => changes.push({ node: spec.name, warning: change });
    // Only a manifest can remove the protection, and the user may have none.
    if (protect) report(warning('protection_not_imported', {}));
    const fitted = withoutCheckoutHosts(host.internet ? spec : withoutAccess(spec));
    return { ...node, applied: { ...node.applied, spec: fitted, protect: false, ports: localForwards(ports, report) } };
  });
  return { lab: withPolicy({ ...lab, nodes }, policy, host.sha256), changes };
}

type Report = (change: Warning) => void;

export function guestArch({ nodes: [first] }: FrozenLab): 'amd64' | 'arm64' {
  if (first === undefined) throw new Error('the lab has no nodes');
  return first.machine.arch;
}

function fitPolicy(lab: FrozenLab, host: ImportHost, report: Report): SharedPolicy {
  let { arch } = lab.envelope;
  let { accel, network } = lab.runtime;
  if (arch === 'native' && guestArch(lab) !== host.arch) {
    arch = guestArch(lab);
    report(warning('architecture_pinned', { arch }));
  }
  if (accel !== 'auto' && !host.hasAccelerator) {
    report(warning('accelerator_replaced', { from: accel }));
    accel = 'auto';
  }
  if (network === 'bridge' && !host.bridge) {
    network = 'user';
    report(warning('bridge_not_imported', {}));
  }
  return { envelope: { ...lab.envelope, arch }, runtime: { accel, network } };
}

/** Forwards that differ only in their host address become one. */
function localForwards(forwards: readonly PortForward[], report: Report): readonly PortForward[] {
  const local = new Map<string, PortForward>();
  for (const forward of forwards) {
    const moved = forward.hostAddress.startsWith('127.') ? forward : { ...forward, hostAddress: '127.0.0.1' };
    if (moved !== forward) report(warning('forward_made_local', { forward: formatForward(forward) }));
    local.set(formatForward(moved), moved);
  }
  return [...local.values()];
}
