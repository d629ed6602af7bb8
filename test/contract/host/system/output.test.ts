import { execFileSync } from 'node:child_process';
import { existsSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { afterAll, describe, expect, it } from 'vitest';
import { ok } from '../../../../src/core/errors/result.ts';
import { bundleScript } from '../../../fakes/bundle-script.ts';
import { temporaryDirectory } from '../../../fakes/temporary-directory.ts';
import { needs } from '../../../setup/needs.ts';
import { releaseTest } from '../../../setup/tiers.ts';

const script = await bundleScript('test/contract/host/system/attach.program.ts');
afterAll(script.remove);

/** Runs an attached shell with `where` as the shell redirection of its stdout. */
function attached(command: string, where: string): { readonly ended: unknown; readonly folder: string } {
  const directory = temporaryDirectory('paddock-attached-');
  const line = `exec 3>ended; "$0" "$1" "$2" ${where}`;
  execFileSync('sh', ['-c', line, process.execPath, script.path, command], { cwd: directory, timeout: 30_000 });
  return { ended: JSON.parse(readFileSync(join(directory, 'ended'), 'utf8')), folder: directory };
}

describe('the output of an attached program', () => {
  it('stops the program when the reader closes, even if it ignores SIGPIPE and write errors', () => {
    const endless = 'trap "" PIPE; while :; do echo y; done 2>/dev/null';
    expect(attached(endless, '2>said | head -n 1').ended).toEqual(ok(141));
  });

  it('is reported as lost when the disk is full', needs('/dev/full', existsSync('/dev/full')), () => {
    const failures = [{ reason: 'output_failed', code: 'ENOSPC' }];
    expect(attached('head -c 300000 /dev/zero; exit 0', '2>said >/dev/full').ended).toEqual({ ok: false, failures });
  });

  releaseTest('reaches a file or a slow reader in full', () => {
    const numbers = 'seq 1 300000';
    const expected = execFileSync('sh', ['-c', numbers], { maxBuffer: 2 ** 24 });
    for (const where of ['>out 2>said', '2>said | { sleep 1; cat >out; }']) {
      const { ended, folder } = attached(numbers, where);
      expect(ended).toEqual(ok(0));
      expect(readFileSync(join(folder, 'out')).equals(expected)).toBe(true);
    }
  });

  it('keeps its order with stderr in one file', () => {
    const { folder } = attached('for n in 1 2 3 4 5; do echo out; echo err >&2; done', '>both 2>&1');
    expect(readFileSync(join(folder, 'both'), 'utf8')).toBe('out\nerr\n'.repeat(5));
  });
});
