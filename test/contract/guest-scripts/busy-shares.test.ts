import { execFileSync } from 'node:child_process';
import { symlinkSync } from 'node:fs';
import { join } from 'node:path';
import { expect, test } from 'vitest';
import { openRoot, readScripts } from './guest-root.ts';

const [named, unnamed] = ['a', 'b'].map((digit) => digit.repeat(64));

/** Checks a guest with one process in each cgroup. Each has its working directory in the share. */
function usersIn(cgroups: readonly string[]) {
  const { root, write } = openRoot();
  write('proc/self/mountinfo', '1 0 8:1 / / rw - ext4 /dev/vda1 rw\n');
  write(`var/lib/docker/containers/${named}/config.v2.json`, '{"Name":"/web","MountPoints":{"/src":{"Name":""}}}\n');
  for (const [index, cgroup] of cgroups.entries()) {
    write(`proc/${10 + index}/cgroup`, `${cgroup}\n`);
    write(`proc/${10 + index}/comm`, 'app\n');
    symlinkSync(root, join(root, `proc/${10 + index}/cwd`));
  }
  const script = `list_9p_shares() { echo ${root}; }
unescape_mount_path() { REPLY=$1; }
${readScripts('saved-shares').replaceAll(/\/(?:proc|var)\//gu, `${root}$&`)}`;
  const output = execFileSync('sh', ['-c', script, 'sh', 'check'], { encoding: 'utf8', timeout: 120_000 });
  return output
    .replace(/^busy /u, '')
    .replaceAll(` uses ${root}`, '')
    .trim()
    .split('; ');
}

test('a busy share names each service, container and other process once', () => {
  const session = '0::/user.slice/user-88.slice';
  expect(
    usersIn([
      '0::/system.slice/httpd.service',
      '0::/system.slice/httpd.service/worker',
      `0::/system.slice/docker-${named}.scope/system.slice/inner.service`,
      `2:cpu:/\n1:name=systemd:/machine.slice/libpod-${unnamed}.scope`,
      `${session}/user@88.service/app.slice/watch.service`,
      `${session}/session-1.scope`,
      '0::/system.slice/ssh.service',
    ]),
  ).toEqual([
    'httpd.service (app, pid 10)',
    'container web (app, pid 12)',
    'container bbbbbbbbbbbb (app, pid 13)',
    'watch.service (app, pid 14)',
    'app (pid 15)',
    'app (pid 16)',
  ]);
});

test('users beyond the limit are counted', () => {
  expect(usersIn(Array.from({ length: 23 }, () => '0::/')).slice(19)).toEqual(['app (pid 29)', 'and 3 more']);
});

test('an unused share is not busy', () => {
  expect(usersIn([])).toEqual(['']);
});
