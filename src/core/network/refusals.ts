// The destinations that `vm_internet` lists have refused, and how they are shown.
import { AllowList } from './destinations.ts';

/** Field names are public JSON keys, and are stored in a node's log. */
export interface RefusedDestination {
  /** A name or an address, with `:PORT` for TCP and UDP. Other characters of a name are escaped as `%xx`. */
  readonly destination: string;
  /** `dns` is the lookup of a name. */
  readonly protocol: 'dns' | 'tcp' | 'udp' | 'icmp' | 'ip';
  /** Attempts, including a program's own retries. */
  readonly count: number;
  readonly lastAt: string;
}

export interface Refusal extends RefusedDestination {
  readonly node: string;
}

/** Stands for the entries that the log had no room for. */
export const olderDestinations = '(older destinations)';
/** Guests ask for the time all day, whatever a playbook does. */
export const timeServices = '(time services)';

export function isTimeService({ destination, protocol }: Pick<Refusal, 'destination' | 'protocol'>): boolean {
  if (protocol === 'udp') return destination.endsWith(':123');
  const servers = /(?:^|\.)(?:ntp(?:\d*|-bootstrap)\.|time\d*\.(?:google|cloudflare|apple|windows|aws|nist)\.)/u;
  return protocol === 'dns' && servers.test(destination);
}

/** A resolver also tries a name with each of its search domains. Omits those attempts from the log of one node. */
export function withoutSearchDomains(
  log: readonly RefusedDestination[],
  destinations: readonly string[],
): readonly RefusedDestination[] {
  const list = new AllowList(destinations);
  const names = new Set(log.map(({ destination }) => destination));
  return log.filter(({ destination, protocol }) => {
    const labels = protocol === 'dns' ? destination.split('.') : [];
    // `example.com.au` is a name of its own.
    const longest = labels.length - (labels.at(-1)?.length === 2 ? 2 : 1);
    for (let length = 2; length <= longest; length += 1) {
      const name = labels.slice(0, length).join('.');
      if (names.has(name) || list.allowsName(name)) return false;
    }
    return true;
  });
}

/** The refusals of a run that began at this time, the latest first. */
export function refusedSince(refusals: readonly Refusal[], startedAt: string): readonly Refusal[] {
  return refusals
    .filter(({ destination }) => destination !== timeServices && destination !== olderDestinations)
    .filter(({ lastAt }) => Date.parse(lastAt) >= Date.parse(startedAt))
    .toSorted((a, b) => Date.parse(b.lastAt) - Date.parse(a.lastAt));
}

/** Whether these new entries of a list may allow a destination that was refused. */
export function liftsRefusal(added: readonly string[], refused: readonly Pick<Refusal, 'destination'>[]): boolean {
  if (added.length === 0) return false;
  const list = new AllowList(added);
  return refused.some(({ destination }) => {
    const [host = '', port] = destination.split(':');
    return destination === olderDestinations || list.allowsServer(host, port === undefined ? undefined : Number(port));
  });
}

export function refusalLine({ lastAt, node, protocol, destination, count }: Refusal): string {
  return `${lastAt}  ${node}  refused ${protocol} ${destination} (${count} ${count === 1 ? 'time' : 'times'})\n`;
}

export function countRefusals(refused: readonly Refusal[]): string {
  const { size } = new Set(refused.map(({ destination }) => destination));
  return `vm_internet refused ${size} ${size === 1 ? 'destination' : 'destinations'}`;
}

const maxNamed = 10;

/** `command` applies an edit of the list. The advice proposes no destination, because any may be a real server. */
export function adviseOnRefusals(refused: readonly Refusal[], command: string): string {
  const all = [...new Set(refused.map(({ destination }) => destination))];
  const more = all.length > maxNamed ? ` and ${all.length - maxNamed} more` : '';
  const named = `vm_internet refused ${all.slice(0, maxNamed).join(', ')}${more}`;
  return `${named}. To allow a destination that is not one of your real servers, add NAME (for ports 80 and 443) or NAME:PORT to that list, and run ${command}`;
}
