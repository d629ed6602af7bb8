// Compares the state of the running kernel: listening ports, mounts, settings and firewall rules.
import { diffArrays } from 'diff';
import ipaddr from 'ipaddr.js';
import { isAtOrBelow } from '../base/paths.ts';
import { unreadDirectories } from './noise.ts';
import { type SystemRecord, linesOf } from './record.ts';
import { type Difference, differingEntries, kindOf, transition } from './report.ts';

type Values = ReadonlyMap<string, string>;

/** The usable memory differs slightly with each boot. */
const driftFraction = 0.02;
const firstEphemeralPort = 32768;
const maxRuleEdits = 2000;

export function* comparePorts(before: SystemRecord, after: SystemRecord): Generator<Difference> {
  for (const [name, old, current] of differingEntries(readPorts(before), readPorts(after)))
    yield {
      kind: kindOf(old, current),
      name,
      details: [],
      ...((old ?? current) === true && { condition: 'ephemeral' }),
    };
}

export function* compareMounts(before: SystemRecord, after: SystemRecord, isNewBoot: boolean): Generator<Difference> {
  const sides = [readMounts(before), readMounts(after)] as const;
  for (const difference of compareValues(...sides, isNewBoot)) {
    const [old = [], current = []] = sides.map((mounts) => mounts.get(difference.name)?.split(/[ ,]/u));
    const details = [
      ...current.filter((word) => !old.includes(word)).map((word) => `now ${word}`),
      ...old.filter((word) => !current.includes(word)).map((word) => `no longer ${word}`),
    ];
    yield difference.kind === 'modified' ? { ...difference, details } : difference;
  }
}

/** survey.sh lists the files of disks only. The system's own mounts and those of containers need no mention. */
export function findUnreadMounts(record: SystemRecord): readonly string[] {
  const paths = linesOf(record, 'mounts').flatMap(
    (line) =>
      /^\S+ (\/\S+) (?!ext[234] |xfs |vfat |f2fs |zfs |btrfs |autofs |overlay |squashfs )/u.exec(line)?.[1] ?? [],
  );
  const named = ['/proc', '/var/lib/docker', '/var/lib/kubelet', ...unreadDirectories];
  return paths.filter((path) => !named.some((directory) => isAtOrBelow(path, directory)));
}

export function* compareKernel(before: SystemRecord, after: SystemRecord, isNewBoot: boolean): Generator<Difference> {
  const [old, current] = [readSettings(before), readSettings(after)];
  for (const difference of compareValues(old, current, isNewBoot)) {
    const { name, kind } = difference;
    // The kernel copies some general settings to each interface.
    const general = /^net\.ipv4\.conf\..*\.forwarding$/u.test(name)
      ? 'net.ipv4.ip_forward'
      : name.replace(/\.conf\..*\./u, '.conf.all.');
    const isImplied =
      general !== name && old.get(general) !== current.get(general) && current.get(general) === current.get(name);
    yield kind === 'modified' ? { ...difference, isImplied } : { ...difference, group: name.replace(/[^.]+$/u, '*') };
  }
}

/** The order of the rules matters within a chain. */
export function* compareFirewall(before: SystemRecord, after: SystemRecord): Generator<Difference> {
  for (const [chain, old = [], current = []] of differingEntries(readChains(before), readChains(after))) {
    const parts = diffArrays(old, current, { maxEditLength: maxRuleEdits }) ?? [
      { value: old, removed: true, added: false },
      { value: current, removed: false, added: true },
    ];
    const group = chain.split(' ', 2).join(' ');
    for (const { value, added, removed } of parts) {
      for (const rule of added || removed ? value : [])
        yield { kind: added ? 'added' : 'removed', name: chain, details: [rule], group };
    }
  }
}

function* compareValues(before: Values, after: Values, isNewBoot: boolean): Generator<Difference> {
  for (const [name, old, current] of differingEntries(before, after)) {
    const difference = { kind: kindOf(old, current), name, details: [transition(old, current)] };
    if (old === undefined || current === undefined) yield { ...difference, condition: 'presence' };
    else yield isNewBoot && isDrift(old, current) ? { ...difference, condition: 'drift' } : difference;
  }
}

