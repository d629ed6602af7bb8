// What a node reaches of its host. Streams in memory replace the NICs and the gateway, so no frame leaves the process.
import { EventEmitter } from 'node:events';
import fs from 'node:fs';
import net from 'node:net';
import { join } from 'node:path';
import dns from 'dns-packet';
import fc from 'fast-check';
import { beforeEach, describe, expect, test } from 'vitest';
import { LearningSwitch } from '../../../../src/backends/service/switch/learning-switch.ts';
import { NameTable } from '../../../../src/backends/service/switch/names.ts';
import { refusalLine } from '../../../../src/core/network/refusals.ts';
import { replaceBuiltin } from '../../../fakes/replace-builtin.ts';
import { temporaryDirectory } from '../../../fakes/temporary-directory.ts';
import { readRefusalLog } from '../../../../src/backends/service-protocol/refusal-log.ts';

const [guestMac, gatewayMac] = ['020000000000', '52550a000204'];
const [own, aliasSource, translatedSource] = ['10.10.10.10', '169.254.10.4', '169.254.10.2'];
const [alias, gateway, nameServer, linkLocal] = ['10.0.2.2', '10.0.2.4', '10.0.2.3', '169.254.169.254'];
const protocols = { icmp: 1, tcp: 6, udp: 17, sctp: 132 };
const [ack, moreFragments] = [16, 0x20_00];
/** The `vm_internet` of each kind of node, as the switch gets it. */
const kinds = { open: {}, list: { destinations: ['192.0.2.0/24'] }, closed: { destinations: [] } };

const streams = new Map();
/** The addresses that the kernel reports as the host's own. */
const hostAddresses = new Set();
beforeEach(() => hostAddresses.clear());
const { readFileSync } = fs;
replaceBuiltin(
  [
    fs,
    {
      readFileSync: (path, ...options) =>
        path === '/proc/net/fib_trie'
          ? [...hostAddresses].map((address) => `     |-- ${address}\n        /32 host LOCAL\n`).join('')
          : readFileSync(path, ...options),
    },
  ],
  [
    net,
    {
      connect({ path }) {
        const frames = [];
        const write = (bytes) => frames.push(Buffer.from(bytes.subarray(4)));
        streams.set(path, Object.assign(new EventEmitter(), { frames, write, writable: true, writableLength: 0 }));
        return streams.get(path);
      },
    },
  ],
);

const hex = (text) => Buffer.from(text, 'hex');
const octets = (address) => address.split('.').map(Number);

function checksum(bytes) {
  const sum = bytes.reduce((total, byte, index) => total + (index % 2 === 0 ? byte * 256 : byte), 0);
  return 0xff_ff - (sum % 0xff_ff || 0xff_ff);
}

/** A frame with valid checksums. `isAnswer` makes it one from the gateway, in which `port` is the source. */
function packet(protocol, to, port, settings = {}) {
  const { from = own, flags = 2, fragment = 0, options = hex(''), data = hex(''), isAnswer = false } = settings;
  const addresses = [...octets(from), ...octets(to)];
  const segment = Buffer.concat([Buffer.alloc(protocol === 'tcp' ? 20 : 8), data]);
  segment.writeUInt16BE(40_000, isAnswer ? 2 : 0);
  segment.writeUInt16BE(port, isAnswer ? 0 : 2);
  if (protocol === 'tcp') segment.set([0, 0, 0, 77, 0x50, flags], 8);
  if (protocol === 'udp') segment.writeUInt16BE(segment.length, 4);
  if (protocol === 'icmp') segment.set([isAnswer ? 0 : 8, 0, 0, 0]);
  const pseudoHeader = protocol === 'icmp' ? [] : [...addresses, 0, protocols[protocol], 0, segment.length];
  segment.writeUInt16BE(checksum([...pseudoHeader, ...segment]), { tcp: 16, icmp: 2 }[protocol] ?? 6);
  const header = Buffer.from([0, 0, 0, 0, 0, 0, 0, 0, 64, protocols[protocol], 0, 0, ...addresses, ...options]);
  header[0] = 0x40 + header.length / 4;
  header.writeUInt16BE(header.length + segment.length, 2);
  header.writeUInt16BE(fragment, 6);
  header.writeUInt16BE(checksum(header), 10);
  return Buffer.concat([hex(`${isAnswer ? guestMac + gatewayMac : gatewayMac + guestMac}0800`), header, segment]);
}

