import { expect, test } from 'vitest';
import { nodeFileFormat } from '../../../../src/core/migrations/files.ts';
import { encodeNodeFile, decodeNodeFile } from '../../../../src/core/state/serialize.ts';
import { modelDocument, testUuid } from '../../../fakes/model-document.ts';

function backwards(value) {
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
  const text = encodeNodeFile(record, lab.id);
  expect(encodeNodeFile(backwards(record), lab.id)).toBe(text);
  expect(decodeNodeFile(text)).toMatchObject({
    format: nodeFileFormat.current,
    deploymentId: lab.id,
    uuid: record.uuid,
    spec: record.spec,
    disks: { data: testUuid(1000) },
    sshPort: 20_000,
  });
});

test('every earlier format is read as the current one, and a newer format is refused', () => {
  const { lab, nodes } = modelDocument();
  const file = JSON.parse(encodeNodeFile(nodes.meta, lab.id));
  const decode = (format) => decodeNodeFile(JSON.stringify({ ...file, format }));
  for (let format = 1; format <= file.format; format += 1) expect(decode(format)).toEqual(file);
  expect(decode(file.format + 1)).toEqual({ problem: expect.stringContaining('newer') });
});
