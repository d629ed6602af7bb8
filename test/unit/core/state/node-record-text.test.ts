import { expect, test } from 'vitest';
import type { NodeRecord } from '../../../../src/core/state/model.ts';
import { encodeNodeFile, decodeNodeFile } from '../../../../src/core/state/serialize.ts';
import { modelDocument, testUuid } from '../../../fakes/model-document.ts';

function backwards(value: unknown): unknown {
  if (Array.isArray(value)) return value.map(backwards);
  if (typeof value !== 'object' || value === null) return value;
  return Object.fromEntries(
    Object.entries(value)
      .reverse()
      .map(([key, part]) => [key, backwards(part)]),
  );
}

test('a parsed node record serializes to the original bytes', () => {
  const { lab, nodes } = modelDocument();
  const [record] = Object.values(nodes);
  if (record === undefined || lab === null) throw new Error('the model document has no node');
  const text = encodeNodeFile(record, lab.id);
  expect(encodeNodeFile(backwards(record) as NodeRecord, lab.id)).toBe(text);
  expect(decodeNodeFile(text)).toMatchObject({
    format: 1,
    deploymentId: lab.id,
    uuid: record.uuid,
    spec: record.spec,
    disks: { data: testUuid(1000) },
    sshPort: 20_000,
  });
});

test.each([
  [1, {}, {}],
  [2, { wasProtected: true }, {}],
  [2, {}, { cpuIdentity: 'model 1' }],
  [2, {}, { hardware: { cpu: { accelerator: 'tcg', model: 'max' } } }],
  [3, {}, { hardware: { multifunctionRng: true } }],
])('a copy has format %i with %j and memory with %j', (format, added, addedToMemory) => {
  const { lab, nodes } = modelDocument();
  const origin = { ...added, memory: { saved: { hardware: {}, ...addedToMemory } } };
  expect(JSON.parse(encodeNodeFile({ ...nodes.meta, origin }, lab.id))).toMatchObject({ format, origin });
  const file = { ...JSON.parse(encodeNodeFile(nodes.meta, lab.id)), format };
  expect(decodeNodeFile(JSON.stringify(file))).toEqual(file);
});