const query = (name, type = 'A') =>
  packet('udp', nameServer, 53, { data: dns.encode({ type: 'query', id: 7, questions: [{ name, type }] }) });

function describeAnswer(frame) {
  if (frame[23] === protocols.tcp) return frame[47] === 4 ? 'reset' : 'segment';
  if (frame[23] === protocols.udp) return 'datagram';
  return { '3 13': 'prohibited', '3 0': 'unreachable' }[`${frame[34]} ${frame[35]}`];
}

function openNode(kind = 'open', loopbackPorts = [], access = kinds[kind]) {
  const log = join(temporaryDirectory('paddock-host-access-'), 'network.log');
  const names = new NameTable(async () => []);
  names.hosts = { 'host.paddock.internal': [gateway] };
  const network = new LearningSwitch(() => 0, names);
  const link = { partition: 0, delayMs: 0, lossPercent: 0 };
  const setPorts = (ports) =>
    network.configure([
      { ...link, socket: 'guest', gateway: 'refused', filter: { ...access, loopbackPorts: ports, log } },
      { ...link, socket: 'peer', gateway: 'refused', filter: { loopbackPorts: [], log: `${log}.peer` } },
      { ...link, socket: 'gateway', gateway: 'self' },
    ]);
  setPorts(loopbackPorts);
  /** Returns the frames that each port has received as a result. */
  function send(frame, sender = 'guest') {
    const prefixed = Buffer.concat([Buffer.alloc(4), frame]);
    prefixed.writeUInt32BE(frame.length);
    streams.get(sender).emit('data', prefixed);
    return Object.fromEntries([...streams].map(([name, { frames }]) => [name, frames.splice(0)]));
  }
  return {
    send,
    setPorts,
    /** `passed`, the kind of the switch's answer, or `dropped`. */
    fateOf(frame, sender = 'guest') {
      const received = send(frame, sender);
      const fates = [...received.gateway.map(() => 'passed'), ...received[sender].map(describeAnswer)];
      return fates.join() || 'dropped';
    },
    logLines() {
      network.saveLogs();
      return readRefusalLog(log).map((entry) => refusalLine({ ...entry, node: 'web' }));
    },
    logged() {
      network.saveLogs();
      return readRefusalLog(log).map(({ protocol, destination }) => `${protocol} ${destination}`);
    },
  };
}

const loopback = ['127.0.0.1', '127.0.0.53', '127.255.255.254', '0.0.0.0', '0.1.2.3'];
const groups = ['255.255.255.255', '224.0.0.1', '239.255.255.250'];
const managementSubnet = ['10.0.2.0', '10.0.2.1', nameServer, '10.0.2.5', '10.0.2.15', '10.0.2.255'];
const private4 = [...loopback, ...groups, ...managementSubnet, linkLocal, '169.254.0.1', '169.254.255.255'];

