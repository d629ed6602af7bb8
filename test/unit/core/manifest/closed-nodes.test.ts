import { expect, test } from 'vitest';
import { wayOutWarnings } from '../../../../src/core/network/internet.ts';
import { diagnosticsOf, oneHost, resolved } from './resolve-text.ts';

const withProxy = (proxy) => `all:
  vars: { vm_internet: false }
  hosts:
    10.10.10.10: { nodename: meta, vm_proxy: "${proxy}" }
    10.10.10.11:
      nodename: squid
      vm_internet: true
      vm_alias: proxy.lab
      vm_nics: [{ network: dmz, address: [192.168.1.1, "fd00::1"] }]
`;

test.each(['host', 'http://proxy.example.com:3128', 'localhost:3128', 'http://10.0.2.2:3128/', '10.10.11.11'])(
  'refuses the proxy %s for a closed node',
  (proxy) => {
    expect(diagnosticsOf(withProxy(proxy))).toMatchObject([{ reason: 'proxy_unreachable', at: { line: 4 } }]);
  },
);

test.each(['none', 'squid', 'http://Proxy.Lab:3128/', '10.10.10.200:3128', '192.168.1.1', 'socks5://[fd00::1]:1080'])(
  'accepts the proxy %s for a closed node',
  (proxy) => {
    expect(resolved(withProxy(proxy)).nodes.map(({ spec }) => spec.internet)).toEqual([false, undefined]);
  },
);

test.each([
  ['a read-only share', ['vm_shares: [{ host: /a, guest: /a }]'], {}, []],
  ['a writable share', ['vm_shares: [{ host: /a, guest: /a, readonly: false }]'], {}, ['way_out_share']],
  ['the host link', [], { hostLink: true }, ['way_out_host_link']],
  ['a bridge', [], { runtime: { network: 'bridge' } }, ['way_out_bridge']],
])('warns correctly about %s', (_, lines, lab, expected) => {
  const [{ spec }] = resolved(oneHost('vm_internet: false', ...lines)).nodes;
  const record = { name: spec.name, spec, phase: 'committed' };
  const state = { nodes: { [spec.name]: record }, lab: { applied: {}, runtime: { network: 'user' }, ...lab } };
  expect(wayOutWarnings(state, { selected: [record] }).map(({ reason }) => reason)).toEqual(expected);
});
