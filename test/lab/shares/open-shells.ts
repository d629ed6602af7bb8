// Shells that stay open on the host and in a guest, as a developer's terminals do. No command of Paddock runs between
// two lines, so nothing can refresh the guest's view of a share.
import { once } from 'node:events';
import { expect, onTestFinished } from 'vitest';
import { asUser } from '../hosts/test-host.ts';
import type { Lab } from '../open-lab.ts';
import { type RunningCommand, spawnCommand } from '../run-command.ts';

export type Shell = ReturnType<typeof shellOf>;

/** With these values, equal operations give equal commit IDs and equal output. */
export const gitEnvironment = {
  GIT_AUTHOR_NAME: 'Test',
  GIT_AUTHOR_EMAIL: 'test@example.invalid',
  GIT_AUTHOR_DATE: '2020-01-01T00:00:00Z',
  GIT_COMMITTER_NAME: 'Test',
  GIT_COMMITTER_EMAIL: 'test@example.invalid',
  GIT_COMMITTER_DATE: '2020-01-01T00:00:00Z',
  // A slow command would print a progress meter, or advice with the time that it took.
  GIT_PROGRESS_DELAY: '3600',
  GIT_CONFIG_COUNT: '2',
  GIT_CONFIG_KEY_0: 'advice.resetNoRefresh',
  GIT_CONFIG_VALUE_0: 'false',
  GIT_CONFIG_KEY_1: 'advice.statusUoption',
  GIT_CONFIG_VALUE_1: 'false',
  LC_ALL: 'C',
  TERM: 'dumb',
  TZ: 'UTC0',
};

const session = { keepsStdinOpen: true, timeoutMs: 60 * 60_000 };
const lineTimeoutMs = 5 * 60_000;

/** A shell of the lab's user, which ends with the test. It has the Git that `installHostGit` gives to a guest. */
export function openHostShell(lab: Lab, cwd: string): Shell {
  const env = { PATH: '/usr/bin:/bin', HOME: lab.folder, GIT_CONFIG_NOSYSTEM: '1' };
  return shellOf(spawnCommand([...asUser(lab.uid, lab.gid), 'sh'], { ...session, cwd, env }));
}

/** One session in the node's work directory, which ends with the test. */
export function openGuestShell(lab: Lab, node: string): Shell {
  return shellOf(lab.start(['exec', node, '--', 'sh'], session));
}

/** The guest reads the index, the host stages a file, and the guest stages another. Both must stay staged. */
export async function expectBothStaged(host: Shell, guest: Shell, directory = '.'): Promise<void> {
  // A stale index lasts for a second, which a busy machine can take for one attempt.
  for (let attempt = 0; attempt < 3; attempt += 1) {
    await host.check(`cd ${directory}; git reset -q; touch h g`);
    await guest.check(`cd ${directory}; until [ -e g ]; do :; done; git ls-files`);
    await host.check(`cd ${directory}; git add h`);
    await guest.check(`cd ${directory}; git add g`);
    const staged = await host.check(`cd ${directory}; git diff --cached --name-status`);
    expect.soft(staged, directory).toBe('A\tg\nA\th\n');
  }
}

function shellOf({ child, stdout, stderr, finished }: RunningCommand) {
  onTestFinished(async () => {
    child.stdin.end();
    await finished;
  });
  const variables = Object.entries(gitEnvironment).map((pair) => pair.join('='));
  child.stdin.write(`umask 022; export ${variables.join(' ')}\n`);
  const ended = new AbortController();
  child.once('close', () => ended.abort());

  /** Runs the line in a subshell. The output includes stderr. */
  const run = async (line: string) => {
    const start = stdout().length;
    child.stdin.write(`(${line}\n) </dev/null 2>&1; echo "[status $?]"\n`);
    const signal = AbortSignal.any([ended.signal, AbortSignal.timeout(lineTimeoutMs)]);
    for (;;) {
      const text = stdout().slice(start);
      const end = /\[status (\d+)\]\n$/u.exec(text);
      if (end !== null) return { status: Number(end[1]), output: text.slice(0, end.index) };
      await once(child.stdout, 'data', { signal }).catch(() => {
        throw new Error(`the shell did not finish: ${line}\n${text}${stderr()}`);
      });
    }
  };
  const check = async (line: string) => {
    const { status, output } = await run(`set -e; ${line}`);
    expect(status, `${line}\n${output}`).toBe(0);
    return output;
  };
  return { run, check };
}
