import { expect } from 'vitest';
import { pack } from '../../../../src/host/provision/files.ts';
import { valueOf } from '../../../unit/engine/lab.ts';

/** The whole payload of a tree, which must have the announced size. */
export async function packed(tree) {
  const payload = valueOf(await pack(tree));
  const chunks = [];
  for await (const chunk of payload.read()) chunks.push(valueOf(chunk));
  const bytes = Buffer.concat(chunks);
  expect(bytes.length).toBe(payload.sizeBytes);
  return bytes;
}
