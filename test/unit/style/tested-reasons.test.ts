import { readdirSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, test } from 'vitest';
import { failureTexts } from '../../../src/core/errors/catalog.ts';
import { checkout } from '../../lab/checkout.ts';

/** Released codes that no command raises any more. */
const neverRaised = ['command_not_available', 'not_supported_yet'];

/** These paths list codes without provoking them. */
const listsOfCodes = /^(compat\/golden|unit\/style)\/|^library\/generated-types\.ts$/u;

function textOf(directory: string): string {
  return readdirSync(join(checkout, directory), { recursive: true, encoding: 'utf8' })
    .filter((path) => /\.(tsx?|txt)$/u.test(path) && !listsOfCodes.test(path))
    .map((path) => readFileSync(join(checkout, directory, path), 'utf8'))
    .join('\n');
}

test('a test names every reason code that can be raised', () => {
  const words = new Set(textOf('test').match(/\w+/gu));
  expect(
    Object.keys(failureTexts)
      .filter((reason) => !words.has(reason))
      .toSorted(),
  ).toEqual(neverRaised);
});

test('nothing raises the codes that no test names', () => {
  const source = textOf('src');
  expect(neverRaised.filter((reason) => source.includes(`'${reason}'`))).toEqual([]);
});
