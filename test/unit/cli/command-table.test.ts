import { describe, expect, it } from 'vitest';
import { commands } from '../../../src/cli/command-table.ts';
import { parseCommandLine } from '../../../src/cli/parse.ts';
import { takesManifest } from '../../../src/core/commands/lines.ts';
import { readsManifest, specs } from '../../../src/operations/specs.ts';

describe('command table', () => {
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
    expect(there.filter((command) => specs[command.name].changes !== 'nodes').map((command) => command.name)).toEqual(
      [],
    );
  });

  it('agrees with the traits about -f', () => {
    // `init` writes its file.
    for (const { name, options } of commands.filter((command) => command.name !== 'init')) {
      const hasOption = options.some(({ flags }) => flags.includes('--file'));
      expect([readsManifest(name), takesManifest(name.split(' '))], name).toEqual([hasOption, hasOption]);
    }
  });

  it('gives each command a one-line summary', () => {
    for (const { summary } of commands) expect(summary).toMatch(/^[A-Z].{5,100}[^.]$/);
  });
});
