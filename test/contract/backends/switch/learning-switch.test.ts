import { once } from 'node:events';
import { createServer } from 'node:net';
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { expect, onTestFinished, test, vi } from 'vitest';
import { LearningSwitch } from '../../../../src/backends/service/switch/learning-switch.ts';
import { ipFrame } from '../../../fakes/ip-frames.ts';
import { temporaryDirectory } from '../../../fakes/temporary-directory.ts';
import { readRefusalLog } from '../../../../src/backends/service-protocol/refusal-log.ts';

/** The first byte of an address. Odd values are group addresses. */
const [macA, macB, macC, broadcast] = [2, 4, 6, 255];

function frame(from, to, length = 60) {
  const bytes = Buffer.alloc(4 + length);
  bytes.writeUInt32BE(length);
  bytes[4] = to;
  bytes[10] = from;
  return bytes;
}

function tagged(vlan: number, from: number, to: number, type = 0x81_00) {
  const bytes = frame(from, to);
  bytes.writeUInt16BE(type, 16);
  bytes.writeUInt16BE(vlan, 18);
  return bytes;
}

const eventually = (check) => vi.waitFor(check, { timeout: 20_000, interval: 5 });

/** Three stand-ins for QEMU, whose addresses the switch has learned. */
async function openSwitch(random = () => 0) {
  const directory = temporaryDirectory('paddock-switch-');
  const network = new LearningSwitch(random);
  const vms = [macA, macB, macC].map((mac) => {
    const vm = { mac, path: join(directory, String(mac)), chunks: [] };
    vm.server = createServer((socket) => {
      vm.socket = socket.on('data', (chunk) => vm.chunks.push(chunk)).on('error', () => undefined);
    }).listen(vm.path);
    return vm;
  });
  const configure = (...conditions) =>
    network.configure(
      vms.map(({ path }, i) => ({ socket: path, partition: 0, delayMs: 0, lossPercent: 0, ...conditions[i] })),
    );
  onTestFinished(() => {
    network.configure([]);
    for (const { server } of vms) server.close();
  });
  configure();
  await Promise.all(vms.map(({ server }) => once(server, 'connection')));
  for (const vm of vms) {
    send(vm, frame(vm.mac, broadcast));
    for (const peer of vms.filter((other) => other !== vm)) await expectFrames(peer, frame(vm.mac, broadcast));
  }
  const [a, b, c] = vms;
  return { a, b, c, network, configure };
}

function send(vm, ...frames) {
  vm.socket.write(Buffer.concat(frames));
}

async function expectFrames(vm, ...frames) {
  await eventually(() => expect(Buffer.concat(vm.chunks).toString('hex')).toBe(Buffer.concat(frames).toString('hex')));
  vm.chunks.length = 0;
}

test('sends known unicast to one port, floods the rest, and follows an address that moves', async () => {
  const { a, b, c } = await openSwitch();
  const [toB, toC, unknown] = [frame(macA, macB, 9014), frame(macA, macC), frame(macA, 8)];
  send(a, toB, toB, toC, frame(macA, macA), unknown);
  await expectFrames(b, toB, toB, unknown);
  await expectFrames(c, toC, unknown);
  send(c, frame(macB, macA));
  await expectFrames(a, frame(macB, macA));
  send(a, toB);
  await expectFrames(c, toB);
});

function fromHex(text) {
  const body = Buffer.from(text.replaceAll(' ', ''), 'hex');
  return Buffer.from([0, 0, 0, body.length, ...body]);
}

const [hexA, hexGateway] = ['020000000000', '52550a000204'];
const arpFor = (ip) => fromHex(`ffffffffffff ${hexA} 0806 000108000604 0001 ${hexA} 0a0a0a0a 000000000000 ${ip}`);
const datagram = '4500001c 00000000 4011a4b4 0a0a0a0a c0000209 0400003500080000';
const outbound = fromHex(`${hexGateway} ${hexA} 0800 ${datagram}`);

test('the gateway gets only its own frames and announcements, from any partition', async () => {
  const { a, b, c, configure } = await openSwitch();
  configure({ gateway: 'allowed', partition: 1 }, { partition: 1 }, { gateway: 'self' });
  const [request, announcement] = [arpFor('0a000204'), arpFor('0a0a0a0a')];
  const flooded = [frame(macA, broadcast), frame(macA, macC), arpFor('0a0a0a0b')];
  send(a, ...flooded, announcement, request, outbound);
  await expectFrames(b, ...flooded, announcement);
  await expectFrames(c, announcement, request, outbound);
  send(c, frame(macC, macA));
  await expectFrames(a, frame(macC, macA));
});

