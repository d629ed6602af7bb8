// A local shell stands in for the guest's login shell.
import { spawnSync } from 'node:child_process';
import { describe, expect, test } from 'vitest';
import { ok } from '../../../../src/core/errors/result.ts';
import { createGuest } from '../../../../src/host/ssh/guest.ts';
import { temporaryDirectory } from '../../../fakes/temporary-directory.ts';
import { fixtureTarget, shippedScripts } from '../../guest-scripts/script-fixture.ts';

const { signal } = new AbortController();
const login = { term: '', colorTerm: '', gitConfig: '', gitConfigDigest: '' };

describe.each(['/bin/dash', '/bin/bash'])('under %s', (shell) => {
  test.each([undefined, login])('a command and a shell have the ID of their session: %j', async (defaults) => {
    const home = temporaryDirectory('paddock-job-');
    const outputs = [];
    const attach = async (request) => {
      const options = { env: { HOME: home, SHELL: shell, PATH: '/usr/bin:/bin' }, input: 'printenv PADDOCK_SESSION' };
      outputs.push(String(spawnSync(shell, ['-c', request.arguments.at(-1)], options).stdout));
      return ok(0);
    };
    const terminal = { stdin: false, stdout: false };
    const guest = createGuest({ programs: { attach }, scriptsDirectory: shippedScripts, terminal });
    for (const command of [[], ['printenv', 'PADDOCK_SESSION']])
      await guest.run({ ...fixtureTarget, login: defaults, sessionId: 'a1' }, command, { terminal: 'auto', signal });
    expect(outputs).toEqual([expect.stringMatching(/a1\n$/u), expect.stringMatching(/a1\n$/u)]);
  });
});
