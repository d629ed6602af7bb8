// The value type of `vm_ports`.
import * as z from 'zod';
import { compareText } from '../base/text.ts';
import { automaticPort, guestLocalhost, managementAddress, type PortForward, type Protocol } from '../spec/spec.ts';
import { ipv4Octets } from '../spec/units.ts';
import { isAutomatic } from '../state/host-ports.ts';
import { formatForward } from '../state/queries.ts';
import { choice, ipv4, keyword, text } from './value-readers.ts';
import { type Input, type Invalid, mapping, shared, ValueType } from './value-type.ts';

/**
 * `[[ADDRESS:]HOST:][GUEST_ADDRESS:]GUEST[/PROTOCOL]`, where a guest address needs HOST, which can be empty or `auto`.
 * It has no flags, because the JSON Schema shares it.
 */
const forwardPattern =
  /^(?:(?:([0-9.]+|localhost):)?([0-9-]*|[Aa][Uu][Tt][Oo]):(?:([0-9]+\.[0-9.]+|localhost|\[::1\]):)?)?([0-9-]+)(?:\/([Tt][Cc][Pp]|[Uu][Dd][Pp]))?$/;
const portRangePattern = /^([1-9][0-9]{0,4})(?:-([1-9][0-9]{0,4}))?$/;

/** All forwards of a node go into one QEMU argument, which Linux limits to 128 KiB. */
const maxForwards = 2048;
const loopback = '127.0.0.1';
const localhostNames: readonly string[] = ['localhost', '::1', '[::1]'];
const syntaxRule =
  'expected "[ADDRESS:]HOST:[GUEST_ADDRESS:]GUEST[/tcp|/udp]" with ports 1–65535 or ranges of ports, for example "8080:80", "3000:localhost:3000", or "80" for a free host port';
const ipv6Rule = 'the host address must be an IPv4 address. Omit it for localhost, where TCP also answers on ::1';
const limitRule = `a node can forward at most ${maxForwards} ports`;

/** One item of `vm_ports`, before its ranges are expanded. */
interface PortEntry {
  readonly address: string;
  /** Empty or `auto` if Paddock chooses the ports. */
  readonly host: string;
  readonly guestAddress: string;
  readonly guest: string;
  readonly protocol: Protocol;
}

const portSchema = (): z.ZodType => z.int().min(1).max(65_535);

/** The digits of a port, or text that `expandPorts` checks. */
const portText = new ValueType(
  shared(() => portSchema().or(z.string().regex(portRangePattern))),
  (input) => {
    const { node } = input;
    return node.kind === 'scalar' && node.tag === null && /^[0-9]+$/.test(node.text) ? node.text : text.read(input);
  },
);

const hostPort = portText.withSchema(() => portText.schema().or(keyword('auto').schema()));
const localhost = new ValueType(
  () => z.enum(localhostNames),
  () => guestLocalhost,
);
const addressInGuest = ipv4.or(localhost, (input) => input.isWord(localhostNames));

const longForm = mapping(
  {
    fields: {
      host: hostPort.optional('default auto: Paddock picks a free port'),
      guest: portText.required(),
      address: ipv4.optional('host address to listen on; default 127.0.0.1'),
      guest_address: addressInGuest.optional('guest address to connect to; default 10.0.2.15'),
      protocol: choice(['tcp', 'udp']).optional('default tcp'),
    },
    example: '{host: 8080, guest: 80}',
  },
  ({ host = '', guest, address = loopback, guest_address: guestAddress = managementAddress, protocol = 'tcp' }) =>
    ({ address, host, guestAddress, guest, protocol }) satisfies PortEntry,
);

const shortForm = portText.refine((written): PortEntry => {
  // Without a match the guest port is empty, which expandPorts rejects.
  const [ipv6] = /^(?:\[[^\]]*\]|[\da-f]*::)/iu.exec(written) ?? [];
  const [, address = ipv6 ?? loopback, host = '', guestAddress = managementAddress, guest = '', protocol] =
    forwardPattern.exec(written.toLowerCase()) ?? [];
  return {
    address: address === 'localhost' ? loopback : address,
    host,
    guestAddress: localhostNames.includes(guestAddress) ? guestLocalhost : guestAddress,
    guest,
    protocol: protocol === 'udp' ? 'udp' : 'tcp',
  };
});

const portEntry = shortForm
  .or(longForm, ({ node }) => node.kind === 'map')
  .withSchema(() => z.union([portSchema(), z.string().regex(forwardPattern), longForm.schema()]));

const portList = portEntry.refine(expandPorts).list({
  example: '["8080:80"]',
  check(added, earlier, input) {
    const count = earlier.reduce((sum, { length }) => sum + length, added.length);
    return count > maxForwards ? refuse(input, limitRule) : added;
  },
});

/** The forwards of a node, one for each port, sorted by host port. Without an address they listen on loopback. */
export const ports = portList.refine((items): readonly PortForward[] => {
  const forwards = items.flat();
  // A repeated automatic forward asks for nothing new. Validation reports a repeated fixed port.
  const automatic = new Map(forwards.filter(isAutomatic).map((forward) => [formatForward(forward), forward]));
  return [...automatic.values(), ...forwards.filter((forward) => !isAutomatic(forward))].sort(compareForwards);
});

function expandPorts(entry: PortEntry, input: Input): readonly PortForward[] | Invalid {
  if (entry.address.includes(':')) return refuse(input, ipv6Rule);
  const guest = parseRange(entry.guest);
  const isFixed = !['', 'auto'].includes(entry.host.toLowerCase());
  const host = isFixed ? parseRange(entry.host) : guest;
  if (host === null || guest === null || ipv4Octets(entry.address) === null) return refuse(input, syntaxRule);
  const [network = 0] = ipv4Octets(entry.guestAddress) ?? [];
  if (network === 127 && entry.protocol === 'udp')
    return refuse(input, "only a TCP forward can reach the guest's loopback interface");
  if (network === 0 || network >= 224)
    return refuse(input, 'the guest address must be an IPv4 address of the node, for example "8080:10.10.10.10:80"');
  if (host.length !== guest.length)
    return refuse(input, 'the host and guest ranges must have the same length, for example "8000-8002:80-82"');
  if (host.length > maxForwards) return refuse(input, limitRule);
  return Array.from({ length: host.length }, (_, offset) => ({
    hostAddress: entry.address,
    hostPort: isFixed ? host.first + offset : automaticPort,
    guestPort: guest.first + offset,
    ...(entry.guestAddress === managementAddress ? {} : { guestAddress: entry.guestAddress }),
    ...(entry.protocol === 'udp' ? { protocol: entry.protocol } : {}),
  }));
}

function refuse(input: Input, rule: string): Invalid {
  return input.reject('bad_port_forward', { rule });
}

function parseRange(text: string): { readonly first: number; readonly length: number } | null {
  const match = portRangePattern.exec(text);
  if (match === null) return null;
  const first = Number(match[1]);
  const last = Number(match[2] ?? first);
  return first <= last && last <= 65_535 ? { first, length: last - first + 1 } : null;
}

function compareForwards(left: PortForward, right: PortForward): number {
  return (
    left.hostPort - right.hostPort ||
    compareText(left.hostAddress, right.hostAddress) ||
    compareText(left.protocol ?? 'tcp', right.protocol ?? 'tcp') ||
    left.guestPort - right.guestPort ||
    compareText(left.guestAddress ?? '', right.guestAddress ?? '')
  );
}