test.each([{}, { gateway: 'refused' }])('a port with %j exchanges no frames with the gateway', async (port) => {
  const { a, b, c, configure } = await openSwitch();
  configure({ gateway: 'allowed' }, port, { gateway: 'self' });
  // These frames have the addresses of the allowed port.
  const last = frame(macA, broadcast);
  send(b, arpFor('0a000204'), arpFor('0a0a0a0a'), outbound, last);
  await eventually(() => expect(Buffer.concat(a.chunks).includes(last)).toBe(true));
  a.chunks.length = 0;
  const inbound = [macA, macB, broadcast].map((to) => frame(macC, to));
  send(c, ...inbound);
  await expectFrames(a, ...inbound);
  expect(c.chunks).toEqual([]);
  expect(inbound.filter((each) => Buffer.concat(b.chunks).includes(each))).toEqual([]);
});

test('answers a closed node that the network is unreachable, and ignores its truncated frames', async () => {
  const { a, configure } = await openSwitch();
  configure({ gateway: 'refused' });
  send(a, ...['0800', '0806'].map((type) => fromHex(`${hexGateway} ${hexA} ${type}`)), arpFor('0a000204'), outbound);
  await expectFrames(
    a,
    fromHex(`${hexA} ${hexGateway} 0806 000108000604 0002 ${hexGateway} 0a000204 ${hexA} 0a0a0a0a`),
    fromHex(`${hexA} ${hexGateway} 0800 45000038 00000000 40015aae 0a000204 0a0a0a0a 0300f8c2 00000000 ${datagram}`),
  );
});

test.each(['open', 'listed'])('a blocked address is refused to a node that is %s', async (access) => {
  const { a, c, configure } = await openSwitch();
  const filter = { destinations: ['192.0.2.0/24'], loopbackPorts: [], log: `${a.path}.log` };
  const port = access === 'open' ? { gateway: 'allowed' } : { gateway: 'refused', filter };
  const to = (address, options) => fromHex(ipFrame('tcp', address, 443, options).toString('hex'));
  const [request, established, fragment] = [{}, { flags: 16 }, { fragment: 1 }].map((each) => to('192.0.2.9', each));
  configure(port, {}, { gateway: 'self', blocked: ['192.0.2.9'] });
  send(a, request, established, fragment, to('192.0.2.10'));
  await expectFrames(c, to('192.0.2.10'));
  await eventually(() => expect(Buffer.concat(a.chunks)).toHaveLength(86 + 58));
  const answers = Buffer.concat(a.chunks);
  // The type and code of an ICMP error, and the flags of a TCP reset.
  expect([answers[38], answers[39], answers[86 + 51]]).toEqual([3, 13, 4]);
  configure(port, {}, { gateway: 'self' });
  send(a, request);
  await expectFrames(c, request);
});

test('a router solicitation gets an advertisement that offers nothing, and still reaches the routers', async () => {
  const { a, b, c, configure } = await openSwitch();
  const toRouters = `333300000002 ${hexA} 86dd 60000000 0008 3a ff ${'00'.repeat(16)} ff02${'00'.repeat(13)}02`;
  const [solicitation, echoRequest] = ['85007bb8', '800080b8'].map((type) => fromHex(`${toRouters} ${type} 00000000`));
  const addresses = `fe80000000000000 50550afffe000204 ff02${'00'.repeat(13)}01`;
  const header = `333300000001 ${hexGateway} 86dd 60000000 0010 3a ff ${addresses}`;
  send(a, echoRequest, solicitation);
  await expectFrames(a, fromHex(`${header} 8600 20d7 0000 0000 00000000 00000000`));
  for (const peer of [b, c]) await expectFrames(peer, echoRequest, solicitation);
  configure({ network: 'added' }, { network: 'added' });
  send(a, solicitation);
  await expectFrames(b, solicitation);
  send(b, frame(macB, macA));
  await expectFrames(a, frame(macB, macA));
});

test('a listed address is logged if nobody in the lab answers for it', async () => {
  const { a, b, network, configure } = await openSwitch();
  const log = `${a.path}.log`;
  configure({ gateway: 'refused', filter: { destinations: ['10.10.10.0/26:80'], loopbackPorts: [], log } });
  const [absent, floating, unlisted, own] = ['32', '33', '99', '0a'].map((octet) => arpFor(`0a0a0a${octet}`));
  const answer = fromHex(`${hexA} 040000000000 0806 000108000604 0002 040000000000 0a0a0a33 ${hexA} 0a0a0a0a`);
  for (let round = 0; round < 2; round += 1) {
    send(a, absent, floating, unlisted, own);
    await expectFrames(b, absent, floating, unlisted, own);
    send(b, answer);
    await expectFrames(a, answer);
  }
  network.saveLogs();
  expect(readRefusalLog(log)).toMatchObject([{ destination: '10.10.10.50', inSubnet: true, count: 1 }]);
});