describe("the host's own address", () => {
  const [lan, neighbor] = ['192.0.2.5', '192.0.2.6'];
  beforeEach(() => void hostAddresses.add(lan));

  test.each(Object.keys(kinds))('is closed to a node of the kind %s, apart from vm_host_ports', (kind) => {
    const { fateOf, logLines } = openNode(kind, [5432]);
    for (const protocol of ['tcp', 'udp'])
      expect([5432, 8080].map((port) => fateOf(packet(protocol, lan, port)))).toEqual(['passed', 'prohibited']);
    expect(logLines()[0]).toMatch(/refused tcp 192\.0\.2\.5:8080 .* vm_host_ports: \[8080\]/u);
    expect(fateOf(packet('tcp', neighbor, 8080))).toBe(kind === 'closed' ? 'prohibited' : 'passed');
  });

  test('is open where a list names exactly that address', () => {
    const { fateOf } = openNode('list', [], { destinations: [`${lan}:3128`] });
    expect([3128, 80].map((port) => fateOf(packet('tcp', lan, port)))).toEqual(['passed', 'prohibited']);
  });

  test.each(['open', 'list'])('is closed when it appears after a node of the kind %s has used it', async (kind) => {
    const { fateOf } = openNode(kind);
    expect(fateOf(packet('tcp', neighbor, 80))).toBe('passed');
    hostAddresses.add(neighbor);
    await expect.poll(() => fateOf(packet('tcp', neighbor, 80))).toBe('prohibited');
    hostAddresses.delete(neighbor);
    await expect.poll(() => fateOf(packet('tcp', neighbor, 80))).toBe('passed');
  });
});

