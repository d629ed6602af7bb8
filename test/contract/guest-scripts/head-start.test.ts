import { execFileSync } from 'node:child_process';
import { existsSync, mkdirSync, mkdtempSync, readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, test } from 'vitest';
import { cloudInitFiles } from '../../../src/core/guest/cloud-init.ts';
import { temporaryDirectory } from '../../fakes/temporary-directory.ts';
import { readScripts } from './guest-root.ts';

const base = temporaryDirectory('paddock-head-start-');
const script = readScripts('head-start');

test.each([
  ['a current image', {}, 'PasswordAuthentication no\n'],
  ['an image that has the file', { existing: 'PasswordAuthentication yes\n' }, 'PasswordAuthentication yes\n'],
  ['an SSH server without drop-ins', { includes: false }, null],
  ['a cloud-init that edits sshd_config', { source: '' }, null],
])('the password setting in %s', (_, { existing, includes = true, source = '50-cloud-init.conf' }, expected) => {
  const root = mkdtempSync(join(base, 'ssh-'));
  const file = join(root, 'sshd_config.d', '50-cloud-init.conf');
  mkdirSync(join(root, 'sshd_config.d'));
  writeFileSync(join(root, 'sshd_config'), includes ? `Include ${root}/sshd_config.d/*.conf\n` : '');
  writeFileSync(join(root, 'ssh_util.py'), source);
  if (existing !== undefined) writeFileSync(file, existing);
  execFileSync('sh', ['-c', `${script}\ndisable_ssh_passwords "$0" "$0/ssh_util.py"`, root]);
  expect(existsSync(file) ? readFileSync(file, 'utf8') : null).toBe(expected);
});

test('the boot hook does not wait for the XFS module', async () => {
  const root = mkdtempSync(join(base, 'xfs-'));
  execFileSync('mkfifo', [join(root, 'release')]);
  for (const name of ['modprobe', 'mkfs.xfs'])
    writeFileSync(join(root, name), '#!/bin/sh\ncat release; echo "$@" >loaded\n', { mode: 0o755 });
  const env = { PATH: `${root}:${process.env['PATH']}` };
  execFileSync('sh', ['-c', `${script.replace('/sys/', './')}\nhead_start xfs`], { cwd: root, env, timeout: 60_000 });
  execFileSync('sh', ['-c', ': >release'], { cwd: root, timeout: 60_000 });
  await expect.poll(() => readFileSync(join(root, 'loaded'), 'utf8'), { timeout: 60_000 }).toBe('xfs\n');
});

test.each([
  [{ needsXfs: true, userData: null }, 'xfs\nno-passwords\n'],
  [{ needsXfs: false, userData: Buffer.from('#cloud-config\nssh_pwauth: true\n') }, ''],
])('the seed asks only for the work that the node needs (%#)', (node, lines) => {
  const keys = { login: { user: 'dba', uid: null }, hostKey: { privateKey: '' } };
  const files = cloudInitFiles({ ...keys, privateNetwork: {}, headStartScript: script, ...node });
  const hook = Buffer.from(files.find(({ name }) => name === 'vendor-data').bytes).toString();
  expect(hook).toContain(`\nhead_start '${lines}'\n`);
});
