import { expect, test } from 'vitest';
import { parseResolverConfig } from '../../../../src/core/network/resolver-config.ts';

test.each([
  ['', []],
  ['search a.test b.test.\n', ['a.test', 'b.test']],
  ['search a.test\ndomain b.test # c.test\n#search d.test\n', ['b.test']],
  ['search\ta.test\r\n', ['a.test']],
  ['search .\n', []],
  [`search a..test "b",c ${'x'.repeat(64)}.test d.test`, ['d.test']],
])('the search list of %j is %j', (text, domains) => {
  expect(parseResolverConfig(text).searchDomains).toEqual(domains);
});

test('a search list that is too long for DHCP keeps its first domains', () => {
  const domains = ['a', 'b', 'c', 'd', 'e', 'f'].map((letter) => `${letter.repeat(50)}.test`);
  expect(parseResolverConfig(`search ${domains.join(' ')}`).searchDomains).toEqual(domains.slice(0, 3));
});

test('lists the name servers in order, without comments', () => {
  const text = 'nameserver ::1\n; nameserver 192.0.2.1\nnameserver\nnameserver 192.0.2.2 # office\n';
  expect(parseResolverConfig(text).servers).toEqual(['::1', '192.0.2.2']);
});
