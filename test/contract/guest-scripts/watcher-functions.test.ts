// The watcher sends its own set of functions to the guest, which must have everything that the upkeep calls.
import { spawnSync } from 'node:child_process';
import { mkdirSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, test } from 'vitest';
import { readGuestPrograms } from '../../../src/backends/service/watcher/guest-session.ts';
import { temporaryDirectory } from '../../fakes/temporary-directory.ts';
import { shippedScripts } from './script-fixture.ts';

test("the watcher's functions write Git's settings and the polling variables", () => {
  const etc = join(temporaryDirectory('paddock-functions-'), 'etc');
  mkdirSync(etc);
  const [, functions] = readGuestPrograms(shippedScripts);
  const calls = 'reload_user_managers() { :; }; add_polling && write_git_settings 0a config text';
  const script = `${functions.replaceAll('/etc/', `${etc}/`).replaceAll('/var/lib/', `${etc}/lib/`)}${calls}`;
  expect(spawnSync('sh', ['-c', script], { encoding: 'utf8' })).toMatchObject({ status: 0, stderr: '' });
  expect(readFileSync(join(etc, 'gitconfig'), 'utf8')).toContain(`path = ${etc}/paddock/git/config\n`);
  expect(readFileSync(join(etc, 'environment'), 'utf8')).toContain('\nCHOKIDAR_USEPOLLING=1\n');
});
