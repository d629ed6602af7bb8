import { readdirSync, readFileSync } from 'node:fs';
import { expect, test } from 'vitest';
import { commands } from '../../../src/cli/command-table.ts';
import { failure } from '../../../src/core/errors/result.ts';
import { specs } from '../../../src/operations/specs.ts';
import { warning, warningTexts } from '../../../src/core/warnings/catalog.ts';
import { failureJson } from '../../../src/ui/errors.ts';
import { toDisplayEvent, warningsJson } from '../../../src/ui/warnings.ts';

const inLab = { file: null, home: null, lab: 'test' };

test.each([
  [warning('snapshot_restore_unfinished', { node: 'db', snapshot: 's' }), ['snapshot restore s db']],
  [warning('address_shared', { holder: 'web', older: 'db' }), ['recreate db']],
  [warning('disk_missing', { node: 'db', disk: 'root disk', file: '/f', remedy: 'destroy' }), ['destroy db', 'up db']],
  [
    warning('disk_damaged', { node: 'db', path: '/my data', outcome: 'was reformatted', snapshots: ['s'] }),
    ['stop db', "disk restore db '/my data' s"],
  ],
  [warning('still_suspended', { node: 'db' }), ['resume db', 'stop --force db']],
  [warning('shares_detached', { node: 'db' }), ['reload --shares db']],
  [warning('network_fault', { fault: { kind: 'partition', nodes: ['db'] } }), ['network heal']],
  [warning('rolling_back', {}), []],
])('every command in a warning selects the same lab: $reason', (given, suggested) => {
  const { warnings, warningDetails } = warningsJson([given], inLab);
  const next = suggested.map((command) => `paddock --lab test ${command}`);
  expect(warningDetails).toEqual([{ reason: given.reason, message: warnings[0], next }]);
  for (const line of next) expect(warnings[0]).toContain(line);
  expect(toDisplayEvent({ kind: 'warning', node: 'db', warning: given }, inLab)).toEqual({
    kind: 'warning',
    node: 'db',
    reason: given.reason,
    text: warnings[0],
    next,
  });
});

test('a suggested command repeats the lab directory and the manifest', () => {
  const options = { file: 'other.yml', home: '/my labs/$&' };
  const [{ next }] = warningsJson([warning('address_shared', { holder: 'web', older: 'db' })], options).warningDetails;
  expect(next).toEqual(["paddock --home '/my labs/$&' recreate -f other.yml db"]);
});

test("a user's text that looks like a command is left alone", () => {
  const given = warning('share_source_unusable', {
    node: 'db',
    host: '/paddock up x',
    guest: '/g',
    problem: 'is gone',
  });
  expect(warningsJson([given], inLab).warningDetails).toMatchObject([
    { message: expect.stringContaining('at /paddock up x when'), next: [] },
  ]);
});

test('a command inside an error message selects the same lab', () => {
  const failed = failure('copy_failed', { node: 'db', exitStatus: 1, output: 'x: not a regular file' });
  expect(failureJson(failed, inLab).message).toContain('paddock --lab test exec db -- tar');
});

test('no warning spells out a command without the formatter', () => {
  const directory = new URL('../../../src/core/warnings/', import.meta.url);
  const names = [...new Set(commands.map(({ name }) => name.split(' ')[0]))].join('|');
  const spelledOut = new RegExp(`\\b(?:paddock|[Rr]un:?) (?:${names})\\b`, 'gu');
  const found = readdirSync(directory).map((file) => {
    let source = readFileSync(new URL(file, directory), 'utf8');
    // An explanation belongs to no lab, so it spells out its commands.
    for (const { explanation } of Object.values(warningTexts)) source = source.replace(explanation, '');
    return source.match(spelledOut);
  });
  expect(found.length).toBeGreaterThan(1);
  expect(found.flat().filter(Boolean)).toEqual([]);
});

test('no error message spells out a command on the lab without the formatter', () => {
  const directory = new URL('../../../src/core/errors/', import.meta.url);
  const names = Object.keys(specs).filter((name) => ['lab', 'nodes'].includes(specs[name].changes));
  const spelledOut = new RegExp(`\\b(?:[Rr]un|[Uu]se|confirm with) (?:paddock )?(?:${names.join('|')})\\b.*`, 'gu');
  // Explanations and rules belong to no lab.
  const general = /^ {4}(?:explanation|details):.*(?:\n {6}.*)*/gmu;
  const sources = readdirSync(directory).map((file) => readFileSync(new URL(file, directory), 'utf8'));
  expect(sources.join('').replace(general, '').match(spelledOut)).toBeNull();
});
