// Reads the destinations that the gateway has refused to the nodes.
import type { NodeName } from '../../core/base/primitives.ts';
import {
  combineServices,
  hostPortOf,
  type Refusal,
  refusedSince,
  searchSuffixes,
} from '../../core/network/refusals.ts';
import { parseResolverConfig } from '../../core/network/resolver-config.ts';
import type { LabState, NodeRecord } from '../../core/state/model.ts';
import { labPaths } from '../../core/state/paths.ts';
import { recordedPower } from '../../core/state/power.ts';
import { warning } from '../../core/warnings/catalog.ts';
import { guestTarget } from '../runtime/context.ts';
import type { EnginePorts } from '../runtime/ports.ts';
import { askGuest } from './ask-guest.ts';

type LogPorts = Pick<EnginePorts, 'labSwitch' | 'layout' | 'guest'>;

const guestTimeoutMs = 5_000;

/** The refusals of these nodes since their creation, as users see them. The oldest comes first. */
export async function readRefusals(
  ports: LogPorts,
  state: LabState,
  records: readonly NodeRecord[],
): Promise<readonly Refusal[]> {
  const peers = Object.values(state.nodes).map(({ spec }) => spec.address);
  // During its first boot, a guest looks up its own name. A peer that does not answer is not an outside server.
  const all = (await readAllRefusals(ports, records)).filter(
    ({ node, destination }) => destination !== node && !peers.includes(destination),
  );
  const logs = await Promise.all(
    records.map((record) =>
      withoutSearchDomains(ports, record, combineServices(all.filter(({ node }) => node === record.name))),
    ),
  );
  return logs.flat().sort((a, b) => Date.parse(a.lastAt) - Date.parse(b.lastAt));
}

/** A program sees a refused port of the host only as "No route to host". */
export async function warnAboutHostPorts(ports: EnginePorts, node: NodeName, since: string): Promise<void> {
  const state = await ports.store.read();
  const record = state.ok ? state.value?.nodes[node] : undefined;
  const recent = refusedSince(await readAllRefusals(ports, record === undefined ? [] : [record]), since);
  // The user may have opened a port while the session lasted.
  const open = (state.ok ? state.value?.lab?.loopbackPorts?.[node] : undefined) ?? [];
  const refused = recent.filter((refusal) => {
    const port = hostPortOf(refusal);
    return port !== undefined && open !== 'all' && !open.includes(Number(port));
  });
  if (refused.length > 0)
    ports.events.emit({
      kind: 'warning',
      node,
      warning: warning('destinations_refused', { refused, hasFailed: true }),
    });
}

/** The logs as the switch has written them. */
export async function readAllRefusals(
  { labSwitch, layout }: LogPorts,
  records: readonly NodeRecord[],
): Promise<readonly Refusal[]> {
  if (records.length === 0) return [];
  const logs = await labSwitch.readRefusals(records.map(({ folder }) => layout.absolute(labPaths.networkLog(folder))));
  return records.flatMap(({ name }, index) => (logs[index] ?? []).map((each) => ({ node: name, ...each })));
}

/** A resolver also tries a name with each search domain. Asks the guest only if `vm_domain` leaves an entry in doubt. */
async function withoutSearchDomains(
  ports: LogPorts,
  record: NodeRecord,
  log: readonly Refusal[],
): Promise<readonly Refusal[]> {
  const { destinations = [], domain } = record.spec;
  const suffixes = searchSuffixes(log, destinations);
  const without = (domains: readonly string[]): readonly Refusal[] =>
    log.filter((entry) => !suffixes.get(entry)?.some((suffix) => suffix === domain || domains.includes(suffix)));
  const isInDoubt = without([]).some((entry) => suffixes.has(entry));
  return without(isInDoubt ? await readSearchDomains(ports, record) : []);
}

/** Empty if the guest does not answer. */
async function readSearchDomains({ guest }: LogPorts, record: NodeRecord): Promise<readonly string[]> {
  const target = guestTarget(record, 'login');
  if (!target.ok || recordedPower(record) !== 'running') return [];
  // Without a search list, the resolver uses the domain of the host name.
  const command = ['sh', '-c', 'uname -n | sed -n "s/^[^.]*[.]/domain /p"; cat /etc/resolv.conf'];
  const { stdout } = await askGuest({ guest }, target.value, { command, isInternal: true, timeoutMs: guestTimeoutMs });
  return parseResolverConfig(stdout.toLowerCase()).searchDomains;
}
