// Keeps the manual short. "Where a new fact goes" in CONTRIBUTING.md names the other places for a fact.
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

const written = readdirSync(join(directory, 'reference')).filter((name) => !['codes.md', 'commands.md'].includes(name));

test.each([
  ['the guides have', 22_500, guides],
  ['the hand-written reference has', 26_000, written.map((name) => `reference/${name}`)],
  ['the changelog has', 3200, ['../CHANGELOG.md']],
])('%s at most %i words', (_, limit, pages) => {
  const total = pages.reduce((sum, page) => sum + countWords(page), 0);
  expect(total).toBeGreaterThan(0);
  expect(total).toBeLessThanOrEqual(limit);
});

/** Counts as `wc -w` does, so code blocks and the bars of tables count too. */
function countWords(guide: string): number {
  return readFileSync(join(directory, guide), 'utf8').match(/\S+/gu)?.length ?? 0;
}
