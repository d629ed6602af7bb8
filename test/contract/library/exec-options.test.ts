import { mkdirSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { execa } from 'execa';
import { expect, test } from 'vitest';
import { withExecOptions } from '../../../src/core/guest/exec-options.ts';
import { remoteCommand } from '../../../src/core/guest/ssh.ts';
import { temporaryDirectory } from '../../fakes/temporary-directory.ts';
import { paddock } from './built-library.ts';

const home = temporaryDirectory('paddock-exec-');
const text = `- '"$(id)" \\\n*`;
mkdirSync(join(home, text));
writeFileSync(join(home, text, 'a=b'), '#!/bin/sh\nprintf "%s|" "$PWD" "$A" "${B-unset}" "$@"', { mode: 0o755 });
const run = (argv, options) =>
  execa('sh', ['-c', remoteCommand(withExecOptions(argv, options))], { cwd: home, env: { B: 'b' }, reject: false });

test('values, directories and arguments stay text', async () => {
  for (const cwd of [text, `~/${text}`, join(home, text)]) {
    const { stdout } = await run(['./a=b', text], { cwd, env: { A: text, B: null } });
    expect(stdout.split('|')).toEqual([join(home, text), text, 'unset', text, '']);
  }
});

test('the program does not run without its directory', async () => {
  const stderr = expect.stringContaining('absent');
  expect(await run(['echo', 'ran'], { cwd: 'absent' })).toMatchObject({ exitCode: 125, stdout: '', stderr });
});

test('exec and logs refuse invalid options', async () => {
  const node = (await paddock.openLab({ home: join(home, 'lab') })).node('db');
  for (const options of [{ env: { 'A=B': '' } }, { env: { '-i': '' } }, { env: 'A=B' }, { cwd: '' }, { sudo: 'no' }])
    await expect(node.exec(['true'], options)).rejects.toMatchObject({ reason: 'usage_error' });
  for (const options of [{ lines: -1 }, { lines: 1.5 }, { source: 'journal' }, null])
    await expect(node.logs(options)).rejects.toMatchObject({ reason: 'usage_error' });
});
