import { readdirSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import ts from 'typescript';
import { expect, test } from 'vitest';
import { failureTexts } from '../../../src/core/errors/reasons.ts';
import { checkout } from '../../lab/checkout.ts';

/** These paths list codes without provoking them. */
const listsOfCodes = /^(compat\/(golden|baseline)|unit\/style)\/|^library\/generated-types\.ts$/u;

function filesOf(directory: string) {
  return readdirSync(join(checkout, directory), { recursive: true, encoding: 'utf8' })
    .filter((path) => /\.(tsx?|txt)$/u.test(path) && !listsOfCodes.test(path))
    .map((path) => ({ path, text: readFileSync(join(checkout, directory, path), 'utf8') }));
}

/** The words in the values of a test. Comments, names, titles and the failures that it builds itself do not count. */
function expectedWords({ path, text }): string[] {
  const values = [];
  function visit(node) {
    if (ts.isLiteralExpression(node) || ts.isTemplateLiteralToken(node)) values.push(node.text);
    const isLabelled = ts.isCallExpression(node) && /^(test|it|describe|\w+Test|failure)$/u.test(calleeOf(node));
    const label = isLabelled ? node.arguments[0] : undefined;
    ts.forEachChild(node, (child) => void ((child === label && ts.isStringLiteral(child)) || visit(child)));
  }
  if (path.endsWith('.txt')) values.push(text);
  else visit(ts.createSourceFile(path, text, ts.ScriptTarget.Latest));
  return values.join(' ').match(/\w+/gu) ?? [];
}

const calleeOf = (node) => (node.expression === undefined ? node.text : calleeOf(node.expression));

test('a comment, a title and an injected failure expect no code', () => {
  const text = "test.each(['row'])('title', () => expect(run(failure('injected'))).toBe('result')); // comment";
  expect(expectedWords({ path: 'a.ts', text })).toEqual(['row', 'result']);
});

test('a test expects every reason code', () => {
  const untested = new Set(Object.keys(failureTexts));
  for (const file of filesOf('test').filter(({ path }) => !path.startsWith('fakes/'))) {
    if (!file.text.match(/\w+/gu)?.some((word) => untested.has(word))) continue;
    for (const word of expectedWords(file)) untested.delete(word);
  }
  expect([...untested].sort()).toEqual([]);
});
