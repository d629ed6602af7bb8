import { join } from 'node:path';
import { setImmediate as turn } from 'node:timers/promises';
import dns from 'dns-packet';
import fc from 'fast-check';
import { expect, onTestFinished, test, vi } from 'vitest';
import { Filter } from '../../../../src/backends/service/switch/filter.ts';
import { NameTable } from '../../../../src/backends/service/switch/names.ts';
import { ipFrame, queryFrame } from '../../../fakes/ip-frames.ts';
import { temporaryDirectory } from '../../../fakes/temporary-directory.ts';
import { readRefusalLog } from '../../../../src/backends/service-protocol/refusal-log.ts';

const server = '198.51.100.1';

function openFilter(destinations, addressesOf = (_name) => [server]) {
  const [lookups, replies, retries] = [[], [], []];
  const names = new NameTable(async (name) => {
    lookups.push(name);
    return (await Promise.resolve(addressesOf(name))).map((address) => ({ address }));
  });
  const log = join(temporaryDirectory('paddock-filter-'), 'network.log');
  const link = { reply: (frame) => replies.push(frame.subarray(4)), retry: (frame) => retries.push(frame.subarray(4)) };
  const withList = (list) => new Filter({ destinations: list, loopbackPorts: [], log }, names, link);
  const filter = withList(destinations);
  return {
    ...{ filter, names, withList, lookups, replies, retries },
    passes: (...packet) => filter.passes(ipFrame(...packet)),
    async ask(name, type, additionals) {
      expect(filter.passes(queryFrame(name, type, additionals))).toBe(false);
      await turn();
      return dns.decode(replies.pop().subarray(42));
    },
    logged() {
      filter.log.save();
      return readRefusalLog(log).map(({ protocol, destination, count }) => `${protocol} ${destination} ${count}`);
    },
  };
}

test('a listed name admits its addresses on the web ports only', async () => {
  const { ask, passes, logged } = openFilter(['*.example.org']);
  expect((await ask('Files.Example.org')).answers).toMatchObject([{ name: 'Files.Example.org', data: server, ttl: 0 }]);
  expect(await ask('files.example.org', 'AAAA')).toMatchObject({ rcode: 'NOERROR', answers: [] });
  await ask('_http._tcp.files.example.org', 'SRV');
  expect([80, 443, 25].map((port) => passes('tcp', server, port))).toEqual([true, true, false]);
  expect(passes('udp', server, 443)).toBe(false);
  expect(logged()).toEqual(['tcp files.example.org:25 1', `udp ${server}:443 1`]);
});

test("a node's name resolves to the node even if it is listed, and admits no outside server", async () => {
  const { ask, names, lookups, logged, passes } = openFilter(['*.example.org']);
  names.hosts = { 'db.example.org': [server, '2001:db8::1'], 'web.test': ['10.10.10.10'] };
  expect((await ask('DB.example.org')).answers).toMatchObject([{ type: 'A', data: server }]);
  expect((await ask('db.example.org', 'AAAA')).answers).toMatchObject([{ type: 'AAAA', data: '2001:db8::1' }]);
  expect(await ask('web.test', 'MX')).toMatchObject({ rcode: 'NOERROR', answers: [] });
  expect([lookups, logged()]).toEqual([[], []]);
  expect(passes('tcp', server, 443)).toBe(false);
  expect((await ask('constructor')).rcode).toBe('NXDOMAIN');
});

test('other names fail without a lookup, even at a listed name server, and are logged as plain text', async () => {
  const { ask, lookups, logged } = openFilter(['*.example.org', '203.0.113.53']);
  for (const name of ['example.org', 'vault.test\0.example.org', '\u001b[2J$(x)', 'ntp.ubuntu.com'])
    for (const type of ['A', 'AAAA']) expect((await ask(name, type)).rcode).toBe('NXDOMAIN');
  expect(lookups).toEqual([]);
  expect(logged()).toEqual([
    'dns example.org 1',
    'dns vault.test%00.example.org 1',
    'dns %1b%5b2j%24%28x%29 1',
    'dns ntp.ubuntu.com 1',
  ]);
});

test('a query for signatures gets an answer without EDNS, so that optional DNSSEC turns itself off', async () => {
  const { ask } = openFilter(['a.test']);
  const askWith = (name, flags) => ask(name, 'A', [{ type: 'OPT', name: '.', udpPayloadSize: 1232, flags }]);
  expect(await askWith('a.test', dns.DNSSEC_OK)).toMatchObject({ answers: [{ data: server }], additionals: [] });
  expect(await askWith('b.test', dns.DNSSEC_OK)).toMatchObject({ rcode: 'NXDOMAIN', additionals: [] });
  expect((await askWith('a.test', 0)).additionals).toMatchObject([{ type: 'OPT' }]);
});