test('a cut drops unicast, broadcasts and ARP for that peer alone', async () => {
  const { a, b, c, configure } = await openSwitch();
  configure({ node: 'a', cutFrom: ['b'] }, { node: 'b' }, { node: 'c' });
  const frames = [frame(macA, macB), frame(macA, broadcast), arpFor('0a0a0a0b'), frame(macA, macC)];
  send(a, ...frames);
  await expectFrames(c, ...frames);
  send(c, frame(macC, macB));
  await expectFrames(b, frame(macC, macB));
});

test('only address resolution crosses a one-way cut', async () => {
  const { a, b, configure } = await openSwitch();
  configure({ node: 'a', cutOneWayFrom: ['b'] }, { node: 'b' });
  const toB = (payload) => fromHex(`040000000000 ${hexA} ${payload}`);
  const ipv6 = (protocol, type) => toB(`86dd 60000000 0001 ${protocol} ff ${'00'.repeat(32)} ${type}`);
  const dropped = [
    toB(`0800 ${datagram}`),
    frame(macA, broadcast),
    ipv6('3a', '80'),
    ipv6('11', '87'),
    toB('8100'),
    toB('86dd'),
  ];
  const crossing = [arpFor('0a0a0a0b'), toB('88a8 0001 8100 0002 0806'), ipv6('3a', '87'), ipv6('3a', '88')];
  send(a, ...crossing.flatMap((each) => [...dropped, each]));
  await expectFrames(b, ...crossing);
  send(b, frame(macB, macA));
  await expectFrames(a, frame(macB, macA));
});

test('networks are isolated, and each learns an address on its own port', async () => {
  const { a, b, c, configure } = await openSwitch();
  configure({ network: 'dmz' }, { network: 'dmz' });
  send(c, frame(macB, broadcast), frame(macC, macA));
  send(a, frame(macA, broadcast), frame(macA, macC), frame(macA, macB));
  await expectFrames(b, frame(macA, broadcast), frame(macA, macC), frame(macA, macB));
  send(b, frame(macB, macA));
  await expectFrames(a, frame(macB, macA));
  expect(c.chunks).toEqual([]);
});

test.each([0x81_00, 0x88_a8])('carries tags of type %d, and learns each VLAN separately', async (type) => {
  const { a, b, c } = await openSwitch();
  const announcement = tagged(10, macB, broadcast, type);
  send(c, announcement);
  await expectFrames(a, announcement);
  await expectFrames(b, announcement);
  // The upper bits of a tag hold the priority.
  const [toC, toB, flooded] = [0xe0_0a, 0xe0_00, 20].map((tag) => tagged(tag, macA, macB, type));
  send(a, toC, toB, frame(macA, macB), flooded);
  await expectFrames(b, toB, frame(macA, macB), flooded);
  await expectFrames(c, toC, flooded);
});

test('reassembles frames that arrive one byte at a time, and drops runts', async () => {
  const { a, b } = await openSwitch();
  for (const byte of Buffer.concat([frame(macA, macB, 0), frame(macA, macB, 13), frame(macA, macB, 14)])) {
    send(a, Buffer.of(byte));
    await sleep(1);
  }
  await expectFrames(b, frame(macA, macB, 14));
});

test.each([
  ['an impossible length', (socket) => socket.write(Buffer.alloc(40, 255))],
  ['a disconnect in the middle of a frame', (socket) => socket.end(frame(macA, macB).subarray(0, 30))],
])('recovers from %s', async (_name, damage) => {
  const { a, b, network } = await openSwitch();
  damage(a.socket);
  await eventually(() => expect(network.ports.map(({ state }) => state)).toEqual(['down', 'connected', 'connected']));
  network.reconnect();
  await once(a.server, 'connection');
  send(a, frame(macA, macB));
  await expectFrames(b, frame(macA, macB));
});

test('a VM that does not read loses whole frames and stalls no other VM', async () => {
  const { a, b, c } = await openSwitch();
  const large = frame(macA, macB, 9014);
  b.socket.pause();
  send(a, ...Array(2000).fill(large), frame(macA, macC));
  await expectFrames(c, frame(macA, macC));
  await once(b.socket.resume().end(), 'close');
  const received = Buffer.concat(b.chunks);
  expect(received.length / large.length).toSatisfy((count) => Number.isInteger(count) && count > 0 && count < 1000);
  expect(received.equals(Buffer.alloc(received.length, large))).toBe(true);
});

test('a partition blocks unicast and broadcast', async () => {
  const { a, b, c, configure } = await openSwitch();
  configure({}, {}, { partition: 1 });
  send(a, frame(macA, macC), frame(macA, broadcast));
  await expectFrames(b, frame(macA, macC), frame(macA, broadcast));
  configure();
  send(b, frame(macB, macC));
  await expectFrames(c, frame(macB, macC));
});

