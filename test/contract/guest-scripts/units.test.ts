// The guest's handling of systemd units, with a stand-in for systemctl.
import { execFileSync } from 'node:child_process';
import { mkdirSync, symlinkSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, test } from 'vitest';
import { cloudInitFiles } from '../../../src/core/guest/cloud-init.ts';
import { parseFailedUnits } from '../../../src/core/guest/failed-units.ts';
import { temporaryDirectory } from '../../fakes/temporary-directory.ts';
import { readScripts } from './guest-root.ts';

const root = temporaryDirectory('paddock-units-');

function run(script: string, systemctl: string): string {
  writeFileSync(join(root, 'systemctl'), `#!/bin/sh\n${systemctl}\n`, { mode: 0o755 });
  const moved = script.replaceAll(/\/(?:etc|run|var)\//gu, `${root}$&`);
  const env = { PATH: `${root}:${process.env['PATH']}` };
  return execFileSync('sh', ['-c', moved], { env, encoding: 'utf8' });
}

test.each([
  ['systemd-journald.service', 1, false],
  ['systemd-journald.service', 2, true],
  ['systemd-journald.service', 11, true],
  ['a.service', 0, false],
  ['a.service', 1, true],
])('%s after %d restarts keeps failing: %s', (unit, restarts, isFailing) => {
  mkdirSync(join(root, 'run/systemd/units'), { recursive: true });
  writeFileSync(join(root, `run/systemd/units/invocation:${unit}`), '');
  const script = `${readScripts('failed-units')}\nprint_units auto-restart`;
  const output = run(script, `[ "$1" != show ] || printf 'NRestarts=${restarts}\\nId=${unit}\\n'`);
  expect(parseFailedUnits(output)).toEqual(isFailing ? [{ unit, state: 'restarting' }] : []);
});

test('the first boot disables the timers of package and firmware upgrades', () => {
  const wants = join(root, 'etc/systemd/system/timers.target.wants');
  for (const path of [wants, join(root, 'var/lib/cloud/instance')]) mkdirSync(path, { recursive: true });
  for (const timer of ['apt-daily', 'fstrim', 'fwupd-refresh']) symlinkSync('unit', join(wants, `${timer}.timer`));
  const files = cloudInitFiles({
    uuid: 'u',
    hostname: 'a',
    login: { user: 'dba', uid: null, publicKey: '' },
    hostKey: { privateKey: '', publicKey: '' },
    privateNetwork: {},
    userData: null,
  });
  const hook = Buffer.from(files.find(({ name }) => name === 'vendor-data').bytes).toString();
  const [timers] = /^stamp=\/var\/lib\/cloud\/instance\/paddock-timers$[^]*/mu.exec(hook);
  expect(run(timers, 'echo "$@"')).toContain('--no-reload disable apt-daily.timer fwupd-refresh.timer\n');
  expect(run(timers, 'echo "$@"')).toBe('');
});
