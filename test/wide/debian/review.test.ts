// Follows docs/changes.md in a copy of examples/review, with the Debian image published as d12.
/** @module-tag root */
import { join } from 'node:path';
import { expect, test } from 'vitest';
import { checkout } from '../../lab/checkout.ts';
import { prepareDebianImage } from '../../lab/images/debian-image.ts';
import { codeBlocks, openReader } from '../../lab/hosts/manual-reader.ts';

/** The lines that start with a sign, outside any patch. */
const changesIn = (text) => text.match(/^ {2}[a-z ]{10}[-+~!?] .*/gmu);

test('the reports have exactly the changes that the page quotes', { timeout: 60 * 60_000 }, async () => {
  prepareDebianImage();
  const { lab, follow } = await openReader({
    images: { d12: 'local-debian' },
    directories: { project: join(checkout, 'examples', 'review') },
    isolateNetwork: true,
  });
  for (const block of codeBlocks('docs/changes.md')) {
    const output = await follow([block]);
    expect.soft(changesIn([...output.values()].join('\n'))).toEqual(changesIn(block.text));
  }
  expect(lab.vms()).toEqual([]);
});
