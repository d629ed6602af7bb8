import { mkdirSync, symlinkSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, test } from 'vitest';
import { findMissingFiles } from '../../../../src/host/state/node-files.ts';
import { temporaryDirectory } from '../../../fakes/temporary-directory.ts';

test('absent, empty and non-regular files count as missing', async () => {
  const directory = temporaryDirectory('paddock-missing-');
  const file = (name: string) => join(directory, name);
  writeFileSync(file('whole'), 'x');
  writeFileSync(file('empty'), '');
  mkdirSync(file('folder'));
  symlinkSync(file('whole'), file('link'));
  const names = ['whole', 'empty', 'folder', 'link', 'absent'].map(file);
  expect(await findMissingFiles(names)).toEqual({ ok: true, value: names.slice(1) });
});
