import { mkdirSync, mkdtempSync, rmSync, symlinkSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { expect, test } from 'vitest';
import { findMissingFiles } from '../../../../src/host/state/node-files.ts';

test('absent, empty and non-regular files count as missing', async () => {
  const directory = mkdtempSync(join(tmpdir(), 'paddock-missing-'));
  const file = (name: string) => join(directory, name);
  try {
    writeFileSync(file('whole'), 'x');
    writeFileSync(file('empty'), '');
    mkdirSync(file('folder'));
    symlinkSync(file('whole'), file('link'));
    const names = ['whole', 'empty', 'folder', 'link', 'absent'].map(file);
    expect(await findMissingFiles(names)).toEqual({ ok: true, value: names.slice(1) });
  } finally {
    rmSync(directory, { recursive: true });
  }
});