test('the search for the keys of parent zones is not logged', async () => {
  const { ask, logged } = openFilter(['deb.debian.org']);
  for (const type of ['DS', 'DNSKEY']) for (const zone of ['debian.org', 'org']) await ask(zone, type);
  expect(logged()).toEqual([]);
});

test.each(['10.0.2.2', '10.0.2.3', '10.0.2.4', '10.0.2.5', '127.0.0.1', '0.0.0.0', '255.255.255.255'])(
  'neither a name nor a network admits %s',
  async (address) => {
    const { ask, passes } = openFilter(['*.test', '0.0.0.0/0'], () => [address]);
    await ask('a.test');
    expect(passes('tcp', address, 80)).toBe(false);
  },
);

test('an answer with many addresses fits a plain datagram', async () => {
  const { ask } = openFilter(['a.test'], () => Array.from({ length: 99 }, (_, index) => `198.51.100.${index}`));
  expect((await ask('a.test')).answers).toHaveLength(22);
});

test('a download outlives its name, but not its entry', async () => {
  const addressOf = (name) => `198.18.${Number.parseInt(name) >> 8}.${Number.parseInt(name) & 255}`;
  const { ask, filter, withList, replies } = openFilter(['*.test'], (name) => [addressOf(name)]);
  const acknowledgment = ipFrame('tcp', '198.18.0.0', 80, { flags: 16 });
  for (let index = 0; index < 5000; index += 1) {
    await ask(`${index}.test`);
    expect(filter.passes(acknowledgment)).toBe(true);
  }
  expect(withList([]).passes(acknowledgment)).toBe(false);
  expect(replies.map((reset) => [reset[23], reset[47]])).toEqual([[6, 4]]);
});

test('a connection to a cached address waits for one lookup of the literal names', async () => {
  const { filter, passes, retries, lookups, logged } = openFilter(['a.test', 'packages']);
  expect([passes('tcp', server, 443), passes('tcp', '192.0.2.9', 443)]).toEqual([false, false]);
  await turn();
  expect(retries.map((frame) => filter.passes(frame))).toEqual([true, false]);
  expect([lookups, logged()]).toEqual([['a.test'], ['tcp 192.0.2.9:443 1']]);
});

test('lookups that never end are limited', async () => {
  const { filter, ask, lookups } = openFilter(['*.test'], () => new Promise(() => undefined));
  for (let index = 0; index < 1000; index += 1) filter.passes(queryFrame(`${index}.test`));
  expect([(await ask('a.test')).rcode, (await ask('a.example')).rcode]).toEqual(['SERVFAIL', 'NXDOMAIN']);
  expect(lookups).toHaveLength(256);
});

test('no fragment or truncated frame passes, even to a listed address', () => {
  const { filter, passes } = openFilter([server]);
  for (const protocol of ['tcp', 'udp', 'icmp']) {
    const frame = ipFrame(protocol, server, 80, { data: Buffer.alloc(20) });
    expect(filter.passes(frame)).toBe(true);
    for (let end = 14; end < frame.length; end += 1) expect(filter.passes(frame.subarray(0, end))).toBe(false);
    for (const fragment of [0x20_00, 0x20_01, 185]) expect(passes(protocol, server, 80, { fragment })).toBe(false);
  }
});

test('a damaged frame passes only if it is ARP, or still leads to the listed port', () => {
  const { filter } = openFilter([`${server}:80`, '*.test'], () => []);
  const frames = fc.constantFrom(ipFrame('tcp', server, 80), ipFrame('udp', server, 81), queryFrame('a.b.test'));
  const edits = fc.array(fc.tuple(fc.integer({ min: 12, max: 67 }), fc.nat(255)));
  const property = fc.property(frames, edits, (original, changes) => {
    const frame = Buffer.from(original);
    for (const [offset, byte] of changes) frame[offset] = byte;
    if (!filter.passes(frame) || frame.readUInt16BE(12) === 0x08_06) return;
    expect(frame.toString('hex', 12, 38)).toMatch(/^080045.{10}[048c]000..(?:06|11).{12}c6336401....0050$/u);
  });
  fc.assert(property, { numRuns: 5000 });
});

test("on macOS, the host's resolver answers an open node's address queries", async () => {
  const { filter, lookups, replies, logged } = openFilter(undefined);
  const passes = (type) => filter.passes(queryFrame('git.corp.test', type, [], '10.0.2.3'));
  const platform = vi.spyOn(process, 'platform', 'get').mockReturnValue('linux');
  onTestFinished(() => platform.mockRestore());
  expect(passes('A')).toBe(true);
  platform.mockReturnValue('darwin');
  expect(['AAAA', 'A', 'MX'].map(passes)).toEqual([false, false, true]);
  await turn();
  expect(replies.map((reply) => dns.decode(reply.subarray(42)))).toMatchObject([
    { rcode: 'NOERROR', answers: [] },
    { answers: [{ data: server }] },
  ]);
  expect([lookups, logged()]).toEqual([['git.corp.test'], []]);
});
