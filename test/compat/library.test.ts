import { readFileSync, writeFileSync } from 'node:fs';
import { createRequire } from 'node:module';
import { join } from 'node:path';
import { afterAll, beforeAll, describe, expect, test } from 'vitest';
import { temporaryDirectory } from '../fakes/temporary-directory.ts';
import { expectBaseline, readBaseline } from './baseline.ts';
import { breakingChanges } from './breaking-changes.ts';
import { flatten, keysOf, valuesOf } from './json-lines.ts';
import { openCompatLab, packageRoot } from './released.ts';

const { lab, close } = await openCompatLab();
afterAll(close);

const declarations = readFileSync(join(packageRoot, 'dist', 'library.d.cts'), 'utf8');

test('a program written against the released declarations still compiles', () => {
  expect(compare(readBaseline('library.d.cts.txt', declarations), [declarations])).toEqual([[]]);
});

test('the comparison follows the recursive type of the manifest', () => {
  const withGroup = (type) => declarations.replace('[name: string]: ManifestGroup | null', `[name: string]: ${type}`);
  const [wider, narrower] = compare(declarations, ['ManifestGroup | string | null', 'null'].map(withGroup));
  expect(wider).toEqual([]);
  expect(narrower).toContain('Manifest.all');
});

test('the library keeps its entry points, exports, methods and error keys', async () => {
  const require = createRequire(join(packageRoot, 'package.json'));
  const library = require('paddock');
  const opened = await library.openLab({ file: lab.manifest, env: lab.env });
  const error = await opened.plan({ nodes: ['absent'] }).catch((failure: unknown) => failure);
  await opened.dispose();
  expect(error).toBeInstanceOf(library.PaddockError);
  const { bin, main, types, exports } = require('./package.json');
  const { name, reason, failures, next } = error;
  expectBaseline('library.txt', [
    ...valuesOf({ package: { bin, main, types, exports } }, /./u),
    ...flatten({ exports: { ...library }, lab: opened, node: opened.node('db') })
      .map(([path, value]) => `${path} ${typeof value}`)
      .slice(1),
    ...keysOf({ reason, failures, next }).map((key) => `${name}: ${key}`),
  ]);
});

describe('the comparison of declarations', () => {
  const exec = 'exec(argv: readonly string[], options?';
  const edits = [
    ['a renamed export', 'CopyOptions', 'TransferOptions', 'CopyOptions'],
    ['a removed method', 'resume(options?: NodeOptions): Promise<Operation>;', '', 'Lab.resume'],
    ['a removed option', 'readonly expectPlan?: string | undefined;', '', 'ApplyOptions.expectPlan'],
    ['a removed flag', ' & { readonly force?: boolean }', '', 'Lab.stop(options)'],
    ['a narrower option', 'string | object | undefined', 'string | undefined', 'OpenOptions.manifest'],
    ['an option without undefined', 'lab?: string | undefined', 'lab?: string', 'OpenOptions.lab'],
    ['an option that became required', 'readonly cwd?:', 'readonly cwd:', 'OpenOptions.cwd'],
    ['a new required option', 'readonly cwd?:', 'readonly user: string; readonly cwd?:', 'OpenOptions.user'],
    ['a narrower parameter', 'node(name: string)', "node(name: 'meta')", 'Lab.node(name)'],
    ['a mutable parameter', exec, 'exec(argv: string[], options?', 'LabNode.exec(argv)'],
    ['a new required parameter', 'dispose()', 'dispose(force: true)', 'Lab.dispose(force)'],
    ['a removed result key', 'readonly truncated: boolean;', '', 'ExecResult.truncated'],
    ['a result key that became optional', 'readonly planHash:', 'readonly planHash?:', 'Plan.planHash'],
    ['a result that may be null', 'exitCode: number', 'exitCode: number | null', 'ExecResult.exitCode'],
    ['warnings as objects', 'warnings: readonly string[]', 'warnings: readonly Failure[]', 'Status.nodes[].warnings[]'],
    ['a removed code', "| 'paused' ", '', 'Status.nodes[].observed'],
    ['a removed event key', 'readonly what: string;', '', 'LabEvent'],
    ['a removed error key', 'readonly next: readonly string[];', '', 'PaddockError.next'],
    ['a new export', 'export interface Failure', 'export type Name = string; export interface Failure', null],
    ['a new method', 'dispose()', 'clone(): void; dispose()', null],
    ['a new option', 'readonly cwd?:', 'readonly user?: string; readonly cwd?:', null],
    ['a new optional parameter', 'dispose()', 'dispose(options?: CallOptions)', null],
    ['a wider parameter', exec, 'exec(argv: string | readonly string[], options?', null],
    ['a new result key', 'readonly planHash:', 'readonly lab: string; readonly planHash:', null],
    ['a new code', "| 'paused' ", "| 'paused' | 'frozen' ", null],
    ['a new event kind', 'export type LabEvent =', "export type LabEvent = { readonly kind: 'tick' }", null],
  ] as const;
  let results: string[][] = [];

  beforeAll(() => {
    const sample = readFileSync(join(import.meta.dirname, 'sample.d.cts.txt'), 'utf8');
    for (const [name, from] of edits) expect(sample, name).toContain(from);
    results = compare(
      sample,
      edits.map(([, from, to]) => sample.replaceAll(from, to)),
    );
  });

  for (const [index, [name, , , path]] of edits.entries()) {
    test(`${path === null ? 'accepts' : 'rejects'} ${name}`, () => {
      expect(results[index]).toEqual(path === null ? [] : expect.arrayContaining([path]));
    });
  }
});

function compare(before: string, candidates: readonly string[]): string[][] {
  const directory = temporaryDirectory('paddock-compat-');
  const [first, ...others] = [before, ...candidates].map((text, index) => {
    const path = join(directory, `${index}.d.cts`);
    writeFileSync(path, text);
    return path;
  });
  return breakingChanges(first, others);
}
