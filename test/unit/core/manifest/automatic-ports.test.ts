import { expect, test } from 'vitest';
import { formatForward, parseForward } from '../../../../src/core/state/queries.ts';
import { collapsePortRanges } from '../../../../src/ui/format.ts';
import { resolved, twoNodes } from '../../engine/lab.ts';

const portsOf = (value) => resolved(twoNodes.replace('node-1,', `node-1, vm_ports: ${value},`)).nodes[1].ports;

test.each([
  ['5432', '127.0.0.1:auto:5432'],
  ['["5432", 5432, "5432/TCP", ":5432", "auto:5432"]', '127.0.0.1:auto:5432'],
  ['[{ guest: 5432 }, { host: auto, guest: 5432 }]', '127.0.0.1:auto:5432'],
  ['["53/udp", { guest: 53, protocol: udp }]', '127.0.0.1:auto:53/udp'],
  ['["0.0.0.0::80", "0.0.0.0:auto:80", { address: 0.0.0.0, guest: 80 }]', '0.0.0.0:auto:80'],
  ['["auto:10.10.10.11:80", { guest_address: 10.10.10.11, guest: 80 }]', '127.0.0.1:auto:10.10.10.11:80'],
  ['["7000-7002", 7001]', '127.0.0.1:auto:7000-7002'],
])('vm_ports: %s is %s, which reads back unchanged', (value, shown) => {
  const ports = portsOf(value);
  expect(collapsePortRanges(ports.map(formatForward))).toEqual([shown]);
  expect(portsOf(JSON.stringify(shown))).toEqual(ports);
  expect(ports.map(formatForward).map(parseForward)).toEqual(ports);
});

test.each(['0', '0:80', '65536', 'auto', '80:auto', '80:', '::80', '10.10.10.10:80', '80/sctp'])(
  '%s is refused',
  (entry) => {
    expect(() => portsOf(JSON.stringify(entry))).toThrow('bad_port_forward');
  },
);
