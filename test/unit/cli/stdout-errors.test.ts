import { Writable } from 'node:stream';
import { describe, expect, it } from 'vitest';
import { writeAll } from '../../../src/cli/output.ts';
import { createTestDirectory, runInProcess } from './run-in-process.ts';

/** A stdout that accepts `room` characters and then fails with `code`. */
function failing(code, room = 0) {
  let left = room;
  return new Writable({
    write(chunk, _encoding, done) {
      if (left <= 0) done(Object.assign(new Error(code), { code }));
      else done();
      left -= chunk.length;
    },
  }).on('error', () => undefined);
}

describe('a failed write to stdout', () => {
  it.each([['version'], ['help'], ['status', '--json'], ['plan', '--json'], ['init', '--yaml']])(
    'is reported as a failure: %s',
    async (...argv) => {
      for (const code of ['ENOSPC', 'EIO', 'EBADF']) {
        const typed = await runInProcess(argv, createTestDirectory(), { stdout: failing(code) });
        expect(typed.exit).not.toBe(0);
        expect(typed.stderr).toContain(`error: cannot write to stdout (${code})`);
      }
    },
  );

  it('is ignored if the reader closed the pipe', async () => {
    expect(await runInProcess(['version'], createTestDirectory(), { stdout: failing('EPIPE') })).toMatchObject({
      exit: 0,
      stderr: '',
    });
  });

  it('keeps the exit status of an earlier failure and reports both', async () => {
    const typed = await runInProcess(['plan', '--json'], createTestDirectory(), { stdout: failing('ENOSPC') });
    expect(typed.exit).toBe(2);
    expect(typed.stderr).toMatch(/^error: no manifest found.*\nerror: cannot write to stdout/);
  });
});

describe('writeAll', () => {
  it('detects a silent partial write', async () => {
    expect(await writeAll(failing('ENOSPC', 3), 'abcdef\n')).toEqual({ lost: 'ENOSPC' });
  });
});