function isDrift(before: string, after: string): boolean {
  const [old, current] = [before.split(/(\d+)/u), after.split(/(\d+)/u)];
  const isNear = (part: string, index: number): boolean =>
    part === current[index] || Math.abs(Number(current[index]) / Number(part) - 1) < driftFraction;
  return old.length === current.length && old.every(isNear);
}

/** The value is true if the kernel may have picked the port for a process. Its own sockets, such as WireGuard's, have no inode. */
function readPorts(record: SystemRecord): ReadonlyMap<string, boolean> {
  const ports = new Map<string, boolean>();
  for (const line of linesOf(record, 'ports')) {
    const [, protocol, hex = '', number = '', inode] =
      /^(tcp|udp)6?: *\d+: ([\dA-F]{8}|[\dA-F]{32}):(\w{4})(?: +\S+){7} +(\d+)/u.exec(line) ?? [];
    if (protocol === undefined) continue;
    const bytes = (hex.match(/.{8}/gu) ?? []).flatMap((word) => word.match(/../gu)?.toReversed() ?? []);
    const address = ipaddr.fromByteArray(bytes.map((byte) => Number.parseInt(byte, 16))).toString();
    const host = address.includes(':') ? `[${address}]` : address.replace(/^0\.0\.0\.0$/u, '*');
    const port = Number.parseInt(number, 16);
    ports.set(`${protocol} ${host}:${port}`, port >= firstEphemeralPort && inode !== '0');
  }
  return ports;
}

function readMounts(record: SystemRecord): Values {
  const mounts = new Map<string, string>();
  for (const line of linesOf(record, 'mounts')) {
    const [source = '', path = '', type = '', options = ''] = line
      // ext4 shows this option only in the boot in which it has grown.
      .replace(/,mb_optimize_scan=\d/u, '')
      .split(/\s+/u)
      .map((word) => word.replaceAll('\\040', ' '));
    // The names of these devices can change with each boot.
    const origin = source === type || /^\/dev\/(?:vd|loop|root)/u.test(source) ? '' : `${source} `;
    if (path === 'file' || path === 'partition') mounts.set(source, 'swap');
    else if (path.startsWith('/') && type !== '9p' && type !== 'virtiofs')
      mounts.set(path, type === 'autofs' ? type : `${origin}${type} ${options}`);
  }
  return mounts;
}

function readSettings(record: SystemRecord): Values {
  const settings = new Map<string, string>();
  for (const line of linesOf(record, 'kernel')) {
    const [, path = '', value = ''] = /^\.+\/([^:]+):(.*)/u.exec(line) ?? [];
    const name = path.replaceAll('/', '.');
    settings.set(name, `${settings.get(name) ?? ''} ${value.replaceAll('\t', ' ')}`.trim());
  }
  return settings;
}

/** Reads the output of nft and of iptables-save. The keys have the form `FAMILY TABLE CHAIN`. */
function readChains(record: SystemRecord): ReadonlyMap<string, string[]> {
  const chains = new Map<string, string[]>();
  let [family, table, chain] = ['', '', ''];
  for (const line of linesOf(record, 'firewall')) {
    const [first = '', second = '', ...rest] = line.trim().split(' ');
    let rule: string | undefined;
    if (first === 'family') family = second;
    else if (line.startsWith('table ')) [family, table, chain] = [second, rest[0] ?? '', ''];
    else if (line.startsWith('*')) table = first.slice(1);
    else if (line.startsWith(':') && second === 'DROP') [chain, rule] = [first.slice(1), 'policy DROP'];
    else if (first === '-A') [chain, rule] = [second, rest.join(' ')];
    else if (/^\t\w.* \{/u.test(line)) chain = first === 'chain' ? second : `${first} ${second}`;
    else if (line.startsWith('\t') && first !== '}') rule = line.trim();
    if (rule === undefined) continue;
    const key = `${family} ${table} ${chain}`.trim();
    if (!chains.has(key)) chains.set(key, []);
    chains.get(key)?.push(rule);
  }
  return chains;
}
