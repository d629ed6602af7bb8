import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, test } from 'vitest';
import { targets, verdict } from '../../../bench/targets.mjs';
import { checkout } from '../../lab/checkout.ts';

const read = (file) => readFileSync(join(checkout, file), 'utf8');
const page = read('docs/performance.md');
const rows = page.split('\n\n').flatMap(tableRows);
const groupOf = (row) => row.Group?.replaceAll('`', '') ?? 'vagrant';

/** The targets of each group's rows, in the order of the page. */
const targetNames = {
  version: ['version'],
  plan: ['smallPlan', 'largePlan'],
  package: ['packagedPlan'],
  commit: ['commit'],
  memory: ['memory'],
  up: ['up', 'up'],
  'noop-up': ['noopUp'],
  exec: ['exec'],
  library: ['libraryExec'],
  restore: ['restoreOrResume', 'firstExec'],
  resume: ['restoreOrResume'],
  clone: ['clone', 'firstExec', 'secondClone'],
  'restore-scale': ['restoreScale', 'spread', 'spread'],
  provision: ['steps', 'finishedSteps'],
  ansible: ['ansible'],
  cache: ['firstCache', 'warmCache', 'editedCache'],
  'node-cache': ['nodeCache'],
  'rebuild-node': ['rebuiltNode'],
  molecule: ['moleculeCreate'],
  purge: ['purge'],
  share: ['cachedShare'],
  remote: ['remoteStatus'],
  network: ['network', 'jumboNetwork', 'addedNetwork', 'hostLink'],
  gateway: ['gateway', 'filter'],
  vagrant: ['upAgainstVagrant', 'restoreAgainstVagrant', 'noWaitAgainstVagrant'],
};

test('each row of the performance page has its own target, and marks a missed goal and a broken limit', () => {
  const judged = rows.filter((row) => row.Goal);
  const names = Object.values(targetNames).flat();
  expect(new Set(names)).toEqual(new Set(Object.keys(targets)));
  expect(judged.map(groupOf)).toEqual(Object.entries(targetNames).flatMap(([group, own]) => own.map(() => group)));
  for (const [index, row] of judged.entries()) {
    const [goal, limit, value] = [row.Goal, row.Limit, row.Result.replaceAll('*', '')].map(Number.parseFloat);
    const target = targets[names[index]];
    expect(target, row.Measurement).toMatchObject({ goal, limit });
    const marks = { isBold: row.Result.startsWith('**'), isBroken: row.Result.endsWith('breaks the limit') };
    const outcome = verdict({ value, target });
    expect(marks, row.Measurement).toEqual({ isBold: outcome !== 'ok', isBroken: outcome === 'broken' });
  }
});

test('the performance page has the figures of this version', () => {
  const [major, minor] = JSON.parse(read('package.json')).version.split('.');
  expect(page.match(/version \d+\.\d+/gu)).toEqual([`version ${major}.${minor}`]);
});

test('the times in the README are those of their rows', () => {
  const rowsOf = (group) => rows.filter((row) => groupOf(row) === group);
  expect(read('README.md').match(/\d[\d.]* s\b/gu)).toEqual([
    rowsOf('vagrant')[0].Paddock,
    rowsOf('clone')[0].Absolute,
    rowsOf('cache')[0].Absolute,
    rowsOf('cache').at(-1).Absolute,
  ]);
});

function tableRows(block) {
  if (!block.startsWith('|')) return [];
  const [header, , ...body] = block.split('\n').map((line) => line.split('|').map((cell) => cell.trim()));
  return body.map((cells) => Object.fromEntries(header.map((name, column) => [name, cells[column]])));
}
