import { expect, test } from 'vitest';
import { diagnosticsOf, messages, oneHost } from './resolve-text.ts';

const cases = [
  { name: 'unknown variables', line: (n) => `vm_x${n}: 1`, reason: 'unknown_variable' },
  { name: 'duplicate keys', line: () => 'vm_cpu: 2', reason: 'duplicate_key' },
];

test.each(cases)('20,000 $name: reports the first 200 and where parsing stopped', ({ line, reason }) => {
  const text = oneHost(...Array.from({ length: 20_000 }, (_, n) => line(n)));
  const found = diagnosticsOf(text);
  expect(found).toHaveLength(201);
  expect(found[0]).toMatchObject({ reason });
  expect(found[199]).toMatchObject({ reason });
  expect(found[200]).toMatchObject({ reason: 'complaints_cut_short', count: 200 });
  expect(messages(found.slice(200))[0]).toMatch(/^paddock.yml:20[45]:7: validation stopped here after 200 errors/);
});

test('20,000 invalid host keys are not reported again by a later stage', () => {
  const hosts = Array.from({ length: 20_000 }, (_, n) => `    host${n}:`);
  expect(diagnosticsOf(['all:', '  hosts:', ...hosts, ''].join('\n'))).toHaveLength(201);
});

test('diagnostics from both stages share the limit', () => {
  const values = Array.from({ length: 150 }, (_, n) => `    10.10.10.${n + 9}: { vm_cpu: x }`);
  const addresses = Array.from({ length: 150 }, (_, n) => `    11.10.10.${n + 9}:`);
  const found = diagnosticsOf(['all:', '  hosts:', ...values, ...addresses, ''].join('\n'));
  expect(found).toHaveLength(201);
  expect(found[200]).toMatchObject({ reason: 'complaints_cut_short' });
});

test('exactly 200 diagnostics are not truncated', () => {
  const found = diagnosticsOf(oneHost(...Array.from({ length: 200 }, (_, n) => `vm_x${n}: 1`)));
  expect(new Set(found.map(({ reason }) => reason))).toEqual(new Set(['unknown_variable']));
  expect(found).toHaveLength(200);
});

test('an error in an anchor shared by 200 hosts is reported once', () => {
  const hosts = Array.from({ length: 200 }, (_, n) => `    10.10.10.${n + 9}: *m`);
  const found = diagnosticsOf(
    ['x-m: &m { vm_cpu: x, vm_mem: y, vm_disk: z }', 'all:', '  hosts:', ...hosts, ''].join('\n'),
  );
  expect(found).toHaveLength(3);
});

test('400,000 merge conflict markers produce only a few diagnostics', () => {
  expect(diagnosticsOf('<<<<<<< a\n'.repeat(400_000))).toHaveLength(20);
});