test('loss applies to each frame, and removing a delay releases frames in order', async () => {
  const draws = [0.04, 0.06, 0.01, 0.9];
  const { a, b, configure } = await openSwitch(() => draws.shift());
  const frames = [60, 61, 62, 63].map((length) => frame(macA, macB, length));
  configure({ lossPercent: 5 });
  send(a, ...frames);
  await expectFrames(b, frames[1], frames[3]);
  configure({ delayMs: 60_000 });
  send(a, frames[0]);
  await sleep(100);
  expect(b.chunks).toEqual([]);
  configure();
  send(a, frames[1]);
  await expectFrames(b, frames[0], frames[1]);
});

const [syn, synAck, ack] = ['02', '12', '10'];
const segment = (macs, addresses, ports, flags) =>
  fromHex(`${macs} 0800 45000028 00000000 40060000 ${addresses} ${ports} 00000000 00000000 50${flags} ffff 00000000`);
const fromGuest = (flags, { to = '0a000204', ports = '0016 c000' } = {}) =>
  segment(hexGateway + hexA, `0a0a0a0a ${to}`, ports, flags);

/** Returns a stand-in for the relay, which has asked for a connection from port 0xc000 to port 22. */
async function openLoginLink(network, vm) {
  const relay = { chunks: [] };
  const server = createServer().listen(`${vm.path}.l`);
  onTestFinished(() => void server.close());
  network.openLoginLink({ nic: vm.path, address: '10.10.10.10', socket: `${vm.path}.l` });
  const arp = '0806 000108000604';
  await expectFrames(
    vm,
    fromHex(`ffffffffffff ${hexGateway} ${arp} 0001 ${hexGateway} 0a000204 000000000000 0a0a0a0a`),
  );
  const reply = fromHex(`${hexGateway} ${hexA} ${arp} 0002 ${hexA} 0a0a0a0a ${hexGateway} 0a000204`);
  send(vm, reply);
  [relay.socket] = await once(server, 'connection');
  relay.socket.on('data', (chunk) => relay.chunks.push(chunk));
  await expectFrames(relay, reply);
  const request = segment(hexA + hexGateway, '0a000204 0a0a0a0a', 'c000 0016', syn);
  send(relay, request);
  await expectFrames(vm, request);
  return relay;
}

test.each(['open', 'listed', 'closed'])('the login link of a node that is %s takes only answers', async (access) => {
  const { a, b, c, network, configure } = await openSwitch();
  const filter =
    access === 'listed' ? { destinations: ['192.0.2.1'], loopbackPorts: [], log: `${a.path}.log` } : undefined;
  configure(
    { gateway: access === 'open' ? 'allowed' : 'refused', filter },
    { gateway: 'refused' },
    { gateway: 'self' },
  );
  const relay = await openLoginLink(network, a);
  if (access !== 'closed') await eventually(() => expect(c.chunks.splice(0)).not.toEqual([]));
  send(b, fromGuest(ack));
  await eventually(() => expect(b.chunks).not.toEqual([]));
  const others = [fromGuest(syn), fromGuest(ack, { ports: '0016 c001' }), fromGuest(ack, { to: 'c0000209' }), outbound];
  send(a, fromGuest(synAck), ...others, fromGuest(ack));
  await expectFrames(relay, fromGuest(synAck), fromGuest(ack));
  await expectFrames(c, ...(access === 'open' ? others : []));
});

test('a login link ignores partitions, delay and loss, and ends with the carrier', async () => {
  const { a, network, configure } = await openSwitch();
  configure({ gateway: 'refused', partition: 1, delayMs: 60_000, lossPercent: 100 });
  const relay = await openLoginLink(network, a);
  send(a, fromGuest(synAck));
  await expectFrames(relay, fromGuest(synAck));
  configure({ gateway: 'refused', carrier: 'down' });
  await once(relay.socket, 'close');
});

test.each([0, 5])('a frame that raises an exception after %i ms ends only its own connection', async (delayMs) => {
  const logged = vi.spyOn(process.stderr, 'write').mockReturnValue(true);
  onTestFinished(() => logged.mockRestore());
  const { a, b, c, network, configure } = await openSwitch(() => {
    throw new RangeError(`out of bounds ${delayMs}`);
  });
  configure({ lossPercent: 1, delayMs });
  send(a, frame(macA, macB));
  await once(a.socket, 'close');
  expect(logged).toHaveBeenCalledWith(expect.stringContaining(`out of bounds ${delayMs}`));
  send(b, frame(macB, macC));
  await expectFrames(c, frame(macB, macC));
  await eventually(() => expect(network.ports[0].state).toBe('down'));
  configure();
  await once(a.server, 'connection');
  send(a, frame(macA, macB));
  await expectFrames(b, frame(macA, macB));
});
