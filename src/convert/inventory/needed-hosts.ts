// Reports the hosts outside `--limit` to which the nodes' plays delegate tasks, or whose facts they read.
import { isIpv6, parseAddress } from '../../core/spec/addresses.ts';
import type { Location } from '../files.ts';
import { Findings, type Reporter } from '../findings.ts';
import type { Line } from '../source-reader.ts';
import { selectByPattern } from './patterns.ts';
import { findServers, keysOf, literalAddressesOf, type RealHost } from './servers.ts';
import { type FactSources, findSuppliedFacts } from './supplied-facts.ts';
import type { ProjectSurvey } from './survey.ts';
import { keywordOf, scalarsOf } from './tasks.ts';

const reference =
  /\b(?:groups|hostvars)(?:\[[\s\\'"]*['"]([^\\'"]+)[\s\\'"]+\]|\.(\w+))(\[-?\d+\]|\.0|\s*\|\s*first)?/gu;
/** A host without a node keeps its connection variables. */
const factOfOtherHost = /\bhostvars\b(?!\[\s*inventory_hostname\s*\]).*\bansible_(?!(?:ssh_)?(?:host|port|user)\b)/u;
/** The distance in lines within which a loop is taken to supply the host of `hostvars[item]`. */
const loopDistance = 5;

const nameFacts = /\bansible_(?:facts\W+)?(?:hostname|fqdn)\b/gu;
const addressFacts = /\bansible_(?:facts\W+)?(?:default_ipv[46]\W+address|all_ipv[46]_addresses)\b/gu;

interface Need {
  readonly text: string;
  /** The remedy for these hosts, other than a node. */
  readonly alternative: (hosts: readonly string[]) => string;
}

const delegation: Need = { text: 'a task is delegated to', alternative: () => 'skip the task' };

/** Gives one finding for each reason to need a host or group, at its first use. */
export function checkNeededHosts(project: ProjectSurvey, lab: FactSources, report: Reporter): void {
  const [{ inventory }, { lines, tasks }] = [project, project.searched];
  const absent = findAbsentHosts(project);
  const supplied = findSuppliedFacts(project, lab);
  const factReading: Need = { text: 'a play reads the facts of', alternative: supplied.advise };
  const [reported, matches] = [new Set<string>(), new Map<string, readonly RealHost[]>()];
  const check = (
    patterns: readonly string[],
    at: Location,
    need: Need,
    needsNode: (host: RealHost) => boolean,
  ): void => {
    for (const pattern of patterns) {
      const matched =
        matches.get(pattern) ?? selectByPattern(inventory, pattern).flatMap((key) => absent.get(key) ?? []);
      matches.set(pattern, matched);
      const keys = matched.filter(needsNode).map(({ key }) => key);
      const reasons = keys.map((key) => JSON.stringify([need.text, pattern, key]));
      if (reasons.every((reason) => reported.has(reason))) continue;
      for (const reason of reasons) reported.add(reason);
      const [name = pattern, hosts] =
        keys.length === 1
          ? [keys[0], 'this host, which has']
          : [pattern, `${keys.length} hosts of this group, which have`];
      const message = `${need.text} ${hosts} no node. Add ${name} to --limit, or ${need.alternative(keys)}`;
      report.behavior('inventory', name, at, { message, topic: need.text });
    }
  };
  for (const task of tasks) {
    const delegate = keywordOf(task, 'delegate_to');
    if (delegate === '') continue;
    const loop = /\bitem\b/u.test(delegate) ? (task.entries.get('loop') ?? task.entries.get('with_items')) : undefined;
    for (const text of [delegate, ...scalarsOf(loop?.value).map((item) => item.text)])
      check(absent.has(text) ? [text] : patternsIn(text), task.at, delegation, () => true);
  }
  for (const [index, { text, at }] of lines.entries()) {
    const lacksFact = (host: RealHost): boolean =>
      (!lab.hasStatedFacts || factOfOtherHost.test(withoutStatedFacts(text, host))) && !supplied.has(host.key);
    check(factSourcesAt(lines, index), at, factReading, lacksFact);
  }
}

/** The patterns of the hosts whose facts a line reads through `hostvars`. Empty if there are none, or they are unknown. */
export function factSourcesAt(lines: readonly Line[], index: number): readonly string[] {
  const line = lines[index];
  if (line === undefined || !factOfOtherHost.test(line.text)) return [];
  const named = patternsIn(line.text);
  if (named.length > 0) return named;
  return lines
    .slice(Math.max(0, index - loopDistance), index + loopDistance + 1)
    .filter(({ text, at }) => at.file === line.at.file && /\bfor \w+ in\b|\b(?:loop|with_items):/u.test(text))
    .flatMap(({ text }) => patternsIn(text));
}

/** By key: the servers that have no node. */
function findAbsentHosts({ hosts, servers }: ProjectSurvey): ReadonlyMap<string, RealHost> {
  const present = new Set(servers.flatMap(keysOf));
  const all = findServers(hosts, new Findings().about(null)).map(keysOf);
  const absent = new Set(all.filter((keys) => !keys.some((key) => present.has(key))).flat());
  return new Map(hosts.filter(({ key }) => absent.has(key)).map((host) => [host.key, host]));
}

/** In a rehearsal, a host without a node has the name and address facts that the inventory states. */
function withoutStatedFacts(text: string, host: RealHost): string {
  const versions: readonly string[] = literalAddressesOf(host).map((address) => (isIpv6(address) ? '6' : '4'));
  const names = [host.key, host.target ?? host.key].filter((name) => parseAddress(name) === null);
  return text
    .replaceAll(nameFacts, (fact) =>
      names.some((name) => fact.endsWith('hostname') || name.includes('.')) ? '' : fact,
    )
    .replaceAll(addressFacts, (fact) => (versions.some((version) => fact.includes(`ipv${version}`)) ? '' : fact));
}

/** For example, `groups.db | first` gives `db[0]`. */
function patternsIn(text: string): readonly string[] {
  if (/\bin hostvars(?![\w[.])/u.test(text)) return ['all'];
  return [...text.matchAll(reference)].map(
    ([, quoted, plain = '', index = '']) => (quoted ?? plain) + index.replace(/^[^[].*/u, '[0]'),
  );
}
