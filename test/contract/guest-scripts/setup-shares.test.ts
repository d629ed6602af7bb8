import { execFileSync } from 'node:child_process';
import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, test } from 'vitest';
import { openScriptFixture, shippedScripts } from './script-fixture.ts';

test.each([
  { path: 'run', testProgram: 'exit 1', mode: 'rw' },
  { path: 'missing', testProgram: 'exit 0', mode: 'ro' },
])("a share is $mode by the kernel's answer, whatever the test program says", ({ path, testProgram, mode }) => {
  const { folder, program } = openScriptFixture();
  program('sudo', 'shift 3\nexec env "$@"');
  program('test', testProgram);
  const script = `. "$0/set-up-shares.sh"
set_mount_mode() { :; }
warn_about_usable_mount() { :; }
apply_share_mode "$1" "$1" rw dba
echo "$REPLY"`;
  const env = { PATH: `${folder}/bin:${process.env['PATH']}` };
  const output = execFileSync('sh', ['-c', script, shippedScripts, join(folder, path)], { env, encoding: 'utf8' });
  expect(output).toBe(`${mode}\n`);
});

test('a boot loads the transport of 9p before it mounts a share', () => {
  const { folder } = openScriptFixture();
  const script = `. "$0/set-up-shares.sh"
WORK_DIR=$1 GUARD_SOURCE=guard
for name in mount_table_path load_share_driver mount_share set_mount_mode has_systemd; do eval "$name() { :; }"; done
has_selinux() { false; }
install_file() { echo "$1 $3"; }
print_fstab_entry() { echo "$4"; }
prepare_share tag 9p /src ro dba
cat "$1/shares"`;
  expect(execFileSync('sh', ['-c', script, shippedScripts, folder], { encoding: 'utf8' }).split(/[\n,]/u, 3)).toEqual([
    '/etc/modules-load.d/paddock.conf 9pnet_virtio',
    'x-systemd.after=systemd-modules-load.service',
    'ro',
  ]);
});

test('the failed mount of a share that the node has lost is cleared', () => {
  const { folder } = openScriptFixture();
  const entries = 'paddock-share-0 /kept virtiofs rw\npaddock-share-1 /lost virtiofs rw';
  writeFileSync(join(folder, 'fstab'), `# paddock shares begin\n${entries}\n# paddock shares end\n`);
  writeFileSync(join(folder, 'input'), 'share paddock-share-0 rw /kept\n');
  const script = `eval "$(sed 's,/etc/fstab,fstab,g' "$0/set-up-binds.sh")"
has_systemd() { :; }
unescape_mount_path() { REPLY=$1; }
systemctl() { echo "$@"; }
remove_old_binds input`;
  const output = execFileSync('sh', ['-c', script, shippedScripts], { cwd: folder, encoding: 'utf8' });
  expect(output).toBe('reset-failed /lost\n');
});
