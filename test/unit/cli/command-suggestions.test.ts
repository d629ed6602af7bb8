import { describe, expect, it } from 'vitest';
import { commands } from '../../../src/cli/command-table.ts';
import { suggestCommands } from '../../../src/cli/hints.ts';
import { parseCommandLine } from '../../../src/cli/parse.ts';

const names = commands.map((command) => command.name);

describe('nearMisses', () => {
  it.each([
    ['halt', ['stop']],
    ['rm', ['destroy']],
    ['apply', ['up']],
    ['ps', ['status']],
    ['delete', ['destroy']],
    ['recrate', ['recreate']],
    ['versoin', ['version']],
    ['xyzzy', []],
  ])('%s: %j', (typed, expected) => {
    expect(suggestCommands(typed, names)).toEqual(expected);
  });

  it.each([
    ['snapshto list', 'snapshot list'],
    ['snapshots', 'snapshot --help'],
    ['imgae lsit', 'image list'],
    ['netwrok xyzzy', 'network --help'],
    ['histroy', 'history'],
  ])('%s suggests its group: %s', (line, suggested) => {
    expect(parseCommandLine(line.split(' '), commands).failures).toMatchObject([
      { suggested: [`paddock ${suggested}`] },
    ]);
  });

  it.each([
    ['--lab c stpo a', '--lab c stop a'],
    ['halt a --lab c --remote srv', '--lab c --remote srv stop a'],
    ['--home /labs/c destory a --yes --dry-run', '--home /labs/c destroy a --dry-run'],
    ['--lab c restore s', '--lab c snapshot restore s'],
    ['--lab c snapshto save x', '--lab c snapshot save x'],
    ['--lab c snapshot restor s a', '--lab c snapshot restore s a'],
    ['--lab c snapshot pop s', '--lab c snapshot restore s'],
    ['exce a -- apt-get -y $x', "exec a apt-get -y '$x'"],
    ['disk add a', 'help reload'],
  ])('%s keeps its lab and its arguments: %s', (line, suggested) => {
    expect(parseCommandLine(line.split(' '), commands).failures).toMatchObject([
      { suggested: [`paddock ${suggested}`] },
    ]);
  });

  it('synonyms are not commands, so they cannot delete anything', () => {
    for (const word of ['down', 'halt', 'rm', 'apply', 'delete', 'remove', 'clean']) expect(names).not.toContain(word);
  });
});
