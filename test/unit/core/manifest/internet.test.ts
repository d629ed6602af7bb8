import { expect, test } from 'vitest';
import { withoutDestinations } from '../../../../src/core/manifest/internet-readers.ts';
import { AllowList } from '../../../../src/core/network/destinations.ts';
import { diagnosticsOf, resolved } from './resolve-text.ts';

const manifest = (value, more = '') => `all:\n  hosts:\n    10.10.10.10: { vm_internet: ${value}, ${more} }\n`;
const specOf = (...args) => resolved(manifest(...args)).nodes[0].spec;

test.each([
  ['Packages', 'packages'],
  ['Download.Example.ORG.', 'download.example.org'],
  ['HTTPS://me:secret@example.org/a/b.tar?x=1', 'example.org'],
  ['example.org/path', 'example.org'],
  ['https://example.org:8443/', 'example.org:8443'],
  ['git@example.org:team/app.git', 'example.org:22'],
  ['git+ssh://git@example.org/app', 'example.org:22'],
  ['.example.org', '*.example.org'],
  ['bücher.example', 'xn--bcher-kva.example'],
  ['http://192.0.2.1/24', '192.0.2.1:80'],
  ['192.0.2.1/32', '192.0.2.1'],
  ['192.0.2.0/24:5432', '192.0.2.0/24:5432'],
  ['10.0.2.4:3142', '10.0.2.4:3142'],
])('reads %s as %s', (written, entry) => {
  const expected = { internet: false, defaultRoute: 'inventory', destinations: [entry] };
  expect(specOf(JSON.stringify([written, entry]))).toMatchObject(expected);
  expect(specOf(JSON.stringify(written))).toMatchObject(expected);
});

const invalid = [
  '*',
  '*.*',
  'a b',
  '',
  'true',
  'package',
  'a.test:0',
  'ftp://me:secret@a.test',
  '2001:db8::1',
  '192.0.2.5/24',
  '192.0.2.*',
  '192.0.2',
  '10.0.2.2',
  'localhost:80',
];

test.each(invalid)('refuses the entry %j', (written) => {
  const errors = diagnosticsOf(manifest(JSON.stringify([written])));
  expect(errors).toMatchObject([{ reason: 'bad_setting' }]);
  expect(JSON.stringify(errors)).not.toContain('secret');
});

test.each(['vm_default_route: management', 'vm_network: bridge'])('only an empty list works with %s', (setting) => {
  expect(diagnosticsOf(manifest('[a.test]', setting))).toMatchObject([{ reason: 'bad_setting' }]);
  expect(specOf('[]', setting)).toEqual(specOf('false', setting));
});

test('a proxy must be listed, and is then a way out', () => {
  const proxy = 'vm_proxy: "http://proxy.test:3128"';
  expect(diagnosticsOf(manifest('[proxy.test]', proxy))).toMatchObject([{ reason: 'proxy_unreachable' }]);
  expect(resolved(manifest('["proxy.test:3128"]', proxy)).notices).toMatchObject([{ reason: 'way_out_proxy' }]);
});

test('packages admits mirrors, but not a bucket of that name', () => {
  const list = new AllowList(['packages']);
  const names = ['mirror.example.edu', 'mirror.acme.s3.amazonaws.com', 'mirror.blob.core.windows.net'];
  expect(names.map((name) => list.allowsName(name))).toEqual([true, false, false]);
});

test('the cache sees no difference between manifests with other lists', () => {
  const keyed = (value, port = 1) =>
    withoutDestinations(`all:\n  vars:\n    vm_internet:${value}\n    port: ${port}\n`);
  for (const value of [' [a, b]', '\n      - a\n      - b # new', ' packages'])
    expect(keyed(value)).toBe(keyed(' [a]'));
  expect(keyed(' [a]', 2)).not.toBe(keyed(' [a]'));
});

test.each([
  ['10.10.10.50', ['destination_in_subnet']],
  ['http://10.10.10.50:3142', ['destination_in_subnet']],
  ['10.10.10.0/24', ['destination_in_subnet']],
  ['10.10.10.10 10.10.11.50 10.0.0.0/8 10.10.10.0/23 10.10.10.test', []],
  ['packges', ['similar_destination']],
  ['packages:8080', ['similar_destination']],
  ['packages packages.io nexus', []],
])('the entries %s get the warnings %j', (entries, reasons) => {
  const { notices } = resolved(manifest(JSON.stringify(entries.split(' '))));
  expect(notices).toMatchObject(reasons.map((reason) => ({ level: 'warning', reason })));
});
