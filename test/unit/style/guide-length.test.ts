// Keeps the guides short. "Where a new fact goes" in CONTRIBUTING.md names the other places for a fact.
import { readdirSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, test } from 'vitest';
import { checkout } from '../../lab/checkout.ts';

const directory = join(checkout, 'docs');
const guides = readdirSync(directory).filter((name) => name.endsWith('.md'));
const remedy = 'move rare cases to docs/reference/';

test.each(guides)('docs/%s has at most 1,300 words', (guide) => {
  expect(countWords(guide), remedy).toBeLessThanOrEqual(1300);
});

test('the guides have at most 25,000 words in all', () => {
  const total = guides.reduce((sum, guide) => sum + countWords(guide), 0);
  expect(total).toBeGreaterThan(0);
  expect(total, remedy).toBeLessThanOrEqual(25_000);
});

/** Counts as `wc -w` does, so code blocks and the bars of tables count too. */
function countWords(guide: string): number {
  return readFileSync(join(directory, guide), 'utf8').match(/\S+/gu)?.length ?? 0;
}