describe('an open node', () => {
  test.each([
    [alias, aliasSource],
    [alias, own],
    [gateway, own],
    [gateway, aliasSource],
    [gateway, translatedSource],
  ])('reaches no port of %s from %s', (to, from) => {
    const { fateOf, logged } = openNode();
    for (const protocol of ['tcp', 'udp'])
      for (const port of [53, 5432]) expect(fateOf(packet(protocol, to, port, { from }))).toBe('prohibited');
    expect(logged()).toEqual([`tcp ${to}:53`, `tcp ${to}:5432`, `udp ${to}:53`, `udp ${to}:5432`]);
  });

  test.each(private4)('is refused %s, even with all ports of the host', (to) => {
    for (const ports of [[], 'all']) {
      const { fateOf, logged } = openNode('open', ports);
      for (const protocol of Object.keys(protocols)) expect(fateOf(packet(protocol, to, 80))).toBe('prohibited');
      expect(logged()).toEqual([`icmp ${to}`, `tcp ${to}:80`, `udp ${to}:80`, `ip ${to}`]);
    }
  });

  describe.each([linkLocal, '127.0.0.1', gateway, alias])('cannot disguise a packet to %s', (to) => {
    test.each([
      ['as a first fragment', { fragment: moreFragments }],
      ['with IP options', { options: hex('01010101') }],
      ['with a source route to a public address', { options: hex('830704c633640100') }],
    ])('%s', (_, settings) => {
      const { fateOf, logged } = openNode('open', [5432]);
      for (const protocol of ['tcp', 'udp'])
        expect(fateOf(packet(protocol, to, 80, { ...settings, from: aliasSource }))).toBe('prohibited');
      expect(logged()).toEqual([`tcp ${to}:80`, `udp ${to}:80`]);
    });

    test('as a later fragment, with a priority tag, or by cutting it short', () => {
      const { fateOf } = openNode();
      const whole = packet('tcp', to, 80, { from: aliasSource });
      const frames = [
        ...[1, moreFragments + 1].map((fragment) => packet('tcp', to, 80, { from: aliasSource, fragment })),
        ...['81000000', '8100a000', '88a80000'].map((tag) =>
          Buffer.concat([whole.subarray(0, 12), hex(tag), whole.subarray(12)]),
        ),
        ...Array.from({ length: whole.length }, (_, end) => whole.subarray(0, end)),
      ];
      expect(new Set(frames.map((frame) => fateOf(frame)))).toEqual(new Set(['dropped']));
    });

    test('as an Ethernet broadcast', () => {
      const frame = packet('tcp', to, 80).fill(0xff, 0, 6);
      expect(openNode().send(frame)).toEqual({ guest: [], peer: [frame], gateway: [] });
    });
  });

  test.each([
    ['fe80::1', `fe80${'00'.repeat(13)}01`],
    ['::1', `${'00'.repeat(15)}01`],
    ['fd00:ec2::254', `fd000ec2${'00'.repeat(10)}0254`],
    ['::ffff:a9fe:a9fe', `${'00'.repeat(10)}ffffa9fea9fe`],
  ])('sends nothing to the IPv6 address %s', (address, bytes) => {
    const { fateOf, logged } = openNode('open', 'all');
    const header = hex(`${gatewayMac}${guestMac}86dd6000000000140640${'00'.repeat(16)}${bytes}`);
    expect(fateOf(Buffer.concat([header, packet('tcp', own, 80).subarray(34)]))).toBe('dropped');
    expect(logged()).toEqual([`tcp [${address}]:80`]);
  });

  test.each(['192.168.1.1', '172.16.0.9', '10.0.1.255', '10.0.3.2', '169.253.255.255', '169.255.0.0', '198.51.100.1'])(
    'reaches %s with any packet, which stays as it is',
    (to) => {
      const { send, logged } = openNode();
      const variants = [{}, { fragment: moreFragments }, { fragment: 185 }, { options: hex('01010101') }];
      for (const protocol of Object.keys(protocols))
        for (const frame of variants.map((settings) => packet(protocol, to, 53, settings)))
          expect(send(frame)).toEqual({ guest: [], peer: [], gateway: [frame] });
      expect(logged()).toEqual([]);
    },
  );

  test('reaches its name server over UDP and TCP, and can ping the gateway', () => {
    const { fateOf, logged } = openNode();
    const frames = [query('example.org'), packet('tcp', nameServer, 53), packet('icmp', gateway, 0)];
    expect(frames.map((frame) => fateOf(frame))).toEqual(['passed', 'passed', 'passed']);
    expect(logged()).toEqual([]);
  });

  test('passes a damaged frame only if it is ARP, or leads to no private service', () => {
    const { send } = openNode('open', [5432]);
    const targets = [alias, gateway, nameServer, linkLocal, '127.0.0.1'];
    const frames = targets.flatMap((to) => [53, 5432].map((port) => packet('tcp', to, port, { from: aliasSource })));
    const edits = fc.array(fc.tuple(fc.integer({ min: 12, max: 37 }), fc.nat(255)), { maxLength: 3 });
    const property = fc.property(fc.constantFrom(...frames), edits, (original, changes) => {
      const damaged = Buffer.from(original);
      for (const [offset, byte] of changes) damaged[offset] = byte;
      const [frame] = send(damaged).gateway;
      if (frame === undefined || frame.readUInt16BE(12) === 0x08_06) return;
      expect(frame.readUInt16BE(12)).toBe(0x08_00);
      const to = frame.subarray(30, 34).join('.');
      if (!/^(?:0|127|169\.254|10\.0\.2|22[4-9]|23\d)\./u.test(to)) return;
      const hasNoPort = frame[23] === protocols.icmp || (frame.readUInt16BE(20) & 0x1f_ff) !== 0;
      const port = hasNoPort ? 'none' : frame.readUInt16BE(16 + 4 * (frame[14] & 15));
      expect([`${gateway} 5432`, `${gateway} none`, `${nameServer} 53`]).toContain(`${to} ${port}`);
    });
    fc.assert(property, { numRuns: 5000 });
  });
});

