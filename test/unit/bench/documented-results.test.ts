import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, test } from 'vitest';
import { targets, verdict } from '../../../bench/targets.mjs';
import { checkout } from '../../lab/checkout.ts';

const read = (file) => readFileSync(join(checkout, file), 'utf8');
const page = read('docs/performance.md');

test('each row of the performance page has a target of the benchmark and is bold if it misses the goal', () => {
  const rows = page.split('\n\n').flatMap(tableRows);
  const judged = rows.filter((row) => row.Goal);
  expect(judged.length).toBeGreaterThanOrEqual(Object.keys(targets).length);
  for (const row of judged) {
    const [goal, limit, value] = [row.Goal, row.Limit, row.Result.replaceAll('*', '')].map(Number.parseFloat);
    const target = Object.values(targets).find((candidate) => candidate.goal === goal && candidate.limit === limit);
    expect(target, row.Measurement).toBeDefined();
    expect(row.Result.startsWith('**') ? 'missed' : 'ok', row.Measurement).toBe(verdict({ value, target }));
  }
});

test('each row of the performance page names its version', () => {
  for (const row of page.split('\n\n').flatMap(tableRows)) expect(row.Version, row.Measurement).toMatch(/^\d+\.\d+$/u);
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
