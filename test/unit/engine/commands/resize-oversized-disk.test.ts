import { expect, test } from 'vitest';
import { describeFailure } from '../../../../src/core/errors/catalog.ts';
import { converge } from '../../../../src/engine/converge/converge.ts';
import { oneNode, startedLab, upRequest, valueOf } from '../lab.ts';

test('an oversized disk reports the size to request, and resize succeeds with that size', async () => {
  const fixture = await startedLab(oneNode);
  const resize = (size) =>
    converge(fixture.ports, upRequest(oneNode.replace('vm_disk: 1GiB', `vm_disk: ${size}`), { command: 'resize' }));
  const file = [...fixture.host.files.keys()].find((name) => name.includes('root')) ?? '';
  const facts = JSON.parse(fixture.host.files.get(file) ?? '');
  fixture.host.files.set(file, JSON.stringify({ ...facts, virtualSizeBytes: 3 * 2 ** 30 }));
  const report = valueOf(await resize('2GiB'));
  const texts = report.failures.map(({ failure }) => describeFailure(failure));
  expect(texts).toMatchObject([{ message: expect.stringContaining('Set its size to 3GiB in the manifest'), next: [] }]);
  expect(valueOf(await resize('3GiB'))).toMatchObject({ status: 'complete' });
});
