import { chmodSync, writeFileSync } from 'node:fs';
import os from 'node:os';
import { join } from 'node:path';
import { describe, expect, test } from 'vitest';
import { checkGuestTools } from '../../../../src/host/ssh/exec.ts';
import { replaceBuiltin } from '../../../fakes/replace-builtin.ts';
import { temporaryDirectory } from '../../../fakes/temporary-directory.ts';

test('reports every tool missing from PATH and ignores non-executable files', () => {
  const directory = temporaryDirectory('paddock-tools-');
  const missing = () => {
    const checked = checkGuestTools(`relative:${directory}:/nowhere`);
    return checked.ok ? [] : checked.failures.map((each) => ('tool' in each ? each.tool : each.reason));
  };
  expect(missing()).toEqual(['ssh', 'ssh-keygen']);
  writeFileSync(join(directory, 'ssh'), '#!/bin/sh\n', { mode: 0o644 });
  expect(missing()).toEqual(['ssh', 'ssh-keygen']);
  chmodSync(join(directory, 'ssh'), 0o755);
  expect(missing()).toEqual(['ssh-keygen']);
  writeFileSync(join(directory, 'ssh-keygen'), '#!/bin/sh\n', { mode: 0o755 });
  expect(missing()).toEqual([]);
});

describe('without a passwd entry', () => {
  const userInfo = () => {
    throw new Error('uv_os_get_passwd returned ENOENT');
  };
  replaceBuiltin([os, { userInfo }]);

  test('the installed tools are unusable', () => {
    expect(checkGuestTools(process.env.PATH).failures).toMatchObject([
      { reason: 'host_user_unknown', uid: process.getuid() },
    ]);
  });
});
