import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, test } from 'vitest';
import { meetsGoal } from '../../../bench/comparison.ts';
import { parseOptions } from '../../../bench/options.ts';
import { describeGoal } from '../../../bench/report.ts';
import { allGroups, selectSuites } from '../../../bench/suites.ts';
import { targets } from '../../../bench/targets.mjs';
import { checkout } from '../../lab/checkout.ts';

const read = (file) => readFileSync(join(checkout, file), 'utf8');
const plain = (cell) => cell.replaceAll('`', '');
const page = read('docs/performance.md');
const documented = tableRows(page).filter((row) => 'Goal' in row);
const defined = rowsOf(['--all']);
/** The comparison with Vagrant times the same commands, and the page gives each figure once. */
const timedAgainstVagrant = ['up with nothing to do', 'Repeated exec', 'snapshot restore of a Debian node'];
/** The name under which the benchmark prints a row of the page. */
const nameOf = (row) => `${'Vagrant' in row ? 'Vagrant: ' : ''}${plain(row.Measurement)}`;

test('each row of the page is a row of the benchmark, with its own goal and group', () => {
  for (const row of documented) {
    const candidates = row.Group ? rowsOf([plain(row.Group)]) : defined;
    expect(candidates.filter(({ name }) => name === nameOf(row)).map(describeGoal), nameOf(row)).toEqual([row.Goal]);
  }
});

test('the page has every goal once, every group and the memory limit', () => {
  const withGoal = defined.filter(({ target }) => target);
  expect(new Set(withGoal.map(({ target }) => target))).toEqual(new Set(Object.values(targets)));
  expect(
    documented
      .filter((row) => row.Goal)
      .map(nameOf)
      .sort(),
  ).toEqual(withGoal.map(({ name }) => name).sort());
  expect(allGroups.filter((group) => !new RegExp(`(\`|-- )${group}\``, 'u').test(page))).toEqual([]);
  expect(page).toContain(`limit of ${targets.memory.limit} MiB`);
});

test('a ratio is bold exactly if it misses its goal', () => {
  for (const row of documented.filter((each) => 'Ratio' in each)) {
    const definition = defined.find(({ name }) => name === nameOf(row));
    const figure = definition.unit === 'MiB/s' ? /^[\d.]+ MiB\/s$/u : /^[\d.]+ m?s$/u;
    expect(row.Paddock, nameOf(row)).toMatch(timedAgainstVagrant.includes(nameOf(row)) ? /^See above$/u : figure);
    const ratio = /[\d.]+/u.exec(row.Ratio)?.[0];
    expect(row.Ratio, nameOf(row)).toBe(meetsGoal(definition, Number(ratio)) ? `${ratio}×` : `**${ratio}×**`);
  }
});

test('the page has all figures of this version', () => {
  expect(documented.filter((row) => !(row.Paddock ?? row.Memory)).map(nameOf)).toEqual([]);
  const [major, minor] = JSON.parse(read('package.json')).version.split('.');
  expect(page.match(/\bTBD\b/u)?.[0]).toBeUndefined();
  expect(page.match(/version \d+\.\d+/gu)).toEqual([`version ${major}.${minor}`]);
});

test('each time in the README is that of its row, and names a command that measures it', () => {
  const section = read('README.md')
    .split(/^## /mu)
    .find((text) => text.startsWith('Performance\n'));
  const rows = tableRows(section).map(Object.values);
  expect(rows).not.toEqual([]);
  for (const [index, [name, time, command]] of rows.entries()) {
    const isVagrant = name === 'The same with Vagrant';
    const row = tableRows(page).find(({ Measurement }) => Measurement === (isVagrant ? rows[index - 1][0] : name));
    expect(row, `the row "${name}" of docs/performance.md`).toBeDefined();
    expect(time, name).toBe(isVagrant ? row.Vagrant : (row.Paddock ?? row.Time));
    if ('Command' in row) expect(command, name).toBe(row.Command);
    else {
      expect(command, name).toMatch(/^`npm run bench( -- .+)?`$/u);
      expect(rowsOf(plain(command).split(' ').slice(4)).map((each) => each.name)).toContain(nameOf(row));
    }
  }
  expect(section.replaceAll(/^\|.*$/gmu, '')).not.toMatch(/\d (?:ms|s|min)\b/u);
});

function rowsOf(args) {
  return selectSuites(parseOptions(args, {}, allGroups))
    .flat()
    .flatMap(({ rows }) => rows);
}

function tableRows(text) {
  return (text.match(/(?:^\|.*\n)+/gmu) ?? []).flatMap((table) => {
    const cellsOf = (line) =>
      line
        .split('|')
        .slice(1, -1)
        .map((cell) => cell.trim());
    const [header, , ...body] = table.trimEnd().split('\n').map(cellsOf);
    return body.map((cells) => Object.fromEntries(header.map((name, column) => [name, cells[column]])));
  });
}
