import { readdirSync } from 'node:fs';
import { join } from 'node:path';
import { expect, test } from 'vitest';
import { parseOptions } from '../../../scripts/verify/options.mjs';
import { selectSuites } from '../../../scripts/verify/selection.mjs';
import { checkout } from '../../lab/checkout.ts';

test('every test file is in the release tier', () => {
  const { suites } = selectSuites(parseOptions(['--release']));
  const files = ['test', 'src', 'bench', 'scripts'].flatMap((directory) =>
    readdirSync(join(checkout, directory), { recursive: true }).map((name) => `${directory}/${name}`),
  );
  const tests = files.filter((file) => /\.(?:test|spec)\.[cm]?[jt]sx?$/u.test(file));
  expect(suites.flatMap((suite) => suite.files).sort()).toEqual(tests.sort());
});
