import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, test } from 'vitest';
import { targets, verdict } from '../../../bench/targets.mjs';
import { checkout } from '../../lab/checkout.ts';

const read = (file) => readFileSync(join(checkout, file), 'utf8');
const page = read('docs/performance.md');

test('each row of the performance page has a target of the benchmark and marks a missed goal and a broken limit', () => {
  const rows = page.split('\n\n').flatMap(tableRows);
  const judged = rows.filter((row) => row.Goal);
  expect(judged.length).toBeGreaterThanOrEqual(Object.keys(targets).length);
  for (const row of judged) {
    const [goal, limit, value] = [row.Goal, row.Limit, row.Result.replaceAll('*', '')].map(Number.parseFloat);
    const target = Object.values(targets).find((candidate) => candidate.goal === goal && candidate.limit === limit);
    expect(target, row.Measurement).toBeDefined();
    const marks = { isBold: row.Result.startsWith('**'), isBroken: row.Result.endsWith('breaks the limit') };
    const outcome = verdict({ value, target });
    expect(marks, row.Measurement).toEqual({ isBold: outcome !== 'ok', isBroken: outcome === 'broken' });
  }
});

test('the performance page has the figures of this version', () => {
  const [major, minor] = JSON.parse(read('package.json')).version.split('.');
  expect(page.match(/version \d+\.\d+/gu)).toEqual([`version ${major}.${minor}`]);
});

test('the times in the README are from the performance page', () => {
  const times = (text) => text.match(/\d[\d.]* s\b/gu);
  expect(times(page)).toEqual(expect.arrayContaining(times(read('README.md'))));
});

function tableRows(block) {
  if (!block.startsWith('|')) return [];
  const [header, , ...rows] = block.split('\n').map((line) => line.split('|').map((cell) => cell.trim()));
  return rows.map((cells) => Object.fromEntries(header.map((name, column) => [name, cells[column]])));
}
