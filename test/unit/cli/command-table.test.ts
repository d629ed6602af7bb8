import { describe, expect, it } from 'vitest';
import { changesLab } from '../../../src/api/lab-choice.ts';
import { commands } from '../../../src/cli/command-table.ts';
import { parseCommandLine } from '../../../src/cli/parse.ts';

const promised =
  'init validate plan up resize recreate destroy purge start stop restart reload status recover history ssh exec console cp provision logs ssh-config hosts doctor setup explain completion version'.split(
    ' ',
  );

describe('command table', () => {
  it('lists every expected command once', () => {
    const names = commands.map((command) => command.name);
    expect(names).toEqual(
      expect.arrayContaining([
        ...promised,
        'network partition',
        'network install',
        'hosts install',
        'disk list',
        'disk restore',
        'disk export',
        'image build',
        'image import',
        'image list',
      ]),
    );
    expect(new Set(names).size).toBe(names.length);
  });

  it.each(commands.flatMap((command) => command.examples.map((example) => ({ name: command.name, example }))))(
    'the example parses: $example',
    ({ name, example }) => {
      const words = [...example.matchAll(/'([^']*)'|(\S+)/g)].map((match) => match[1] ?? match[2] ?? '');
      const line = parseCommandLine(words.slice(1), commands);
      expect(line.kind === 'run' && line.command.name).toBe(name);
    },
  );

  it('refreshes the SSH config after every command that can change the lab', () => {
    const changing = 'up resize recreate reload start stop restart destroy purge'.split(' ');
    const there = commands.filter((command) => changing.includes(command.name));
    expect(there.length).toBeGreaterThan(4);
    expect(there.filter((command) => !changesLab(command.name)).map((command) => command.name)).toEqual([]);
  });

  it('gives each command a one-line summary', () => {
    for (const { summary } of commands) expect(summary).toMatch(/^[A-Z].{5,100}[^.]$/);
  });
});
