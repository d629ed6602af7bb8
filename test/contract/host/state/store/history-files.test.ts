import { mkdirSync, symlinkSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, test } from 'vitest';
import { encodeOperation, readOperations } from '../../../../../src/host/state/operations.ts';
import { modelOperation, testUuid } from '../../../../fakes/model-document.ts';
import { temporaryHome } from '../../../../fakes/temporary-home.ts';

const operation = { ...modelOperation([]), status: 'complete' as const };

function place(directory: string, id: string, text: string): string {
  mkdirSync(join(directory, id), { recursive: true });
  writeFileSync(join(directory, id, 'operation.json'), text);
  return join(directory, id, 'operation.json');
}

test('reports an unreadable operation file and still lists the others', async () => {
  const directory = join(temporaryHome(), 'operations');
  place(directory, operation.id, encodeOperation(operation));
  writeFileSync(join(directory, operation.id, 'manifest.yml'), 'all: {}\n');
  const bad = ['', '{}', '{"__proto__":{"id":1}}', encodeOperation(operation).slice(0, 40), '\0\0'];
  const files = bad.map((text, index) => place(directory, testUuid(index + 1), text));
  const linked = join(directory, testUuid(50));
  mkdirSync(linked);
  symlinkSync('/etc/hostname', join(linked, 'operation.json'));
  mkdirSync(join(directory, testUuid(60)));
  mkdirSync(join(directory, 'notes'));
  const read = await readOperations(directory);
  if (!read.ok) throw new Error('not read');
  expect(read.value.operations).toEqual([{ operation, inputs: join(directory, operation.id, 'manifest.yml') }]);
  expect(read.value.damaged.map(({ file }) => file)).toEqual([...files, join(linked, 'operation.json')]);
});

test('lists no operations if the directory is missing', async () => {
  expect(await readOperations(join(temporaryHome(), 'operations'))).toEqual({
    ok: true,
    value: { operations: [], damaged: [] },
  });
});
