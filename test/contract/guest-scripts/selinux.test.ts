import { execFileSync } from 'node:child_process';
import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { expect, onTestFinished, test } from 'vitest';
import { shippedScripts } from './script-fixture.ts';

function run({ hasSelinux }, commands: string) {
  const cwd = mkdtempSync(join(tmpdir(), 'paddock-selinux-'));
  onTestFinished(() => {
    rmSync(cwd, { recursive: true });
  });
  const script = `. "$0/set-up-report.sh"; . "$0/set-up-shares.sh"
has_selinux() { ${hasSelinux}; }
restorecon() { echo "relabel $1: $(cat "$1")"; }
${commands}`;
  return execFileSync('sh', ['-c', script, shippedScripts], { cwd, encoding: 'utf8' });
}

test('a replaced file is relabeled under its final name, only with SELinux', () => {
  expect(run({ hasSelinux: true }, 'write_file hostname 644 0:0 meta')).toBe('relabel hostname: meta\n');
  expect(run({ hasSelinux: false }, 'write_file hostname 644 0:0 meta')).toBe('');
});

test('shares get a mount context, only with SELinux', () => {
  expect(run({ hasSelinux: true }, 'share_options virtiofs rw; echo "$REPLY"')).toContain(
    ',context=system_u:object_r:nfs_t:s0',
  );
  expect(run({ hasSelinux: false }, 'share_options virtiofs rw; echo "$REPLY"')).not.toContain('context');
});
