import { expect, test } from 'vitest';
import { diagnosticsOf, oneHost, resolved } from './resolve-text.ts';

const nameOf = (text) => resolved(text).nodes[0].spec.name;

test.each(['', '""', '" "', '~', 'NULL'])('the blank value %j gives the address-based name', (blank) => {
  expect(nameOf(oneHost(`pg_cluster: ${blank}`, 'pg_seq: 1'))).toBe('node-10');
  expect(nameOf(oneHost('pg_cluster: pg', `pg_seq: ${blank}`))).toBe('node-10');
  expect(nameOf(`${oneHost(`pg_cluster: ${blank}`)}  vars: { pg_cluster: pg, pg_seq: 1 }`)).toBe('node-10');
});

test('zero and null give the names that they gave in 0.2', () => {
  expect(nameOf(oneHost('pg_cluster: null', 'pg_seq: 1'))).toBe('null-1');
  expect(nameOf(oneHost('pg_cluster: "null"', 'pg_seq: 0'))).toBe('null-0');
});

test.each(['{{ name }}', '"{{ name }}"', '[pg]'])('%s is not blank, and gives no name', (value) => {
  expect(diagnosticsOf(oneHost(`pg_cluster: ${value}`, 'pg_seq: 1'))).toMatchObject([{ reason: 'bad_node_name' }]);
});
