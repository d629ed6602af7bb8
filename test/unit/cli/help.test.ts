import { expect, test } from 'vitest';
import { commands } from '../../../src/cli/command-table.ts';
import { topLevelName } from '../../../src/cli/help.ts';
import { suggestCommands } from '../../../src/cli/hints.ts';
import { parseCommandLine } from '../../../src/cli/parse.ts';

const topLevel = [...new Set(commands.map(topLevelName))];

function help(line: string): string {
  return parseCommandLine(line.split(' ').filter(Boolean), commands).text;
}

test.each([...new Set(['', ...topLevel, ...commands.map(({ name }) => name)])])(
  'the help for "%s" fits 80 columns',
  (name) => {
    const text = help(`${name} --help`);
    expect(text).toContain(`Usage: paddock ${name}`);
    expect(text.split('\n').filter((line) => line.length > 80)).toEqual([]);
  },
);

test.each(['', 'help', '--help'])('"paddock %s" lists each command once, grouped by task', (line) => {
  const text = help(line);
  expect(text.match(/(?<=^ {2})[a-z][a-z-]*/gm)).toEqual(topLevel);
  expect(text).toMatch(/^ Connect to nodes:\n {2}ssh .*\n {2}exec /m);
});

test.each(commands.map(({ name }) => name))('"help %s" prints the help of that command', (name) => {
  expect(help(`help ${name}`)).toBe(help(`${name} --help`));
});

test('"help" ignores an unknown subcommand', () => {
  expect(help('help snapshot nothing')).toBe(help('snapshot --help'));
});

test('an Object.prototype property is not a command synonym', () => {
  expect(suggestCommands('constructor', ['up'])).toEqual([]);
});
