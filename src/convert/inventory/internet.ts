// Chooses `vm_internet` for a converted inventory, and keeps the inventory's servers off its list.
import { fail, failure, ok, type Result } from '../../core/errors/result.ts';
import type { ResolvedLab } from '../../core/manifest/model.ts';
import { AllowList, packagesEntry } from '../../core/network/destinations.ts';
import { gatewayAddress } from '../../core/network/gateway.ts';
import { ipv4Octets } from '../../core/spec/units.ts';
import { variablesOwner } from '../files.ts';
import type { Reporter } from '../findings.ts';
import type { Line } from '../source-reader.ts';
import { findDownloads } from './downloads.ts';
import { guestTasks } from './guest-tasks.ts';
import { addressesIn } from './real-addresses.ts';
import { hasNode, type RealHost } from './servers.ts';
import type { ProjectSurvey } from './survey.ts';

/** A value of `vm_internet`, with the entries in their stored form. */
export type Internet = boolean | readonly string[];

/** Adds the project's download hosts to a list that has `packages`. */
export function chooseInternet(project: ProjectSurvey, requested: Internet, report: Reporter): Result<Internet> {
  if (typeof requested === 'boolean') return ok(requested);
  for (const entry of requested) {
    const covers = coverageOf([entry]);
    for (const { key, at } of project.hosts.filter((host) => namesOf(host).some(covers))) {
      const problem = `--internet ${entry} would let the nodes reach ${key}, a server of the inventory. Name only other hosts, or add the entry to vm_internet yourself`;
      if (entry !== packagesEntry) return fail(failure('inventory_refused', { ...at, problem }));
      // Inside the lab, the names of a server resolve to its node.
      if (hasNode(project.servers, key)) continue;
      report.behavior(
        'real_address',
        key,
        at,
        'stays reachable, because packages covers its name. Replace packages with the hosts that you need; explain vm_internet lists them',
      );
    }
  }
  if (!requested.includes(packagesEntry)) return ok(requested);
  const allowed = new AllowList(requested);
  const added = new Set<string>();
  // In a rehearsal, the list also applies to downloads on this computer.
  const tasks = project.isRehearsal ? project.main.tasks : guestTasks(project.main.tasks);
  for (const { entry, at } of findDownloads(tasks, project.searched.lines)) {
    const [host = '', port] = entry.split(':');
    if ((port === undefined ? [80, 443] : [Number(port)]).every((each) => allowed.allowsServer(host, each))) continue;
    if (host === gatewayAddress || host.startsWith('169.254.')) continue;
    const server = project.hosts.find((each) => mayBeServer(project, each, host));
    if (server === undefined) added.add(entry);
    else
      report.note('real_address', host, at, {
        message: `may be the inventory's ${server.key}, so vm_internet does not list it`,
        topic: 'download from a server',
      });
  }
  return ok([...requested, ...[...added].sort()]);
}

/** The value of each node. */
export function internetOf({ nodes }: ResolvedLab): readonly Internet[] {
  return nodes.map(({ spec }) => spec.destinations ?? spec.internet !== false);
}

/** The value that an existing manifest needs, or null if it has it. A list keeps the entries that all nodes share. */
export function lackingInternet(current: readonly Internet[], wanted: Internet): Internet | null {
  if (typeof wanted === 'boolean') return current.every((each) => each === wanted) ? null : wanted;
  const lists = current.map(entriesOf);
  const shared = (lists[0] ?? []).filter((entry) => lists.every((list) => list.includes(entry)));
  return wanted.every((entry) => shared.includes(entry)) ? null : [...new Set([...wanted, ...shared])];
}

/** Tells whether a node with any of these values can contact an address. */
export function reachabilityOf(values: readonly Internet[]): (address: string) => boolean {
  return values.includes(true) ? () => true : coverageOf(values.flatMap(entriesOf));
}

export function entriesOf(value: Internet): readonly string[] {
  return typeof value === 'boolean' ? [] : value;
}

/** Tells whether the entries allow any port of a name or an address. */
function coverageOf(entries: readonly string[]): (host: string) => boolean {
  const list = new AllowList([...new Set(entries.map((entry) => entry.replace(/:\d+$/u, '')))]);
  return (host) => list.allowsServer(host, 443);
}

function namesOf({ key, target }: RealHost): readonly string[] {
  return [key, target ?? key].map((name) => name.toLowerCase().replace(/\.$/u, ''));
}

/** An inventory may omit the domain of a server, and may have its second address in any variable. */
function mayBeServer({ inventory, main: { lines } }: ProjectSurvey, server: RealHost, host: string): boolean {
  const names = namesOf(server);
  if (names.includes(host)) return true;
  if (ipv4Octets(host) === null) return names.includes(host.replace(/\..+\..+/u, ''));
  const isOwn = ({ at }: Line): boolean => variablesOwner(at.file) === server.key;
  return (
    Object.values(inventory.hosts.get(server.key) ?? {}).includes(host) ||
    lines.some((line) => line.text.includes(host) && isOwn(line) && addressesIn(line.text).includes(host))
  );
}
