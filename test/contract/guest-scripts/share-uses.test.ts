import { spawnSync } from 'node:child_process';
import { expect, test } from 'vitest';
import { compactScript } from '../../../src/core/guest/scripts.ts';
import { temporaryDirectory } from '../../fakes/temporary-directory.ts';
import { readScripts } from './guest-root.ts';

const read = (name: string) => compactScript(readScripts(name));
const command = ['sh', '-c', read('find-writer').replace(' - virtiofs ', ' - tmpfs stand-in ')];
const foundStatus = 3;

/** A tmpfs stands in for the share. The PID namespace hides the host's processes. */
test.each([
  ["3>'share/a log'", true],
  ["3<>'share/a log'", true],
  ["3>>'share/a log'", false],
  ["3<'share/a log'", false],
  ['3>outside', false],
])('a descriptor from %s could overwrite a shared file: %s', { tags: ['root'] }, (redirection, overwrites) => {
  const cwd = temporaryDirectory('paddock-writers-');
  const script = `mkdir share; mount -t tmpfs stand-in share; : >'share/a log'; exec ${redirection}; "$@" 3>&- & wait $!`;
  const argv = ['--mount', '--pid', '--fork', '--mount-proc', 'sh', '-ec', script, 'sh', ...command];
  expect(spawnSync('unshare', argv, { cwd, encoding: 'utf8' })).toMatchObject(
    overwrites
      ? { status: foundStatus, stdout: `sh (pid 1) has ${cwd}/share/a log open\n` }
      : { status: 0, stdout: '' },
  );
});

test.each([
  ["'share/a disk'", true],
  ["-r 'share/a disk'", false],
  ['outside', false],
])('a loop device from losetup %s could overwrite a shared file: %s', { tags: ['root'] }, (operands, overwrites) => {
  const cwd = temporaryDirectory('paddock-writers-');
  const script = `mkdir share; mount -t tmpfs stand-in share; truncate -s 1M 'share/a disk' outside
    loop=$(losetup -f --show ${operands}); trap 'losetup -d $loop' EXIT; "$@"`;
  const argv = ['--mount', '--pid', '--fork', '--mount-proc', 'sh', '-ec', script, 'sh', ...command];
  expect(spawnSync('unshare', argv, { cwd, encoding: 'utf8' })).toMatchObject(
    overwrites
      ? { status: foundStatus, stdout: expect.stringContaining(`${cwd}/share/a disk`) }
      : { status: 0, stdout: '' },
  );
});

const mounts = [
  '30 1 0:30 / /src rw - virtiofs paddock-share-0 rw',
  '31 1 0:31 / /run/paddock-git/paddock-git-0 rw - virtiofs paddock-git-0 rw',
  '32 30 0:31 /.git /src/.git rw - virtiofs paddock-git-0 rw',
];

test.each([
  ['lrwx------ 1 dev dev 64 Jan 1 00:00 3 -> /tmp/file', ''],
  ['lr-x------ 1 dev dev 64 Jan 1 00:00 3 -> /src/.git/index', '/src/.git/index\n'],
  ['33 1 0:30 /conf /etc/app rw - virtiofs paddock-share-0 rw', '/etc/app\n'],
])('the mounts of Git directories keep no template from being saved, beside %s', (line, stdout) => {
  const program = read('settle-shares').split("'")[1];
  const input = [...mounts, line, ''].join('\n');
  expect(spawnSync('awk', [program], { input, encoding: 'utf8' })).toMatchObject({
    status: stdout === '' ? 0 : foundStatus,
    stdout,
  });
});
