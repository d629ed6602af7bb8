import { execFileSync } from 'node:child_process';
import { readdirSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, test } from 'vitest';
import { createShareServers } from '../../../../src/backends/shares/servers.ts';
import { createProcesses } from '../../../../src/host/system/linux.ts';
import { temporaryDirectory } from '../../../fakes/temporary-directory.ts';
import { must, runningStep } from '../hypervisor/fixture.ts';

const servers = createShareServers({ processes: createProcesses() });

test('recognizes a Git directory and the directories in it, whatever its name', () => {
  const root = temporaryDirectory('paddock-servers-');
  execFileSync('git', ['init', '-q', join(root, 'checkout')]);
  execFileSync('git', ['init', '-q', '--bare', join(root, 'bare')]);
  const inside = ['checkout/.git', 'checkout/.git/refs/heads', 'bare', 'bare/objects'];
  expect(['', 'checkout', ...inside].filter((path) => servers.isInGitDirectory(join(root, path)))).toEqual(inside);
});

test('deletes the pid file that a server has left next to its socket', async () => {
  const root = temporaryDirectory('paddock-servers-');
  for (const name of ['vm.fs0.pid', 'other.fs0.pid']) writeFileSync(join(root, name), '1\n');
  must(await servers.stop(runningStep({ kind: 'stop_vm' }), [join(root, 'vm.fs0'), join(root, 'vm.fs8')]));
  expect(readdirSync(root)).toEqual(['other.fs0.pid']);
});
