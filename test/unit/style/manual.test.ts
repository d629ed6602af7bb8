import { readdirSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, test } from 'vitest';
import { checkout } from '../../lab/checkout.ts';

const generated = ['commands.md', 'codes.md'];
const topics = readdirSync(join(checkout, 'docs')).filter((name) => name.endsWith('.md') && !generated.includes(name));
const read = (...path) => readFileSync(join(checkout, ...path), 'utf8');

test('the manual has at most 28,000 words', () => {
  const text = [read('README.md'), ...topics.map((name) => read('docs', name))].join('\n');
  expect(text.match(/\S+/gu).length).toBeLessThanOrEqual(28_000);
});

test.each(topics.filter((name) => name !== 'architecture.md'))('%s ends with its limits', (name) => {
  expect(
    read('docs', name)
      .match(/^## .*/gmu)
      .at(-1),
  ).toBe('## Limits');
});
