import { presetNames } from '../../../../src/operations/init/spec.ts';
import { readFileSync, readdirSync } from 'node:fs';
import { describe, expect, test } from 'vitest';
import { parse } from 'yaml';
import { presetManifest } from '../../../../src/core/manifest/presets.ts';
import { manifestJsonSchema, manifestSchema } from '../../../../src/core/manifest/json-schema.ts';
import { variableNames } from '../../../../src/core/manifest/variables.ts';
import { publishedSchemas } from '../../../../src/core/report/schemas.ts';
import { oneHost, readText } from './resolve-text.ts';

const folder = new URL('../../../../schemas/', import.meta.url);

describe('the committed schemas', () => {
  test.each(Object.entries(publishedSchemas))('%s is up to date', (file, make) => {
    expect(JSON.parse(readFileSync(new URL(file, folder), 'utf8'))).toEqual(JSON.parse(JSON.stringify(make())));
  });

  test('there are no others', () => {
    const files = readdirSync(folder).filter((name) => name.endsWith('.json'));
    expect(files.toSorted()).toEqual(Object.keys(publishedSchemas).toSorted());
  });
});

test('the schema and the reader know the same variables', () => {
  const { definitions } = manifestJsonSchema();
  const vars = Object.values(definitions)
    .flatMap((schema) => schema.anyOf ?? [schema])
    .find((schema) => schema.properties?.vm_cpu);
  expect(Object.keys(vars.properties).toSorted()).toEqual([...variableNames, 'ansible_host'].toSorted());
});

function accepts(text) {
  return manifestSchema.safeParse(parse(text, { merge: true, logLevel: 'silent' })).success;
}

test.each(presetNames)('it accepts what init writes: %s', (name) => {
  expect(accepts(presetManifest(name))).toBe(true);
});

const agreed = [
  { line: 'vm_cpu: 4', valid: true },
  { line: 'vm_cpu: 0', valid: false },
  { line: 'vm_mem: 4GiB', valid: true },
  { line: 'vm_memory: 4GiB', valid: false },
  { line: 'vm_disks: [{ path: /data, size: 10, persistent: true }]', valid: true },
  { line: 'vm_disks: [{ size: 10 }]', valid: false },
  { line: 'vm_disks: [{ path: /data, sise: 10 }]', valid: false },
  { line: 'vm_disks: [{ path: data }]', valid: false },
  { line: 'vm_alias: [DB]', valid: false },
  { line: 'vm_ports: ["8080:80"]', valid: true },
  { line: 'vm_ports: [8080]', valid: true },
  { line: 'vm_ports: ["53/udp", "0.0.0.0::80", "auto:81", { guest: 82 }, { host: auto, guest: 83 }]', valid: true },
  { line: 'vm_ports: [0]', valid: false },
  { line: 'vm_ports: ["10.10.10.10:80"]', valid: false },
  { line: 'vm_ports: [{ host: 8080 }]', valid: false },
  { line: 'nodename: Node_1', valid: false },
  { line: 'pg_anything: [{ at: all }]', valid: true },
];

test.each(agreed)('schema and reader agree on $line', ({ line, valid }) => {
  expect(accepts(oneHost(line))).toBe(valid);
  expect(readText(oneHost(line)).ok).toBe(valid);
});
