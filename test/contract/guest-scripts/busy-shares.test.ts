import { execFileSync } from 'node:child_process';
import { mkdirSync, readFileSync, symlinkSync, writeFileSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { expect, test } from 'vitest';
import { temporaryDirectory } from '../../fakes/temporary-directory.ts';
import { shippedScripts } from './script-fixture.ts';

const [named, unnamed] = ['a', 'b'].map((digit) => digit.repeat(64));

/** Checks a guest with one process in each cgroup. Each has its working directory in the share. */
function usersIn(cgroups: readonly string[]) {
  const root = temporaryDirectory('paddock-busy-');
  const write = (path, text) => {
    mkdirSync(dirname(join(root, path)), { recursive: true });
    writeFileSync(join(root, path), `${text}\n`);
  };
  write('proc/self/mountinfo', '1 0 8:1 / / rw - ext4 /dev/vda1 rw');
  write(`var/lib/docker/containers/${named}/config.v2.json`, '{"Name":"/web","MountPoints":{"/src":{"Name":""}}}');
  for (const [index, cgroup] of cgroups.entries()) {
    write(`proc/${10 + index}/cgroup`, cgroup);
    write(`proc/${10 + index}/comm`, 'app');
    symlinkSync(root, join(root, `proc/${10 + index}/cwd`));
  }
  const script = `list_9p_shares() { echo ${root}; }
unescape_mount_path() { REPLY=$1; }
${readFileSync(join(shippedScripts, 'saved-shares.sh'), 'utf8').replaceAll(/\/(?:proc|var)\//gu, `${root}$&`)}`;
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
