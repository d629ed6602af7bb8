import { existsSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, onTestFinished, test, vi } from 'vitest';
import { rootShell } from '../../../../src/host/system/privileges.ts';
import { temporaryDirectory } from '../../../fakes/temporary-directory.ts';

/** Acts as user 1234, whose PATH has only a stand-in for sudo with this body, or no sudo at all. */
function asUserWithSudo(body: string | null): string {
  const directory = temporaryDirectory('sudo-');
  if (body !== null) writeFileSync(join(directory, 'sudo'), `#!/bin/sh\n${body}\n`, { mode: 0o755 });
  vi.stubEnv('PATH', directory);
  const getuid = vi.spyOn(process, 'getuid').mockReturnValue(1234);
  onTestFinished(() => {
    getuid.mockRestore();
    vi.unstubAllEnvs();
  });
  return directory;
}

test.each([
  ['is missing', null, 'cannot run sudo'],
  ['refuses', 'echo "not in the sudoers file" >&2; exit 1', 'not in the sudoers file'],
])('nothing runs if sudo %s', async (_case, body, problem) => {
  const marker = join(asUserWithSudo(body), 'ran');
  expect(await rootShell()(`touch ${marker}`)).toMatchObject({
    failures: [{ reason: 'root_required', problem, uid: 1234 }],
  });
  expect(existsSync(marker)).toBe(false);
});

test('a script stops at its first failing command, and the error quotes that command', async () => {
  const directory = asUserWithSudo('exec "$@"');
  const script = `touch ${directory}/first\nmkdir ${directory}/absent/second\ntouch ${directory}/third`;
  expect(await rootShell()(script)).toMatchObject({
    failures: [{ reason: 'host_change_failed', problem: expect.stringContaining('absent') }],
  });
  expect(['first', 'third'].filter((name) => existsSync(join(directory, name)))).toEqual(['first']);
});

test('the output of a long script does not make its failure look like a refusal of sudo', async () => {
  asUserWithSudo('exec "$@"');
  expect(await rootShell()('seq 5000\nfalse')).toMatchObject({ failures: [{ reason: 'host_change_failed' }] });
});
