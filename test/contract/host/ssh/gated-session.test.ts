// A local shell stands in for the guest's login shell.
import { existsSync } from 'node:fs';
import { join } from 'node:path';
import { expect, test } from 'vitest';
import { ok } from '../../../../src/core/errors/result.ts';
import { gatedCapture } from '../../../../src/host/ssh/gated-session.ts';
import { createPrograms } from '../../../../src/host/system/exec.ts';
import { temporaryDirectory } from '../../../fakes/temporary-directory.ts';
import { fixtureTarget } from '../../guest-scripts/script-fixture.ts';

async function run({ shell = 'sh', startup = ':', ...changes }) {
  const keysDirectory = temporaryDirectory('paddock-gate-');
  const relay = (request) =>
    createPrograms().relay({
      ...request,
      executable: shell,
      arguments: ['-c', `${startup}; ${request.arguments.at(-1)}`],
    });
  const output = { stdout: '', stderr: '' };
  const onOutput = async ({ from, text }) => (output[from] += text);
  const stop = new AbortController();
  const gate = {
    isCurrent: () => true,
    timeoutMs: 60_000,
    maxOutputLength: 10_000,
    giveUp: () => stop.abort(),
    signal: stop.signal,
  };
  const capture = gatedCapture(
    { keysDirectory, programs: { relay } },
    {
      command: ['tee', 'ran'],
      stdin: Buffer.from('\ninput'),
      onOutput,
    },
  );
  const exit = await capture(fixtureTarget, { ...gate, ...changes });
  return { exit, ...output, hasRun: existsSync(join(keysDirectory, 'ran')) };
}

test.each(['sh', 'bash'])('under %s, the command gets its whole input and the listing stays hidden', async (shell) => {
  const result = await run({ shell, startup: 'printf hello; printf warning >&2' });
  expect(result).toEqual({ exit: ok(0), stdout: 'hello\ninput', stderr: 'warning', hasRun: true });
});

test.each([
  ['an outdated login', { startup: 'echo hello', isCurrent: () => false }],
  ['a dead connection', { startup: 'echo lost >&2; exit 255' }],
  ['a guest whose answer is lost', { startup: 'exec >/dev/null', timeoutMs: 100 }],
  ['endless output', { startup: 'yes' }],
])('after %s, the command has not run and can be sent again', async (_name, options) => {
  expect(await run(options)).toEqual({ exit: null, stdout: '', stderr: '', hasRun: false });
});