describe.each(Object.keys(kinds))('a node that is %s', (kind) => {
  const toHost = (port, settings) =>
    ['tcp', 'udp'].flatMap((protocol) => [
      packet(protocol, alias, port, { from: aliasSource, ...settings }),
      packet(protocol, gateway, port, settings),
    ]);

  test.each([
    [[], []],
    [[5432], [5432]],
    [
      [53, 5433],
      [53, 5433],
    ],
    ['all', [22, 53, 5432, 5433]],
  ])('with the ports %j reaches %j', (ports, expected) => {
    const { fateOf } = openNode(kind, ports);
    for (const port of [22, 53, 5432, 5433]) {
      const passes = toHost(port).map((frame) => fateOf(frame) === 'passed');
      expect(new Set(passes), `port ${port}`).toEqual(new Set([expected.includes(port)]));
    }
  });

  test('gains no other destination from its ports, and shares them with no peer', () => {
    const { fateOf, logged } = openNode(kind, 'all');
    for (const to of private4) expect(fateOf(packet('tcp', to, 5432)), to).toBe('prohibited');
    expect(logged()).toEqual(private4.map((to) => `tcp ${to}:5432`));
    expect(fateOf(packet('tcp', '198.51.100.1', 5432))).toBe(kind === 'open' ? 'passed' : 'prohibited');
    for (const frame of toHost(5432)) expect(fateOf(frame, 'peer')).toBe('prohibited');
  });

  test('sends a fragmented datagram to an open port', () => {
    const { fateOf } = openNode(kind, [5432]);
    for (const fragment of [moreFragments, 185])
      for (const frame of toHost(5432, { fragment })) expect(fateOf(frame)).toBe('passed');
  });

  test.each(['tcp', 'udp', 'icmp'])('has %s to 10.0.2.2 translated in both directions', (protocol) => {
    const { send } = openNode(kind, [5432]);
    const data = Buffer.from('odd');
    // Each expected frame has checksums that were computed for its own addresses.
    expect(send(packet(protocol, alias, 5432, { from: aliasSource, data })).gateway).toEqual([
      packet(protocol, gateway, 5432, { from: translatedSource, data }),
    ]);
    const answer = (from, to) => packet(protocol, to, 5432, { from, data, flags: ack, isAnswer: true });
    expect(send(answer(gateway, translatedSource), 'gateway')).toEqual({
      guest: [answer(alias, aliasSource)],
      peer: [],
      gateway: [],
    });
    for (const untouched of [answer(gateway, own), answer('192.0.2.4', translatedSource)])
      expect(send(untouched, 'gateway').guest).toEqual([untouched]);
  });

  test('cannot send 10.0.2.2 to the gateway from its own address', () => {
    expect(openNode(kind, 'all').fateOf(packet('tcp', alias, 5432))).toBe('unreachable');
  });

  test.each([
    [alias, aliasSource],
    [gateway, own],
  ])('loses its connection to %s when the port closes', (to, from) => {
    const { fateOf, send, setPorts, logged } = openNode(kind, [5432, 6379]);
    const [segment, other] = [5432, 6379].map((port) => packet('tcp', to, port, { from, flags: ack }));
    expect([packet('tcp', to, 5432, { from }), segment].map((frame) => fateOf(frame))).toEqual(['passed', 'passed']);
    setPorts([6379]);
    const { guest, gateway: passed } = send(segment);
    expect([guest.map(describeAnswer), passed]).toEqual([['reset'], []]);
    // A guest accepts only a reset from its peer, with the sequence number that it has acknowledged.
    const [reset] = guest;
    expect([...reset.subarray(26, 34)]).toEqual([...octets(to), ...octets(from)]);
    expect([reset.readUInt16BE(34), reset.readUInt16BE(36), reset.readUInt32BE(38)]).toEqual([5432, 40_000, 77]);
    expect(checksum([...reset.subarray(26, 34), 0, protocols.tcp, 0, 20, ...reset.subarray(34)])).toBe(0);
    expect([fateOf(other), logged()]).toEqual(['passed', []]);
  });

  test("gets the host's name from the switch", () => {
    const { send, logged } = openNode(kind);
    for (const [type, answers] of [
      ['A', [{ data: gateway }]],
      ['AAAA', []],
    ]) {
      const { guest, gateway: passed } = send(query('Host.Paddock.Internal', type));
      expect(guest.map((frame) => dns.decode(frame.subarray(42)))).toMatchObject([{ rcode: 'NOERROR', answers }]);
      expect(passed).toEqual([]);
    }
    expect(logged()).toEqual([]);
  });
});
