import { readFileSync, readdirSync } from 'node:fs';
import { describe, expect, test } from 'vitest';
import { describeFailure } from '../../../../src/core/errors/catalog.ts';
import { diagnosticsOf, oneHost, readText } from './resolve-text.ts';

const folder = new URL('bad/', import.meta.url);

const files = readdirSync(folder).filter((name) => name.endsWith('.txt'));

/** Parses the cases in one file. See bad/README.md for the format. */
function casesOf(file) {
  const blocks = readFileSync(new URL(file, folder), 'utf8').split('\n\n## ');
  return blocks.map((block) => {
    const [title = '', ...lines] = block.replace(/^## /, '').trimEnd().split('\n');
    const marked = (mark) => lines.filter((line) => line.startsWith(mark)).map((line) => line.slice(2));
    const variables = marked('+');
    return {
      title,
      text: variables.length > 0 ? oneHost(...variables) : marked('|').join('\n'),
      expected: marked('='),
    };
  });
}

function shown(failure) {
  return `${failure.reason} ${describeFailure(failure).message}`;
}

test('there are more than 100 invalid manifests, each with expected diagnostics', () => {
  const cases = files.flatMap(casesOf);
  expect(cases.length).toBeGreaterThan(100);
  expect(cases.every(({ expected }) => expected.length > 0)).toBe(true);
});

describe.each(files)('%s', (file) => {
  test.each(casesOf(file))('$title', ({ text, expected }) => {
    expect(diagnosticsOf(text).map(shown)).toEqual(expected);
  });
});

const control = [
  { name: 'a NUL', text: 'all:\n  hosts: { 10.10.10.10: { nodename: a\u0000 } }', at: '2:38', code: 'U+0000' },
  { name: 'an escape character', text: 'all: # \u001b[31m', at: '1:8', code: 'U+001B' },
  { name: 'a delete', text: '\u007f', at: '1:1', code: 'U+007F' },
  {
    name: 'UTF-16 without a byte order mark',
    text: Buffer.from('all:\n', 'utf16le').toString(),
    at: '1:2',
    code: 'U+0000',
  },
];

test.each(control)('$name', ({ text, at, code }) => {
  const expected = `control_character paddock.yml:${at}: control character ${code} is not allowed. Remove it, or save the file as UTF-8`;
  expect(diagnosticsOf(text).map(shown)).toEqual([expected]);
});

test('every diagnostic is a usage error without side effects', () => {
  for (const failure of files.flatMap(casesOf).flatMap(({ text }) => diagnosticsOf(text))) {
    expect(describeFailure(failure)).toMatchObject({ class: 'usage', left: 'nothing' });
    expect('at' in failure && failure.at.file).toBe('paddock.yml');
  }
});

test.each(['host', '88', '1000', '65533'])('node_admin_uid accepts %s, as its errors say', (uid) => {
  expect(readText(oneHost(`node_admin_uid: ${uid}`)).ok).toBe(true);
});
