import { expect, test } from 'vitest';
import { commands } from '../../../src/cli/command-table.ts';
import { topLevelName } from '../../../src/cli/help.ts';
import { suggestCommands } from '../../../src/cli/hints.ts';
import { parseCommandLine } from '../../../src/cli/parse.ts';
import { createTestDirectory, runInProcess } from './run-in-process.ts';

const topLevel = [...new Set(commands.map(topLevelName))];

function help(line) {
  return parseCommandLine(line.split(' ').filter(Boolean), commands).text;
}

test.each([...new Set(['', ...topLevel, ...commands.map(({ name }) => name)])])(
  'the help for "%s" fits 80 columns',
  (name) => {
    const text = help(name.startsWith('ansible') ? `help ${name}` : `${name} --help`);
    expect(text).toContain(`Usage: paddock ${name}`);
    expect(text.split('\n').filter((line) => line.length > 80)).toEqual([]);
  },
);

test.each(['help', '--help'])('"paddock %s" begins with the everyday commands, and then lists all by task', (line) => {
  const [opening, text] = help(line).split('\nOptions:\n');
  expect(opening.split('\n').length).toBeLessThan(24);
  expect(opening).toMatch(/^Everyday commands:\n( {2}.*\n)* {2}up .*\n( {2}.*\n)* {2}exec /m);
  expect(text.match(/(?<=^ {2})[a-z][a-z-]*/gm)).toEqual(topLevel);
  expect(text).toMatch(/^ Connect to nodes:\n {2}ssh .*\n {2}exec /m);
});

test('"paddock" alone shows the everyday commands on one screen', async () => {
  const { exit, stdout, stderr } = await runInProcess([], createTestDirectory());
  expect({ exit, stderr }).toEqual({ exit: 0, stderr: '' });
  const lines = stdout.trimEnd().split('\n');
  // The last line of the screen is the prompt.
  expect(lines.length).toBeLessThan(24);
  expect(lines.filter((line) => line.length > 80)).toEqual([]);
  expect(stdout.match(/(?<=^ {2})[a-z-]+/gm)?.join(' ')).toBe(
    'setup init plan up status ssh exec ansible-playbook logs provision reload recreate stop destroy explain',
  );
  expect(stdout).toContain('"paddock help"');
});

test.each(commands.flatMap(({ name, passesArguments }) => (passesArguments ? [] : name)))(
  '"help %s" prints the help of that command',
  (name) => {
    expect(help(`help ${name}`)).toBe(help(`${name} --help`));
  },
);

test('"help" ignores an unknown subcommand', () => {
  expect(help('help snapshot nothing')).toBe(help('snapshot --help'));
});

test('an Object.prototype property is not a command synonym', () => {
  expect(suggestCommands('constructor', ['up'])).toEqual([]);
});
