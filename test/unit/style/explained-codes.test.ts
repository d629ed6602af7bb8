// Collects the codes and labels that Paddock prints from places other than the tables of `explain`.
import { readdirSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { describe, expect, it } from 'vitest';
import { commands } from '../../../src/cli/command-table.ts';
import { listTopics, meaningsOf } from '../../../src/core/report/explain.ts';
import { flatten } from '../../compat/json-lines.ts';
import { checkout } from '../../lab/checkout.ts';

const read = (path: string): string => readFileSync(join(checkout, path), 'utf8');

function sourcesIn(directory: string): string {
  const names = readdirSync(join(checkout, directory), { recursive: true, encoding: 'utf8' });
  return names
    .filter((name) => /\.tsx?$/u.test(name))
    .map((name) => read(join(directory, name)))
    .join('\n');
}

function captures(text: string, pattern: RegExp): string[] {
  return [...new Set([...text.matchAll(pattern)].map((match) => match[1] ?? ''))];
}

function unexplained(names: readonly string[], ...kinds: readonly string[]): readonly string[] {
  return names.filter((name) => !meaningsOf(name).some(({ kind }) => kinds.includes(kind)));
}

describe('explain knows', () => {
  const source = sourcesIn('src');

  it.each([
    ['error', /\bfailure\(\s*'(\w+)'/gu, ['reason'], 250],
    ['warning', /\bwarning\(\s*'(\w+)'/gu, ['warning'], 80],
    ['notice', /(?:level: '\w+',\s+reason: |\bwarn\(\s*)'(\w+)'/gu, ['notice'], 15],
    ['other reason', /\breason: '(\w+)'/gu, ['reason', 'warning', 'notice', 'label'], 20],
    ['finding of the converter', /(?:\.behavior|\.note|\[level\])\(\s*'(\w+)'/gu, ['label'], 10],
  ])('every %s that the source names', (_subject, pattern, kinds, atLeast) => {
    const names = captures(source, pattern);
    expect(names.length).toBeGreaterThanOrEqual(atLeast);
    expect(unexplained(names, ...kinds)).toEqual([]);
  });

  it.each(['src/core/report/reports.ts', 'src/core/report/boot-check.ts', 'src/library/public-api.ts'])(
    'every value of the unions in %s',
    (path) => {
      // A protocol is an argument, and the keys in Pick and Omit are not values.
      const text = read(path).replaceAll(/protocol\?: .*|\b(?:Pick|Omit|Record)<[^>]*>/gu, '');
      const names = [...captures(text, /'([\w-]+)'\s+\|/gu), ...captures(text, /\| '([\w-]+)'/gu)];
      expect(names.length).toBeGreaterThan(5);
      // The sources of `logs` are options, and appear in no result.
      const reported = names.filter((name) => name !== 'serial' && name !== 'qemu');
      expect(unexplained(reported, 'label', 'outcome')).toEqual([]);
    },
  );

  const outputSchemas = readdirSync(join(checkout, 'schemas')).filter((name) =>
    /(?<!^manifest)\.schema\.json$/u.test(name),
  );

  it.each(outputSchemas)('every enum value in %s', (file) => {
    // These keys repeat a command's name or a manifest's value, which `help` or the variable explains.
    const repeatsInput = /\.properties\.(command|uid|arch|network|fs|protocol|defaultRoute|loopbackPorts)\./u;
    const names = flatten(JSON.parse(read(join('schemas', file))))
      .filter(
        ([path, value]) => /\.(enum\[\]|const)$/u.test(path) && typeof value === 'string' && !repeatsInput.test(path),
      )
      .map(([, value]) => String(value));
    expect(names.length).toBeGreaterThan(0);
    expect(unexplained(names, 'label', 'outcome')).toEqual([]);
  });
});

it('explanations suggest only commands and options that exist', () => {
  const { warnings, notices, labels } = listTopics();
  const meanings = [...warnings, ...notices, ...labels].flatMap(meaningsOf);
  const texts = meanings.flatMap((meaning) =>
    ['warning', 'notice', 'label'].includes(meaning.kind) ? meaning.says : [],
  );
  const lines = captures(texts.join('\n'), /\bpaddock ([^.,]+)/gu);
  expect(lines.length).toBeGreaterThan(50);
  for (const line of lines) {
    const named = commands.filter(({ name }) => `${line} `.startsWith(`${name} `));
    const command = named.toSorted((a, b) => b.name.length - a.name.length)[0];
    expect(command, line).toBeDefined();
    // The options of a command end at the next word of the sentence.
    const [argv = ''] = line.slice(command.name.length).split(/ [a-z]/u);
    const known = ['--lab', '--json', ...captures(command.options.map(({ flags }) => flags).join(' '), /(--[\w-]+)/gu)];
    expect(known, line).toEqual(expect.arrayContaining(captures(argv, /(--[\w-]+)/gu)));
  }
});
