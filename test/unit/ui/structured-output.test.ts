import { describe, expect, it } from 'vitest';
import { parse } from 'yaml';
import { jsonText } from '../../../src/ui/format.ts';
import { yamlText } from '../../../src/ui/yaml.ts';

const hostile = 'a\u001b[2J\u0007 \u009b31m \u007f \u202egpj.exe\u2066 \u2028 \r\n\tend\u0085';
const document = {
  lines: [hostile, 'plain', '', 'yes', '0x10', 'two\nlines'],
  [`key \u009b\u202e`]: hostile.repeat(20),
  count: 3,
  none: null,
};

describe.each([
  ['JSON', jsonText, (text) => JSON.parse(text)],
  ['YAML', yamlText, (text) => parse(text)],
])('%s', (_, draw, read) => {
  it('preserves the document and escapes terminal control characters', () => {
    const text = draw(document);
    expect(read(text)).toEqual(document);
    expect(text).not.toMatch(/[^\n\t\u0020-\u007e]/u);
  });

  it('ends with one newline and preserves non-ASCII letters', () => {
    expect(draw({ name: 'naïve 日本' })).toMatch(/naïve 日本"?\n?\}?\n$/);
  });
});

it('JSON without control characters needs no extra escaping', () => {
  expect(jsonText({ a: [1, 'x'] })).toBe(`${JSON.stringify({ a: [1, 'x'] }, null, 2)}\n`);
});
