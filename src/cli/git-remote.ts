// The `git-remote-paddock` executable, which Git runs for a URL that starts with `paddock::`.
import { readSync } from 'node:fs';
import { attempt } from '../core/base/primitives.ts';
import { oneLine } from '../core/base/text.ts';
import { usageError } from '../core/errors/result.ts';
import type { Event } from '../core/events.ts';
import { chooseLab } from '../lab/selection/selection.ts';
import { withLabAdvice } from '../operations/advice.ts';
import { operations } from '../operations/call.ts';
import { openContext } from '../operations/open-context.ts';
import { specs } from '../operations/specs.ts';
import { commandFailureJson, failureLines } from '../ui/errors.ts';
import { eventLine } from '../ui/progress.ts';
import { toDisplayEvent } from '../ui/warnings.ts';
import { writeAll } from './output.ts';

const usage = `Usage: git fetch|pull|push|ls-remote paddock::[NODE.]LAB[+work][:PATH]

Git runs this program to reach a private checkout. PATH selects another repository of the node, such as a submodule.
The node's tags appear as node-tags/NAME. With +work, a fetch has the branches, the new tags and these references:

  uncommitted     The files of the checkout, as one commit
  worktrees/NAME  The same for another worktree
  staged/...      Staged versions that the working files no longer have
  stashes/...     Stashes, including the automatic stash of a rebase or a merge
  unfinished/...  The state of an unfinished rebase, merge or other operation
  left/ID         A commit that a checkout or a deleted branch has left behind
  rescued/...     The files of a commit whose history is damaged`;

const urlPattern = /^(?:([\w-]+)\.)?([\w-]*)(\+work)?(?::(.+))?$/u;

export async function runGitRemoteHelper(
  argv: readonly string[],
  process: NodeJS.Process,
  signal: AbortSignal,
): Promise<number> {
  const [match, node = null, name = '', work, path = '.'] = urlPattern.exec(argv[1] ?? '?') ?? [];
  if (match === undefined) {
    const isHelp = argv[0] === '--help';
    await writeAll(isHelp ? process.stdout : process.stderr, `${usage}\n`);
    return isHelp ? 0 : 2;
  }
  if (readLine() === 'capabilities') await writeAll(process.stdout, 'connect\n\n');
  const request = readLine();
  // Git has found that it needs nothing from the node.
  if (request === '') return 0;
  const service = /^connect git-(upload-pack|receive-pack)$/u.exec(request)?.[1];
  const caller = { env: process.env, cwd: attempt(() => process.cwd()), signal, streams: process, home: null };
  const choice = await chooseLab({
    ...caller,
    lab: name || null,
    file: null,
    remote: null,
    command: specs.git,
    needsManifest: false,
  });
  const options = {
    file: null,
    home: process.env['PADDOCK_HOME'] ?? null,
    lab: choice.ok ? choice.value.labOption : null,
  };
  const emit = (event: Event): void => {
    const line = eventLine(toDisplayEvent(event, options), false);
    if (line !== null) process.stderr.write(`${oneLine(line)}\n`);
  };
  const selected = choice.ok && { selected: choice.value.lab };
  const context = openContext(choice, { ...caller, ...selected, openEvents: () => Promise.resolve({ emit }) });
  // An empty line tells Git that the connection stands.
  let greeting = Buffer.from('\n');
  const onCapture = async (bytes: Uint8Array): Promise<boolean> => {
    const answer = Buffer.concat([greeting, bytes]);
    greeting = Buffer.alloc(0);
    return new Promise((resolve) =>
      process.stdout.write(answer, (error) => {
        resolve(!error);
      }),
    );
  };
  const isFetch = service === 'upload-pack';
  const result =
    isFetch || (service === 'receive-pack' && work === undefined)
      ? await operations.git(
          { node, path, service: isFetch ? (work ? 'work' : service) : 'receive-pack' },
          { ...context, onCapture },
        )
      : usageError('paddock:: serves fetch and push, and +work only fetch');
  if (result.ok) return result.value;
  // Ctrl-C has ended Git already, so a message would follow the next prompt.
  if (signal.aborted) return 1;
  const hasNoLab = name === '' && ['lab_not_selected', 'no_deployment'].includes(result.failures[0]?.reason ?? '');
  const { failures } = hasNoLab ? usageError('this directory has no lab. Name one, as in paddock::LAB') : result;
  const described = commandFailureJson(await withLabAdvice(failures, 'exec', context), options);
  await writeAll(process.stderr, `${failureLines(described.failures, described.next).join('\n')}\n`);
  return 1;
}

/** Reads no further than the line, because ssh inherits the rest of the input. */
function readLine(): string {
  const byte = Buffer.alloc(1);
  let line = '';
  while (readSync(0, byte) === 1 && byte.toString() !== '\n') line += byte.toString();
  return line;
}
