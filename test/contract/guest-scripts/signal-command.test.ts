import { execFileSync, spawn } from 'node:child_process';
import { once } from 'node:events';
import { symlinkSync } from 'node:fs';
import { join } from 'node:path';
import { text } from 'node:stream/consumers';
import { expect, onTestFinished, test } from 'vitest';
import { temporaryDirectory } from '../../fakes/temporary-directory.ts';
import { shippedScripts } from './script-fixture.ts';

test('a signal goes to the command under sudo, and not also to sudo, which would repeat it', async () => {
  const sudo = join(temporaryDirectory('paddock-signal-'), 'sudo');
  symlinkSync('/bin/sh', sudo);
  const command = `sh -c 'trap "echo command; exit" TERM; echo >&2; while :; do sleep 0.1; done'`;
  const leader = spawn(sudo, ['-c', `trap 'echo sudo' TERM; ${command}; :`], { detached: true });
  onTestFinished(() => void (leader.exitCode === null && process.kill(-leader.pid, 'SIGKILL')));
  const output = text(leader.stdout);
  await once(leader.stderr, 'data');
  // The processes seem to be those of another user.
  const script = `eval "$(sed '/^exec 2>/,$d' "$0/signal-command.sh")"
kill() { false; }
sudo() { shift; "$@"; }
signal_group TERM "$1"`;
  execFileSync('sh', ['-c', script, shippedScripts, String(leader.pid)], { stdio: 'ignore' });
  expect(await output).toBe('command\n');
});
