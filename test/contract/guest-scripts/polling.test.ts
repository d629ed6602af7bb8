import { execFileSync } from 'node:child_process';
import { mkdirSync, readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { describe, expect, test } from 'vitest';
import { temporaryDirectory } from '../../fakes/temporary-directory.ts';
import { readScripts } from './guest-root.ts';

describe.each([['dash'], ['busybox', 'sh']])('the polling variables under %s', (shell, ...args) => {
  function openGuest(environment: string, pamEnvironment = '') {
    const etc = temporaryDirectory('paddock-polling-');
    const file = join(etc, 'environment');
    mkdirSync(join(etc, 'security'));
    writeFileSync(file, environment);
    writeFileSync(join(etc, 'security/pam_env.conf'), pamEnvironment);
    const functions = readScripts('write-file', 'share-polling').replaceAll('/etc/', `${etc}/`);
    const run = (call: string): string => {
      execFileSync(shell, [...args, '-uc', `${functions}\nsystemctl() { echo >>${etc}/reloads; }\n${call}`]);
      return readFileSync(file, 'utf8');
    };
    const reloads = () => readFileSync(join(etc, 'reloads')).length;
    return { run, reloads, edit: (from, to) => writeFileSync(file, readFileSync(file, 'utf8').replace(from, to)) };
  }

  test('are added once, on lines of their own, and removed without a trace', () => {
    const { run, reloads } = openGuest('PATH="/usr/bin"');
    const added = run('add_polling');
    expect(added.split('\n')).toEqual(
      expect.arrayContaining(['PATH="/usr/bin"', 'CHOKIDAR_USEPOLLING=1', 'WATCHPACK_POLLING=500']),
    );
    expect([run('add_polling'), reloads()]).toEqual([added, 1]);
    expect(run('remove_polling')).toBe('PATH="/usr/bin"\n');
  });

  test('leave out the names that the user has set', () => {
    const own = 'export CHOKIDAR_USEPOLLING=0\n#CHOKIDAR_INTERVAL=1\n';
    const added = openGuest(own, 'WATCHPACK_POLLING DEFAULT=false\n').run('add_polling').replace(own, '');
    expect(added).toContain('CHOKIDAR_INTERVAL=500');
    expect(added).not.toMatch(/CHOKIDAR_USEPOLLING|WATCHPACK_POLLING/u);
  });

  test('give way to a line that the user has added above them', () => {
    const { run, edit } = openGuest('');
    run('add_polling');
    edit(/^/u, 'CHOKIDAR_USEPOLLING=0\n');
    expect(run('add_polling').match(/CHOKIDAR_.*/gu)).toEqual(['CHOKIDAR_USEPOLLING=0', 'CHOKIDAR_INTERVAL=500']);
  });

  test("keep the user's edit, also when the others are removed", () => {
    const { run, edit } = openGuest('');
    run('add_polling');
    edit('CHOKIDAR_INTERVAL=500', 'CHOKIDAR_INTERVAL=50');
    expect(run('add_polling').match(/CHOKIDAR_INTERVAL=.*/gu)).toEqual(['CHOKIDAR_INTERVAL=50']);
    expect(run('remove_polling')).toBe('CHOKIDAR_INTERVAL=50\n');
  });
});
