// The `git-remote-paddock` executable, which Git runs for a URL that starts with `paddock::`.
import { attempt } from '../core/base/primitives.ts';
import { oneLine } from '../core/base/text.ts';
import type { Failure } from '../core/errors/result.ts';
import type { Event } from '../core/events.ts';
import type { OperationContext } from '../lab/context.ts';
import { chooseLab } from '../lab/selection/selection.ts';
import { withLabAdvice } from '../operations/advice.ts';
import { operations } from '../operations/call.ts';
import { explainMissingLab, gitRequest, parseGitUrl } from '../operations/git-url.ts';
import { openContext } from '../operations/open-context.ts';
import { specs } from '../operations/specs.ts';
import { commandFailureJson, failureLines, type InvocationOptions } from '../ui/errors.ts';
import { eventLine } from '../ui/progress.ts';
import { toDisplayEvent } from '../ui/warnings.ts';
import { answerWriter, readGitCommand } from './git-protocol.ts';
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

interface OpenLab {
  readonly context: OperationContext;
  /** For the commands that a message suggests. */
  readonly options: InvocationOptions;
}

/** Git passes the name of the remote, and then its URL. Returns the exit status. */
export async function runGitRemoteHelper(
  [remote, address]: readonly string[],
  process: NodeJS.Process,
  signal: AbortSignal,
): Promise<number> {
  const url = address === undefined ? null : parseGitUrl(address);
  if (url === null) {
    const isHelp = remote === '--help';
    await writeAll(isHelp ? process.stdout : process.stderr, `${usage}\n`);
    return isHelp ? 0 : 2;
  }
  const command = await readGitCommand(process.stdout);
  if (command === 'end') return 0;
  const lab = await openLab(url.lab, process, signal);
  const request = gitRequest(url, command);
  const onCapture = answerWriter(process.stdout);
  const result = request.ok ? await operations.git(request.value, { ...lab.context, onCapture }) : request;
  if (result.ok) return result.value;
  // Ctrl-C has ended Git already, so a message would follow the next prompt.
  if (!signal.aborted) await writeAll(process.stderr, await failureText(explainMissingLab(url, result.failures), lab));
  return 1;
}

/** Events go to stderr, because stdout carries Git's protocol. */
async function openLab(name: string | null, process: NodeJS.Process, signal: AbortSignal): Promise<OpenLab> {
  const caller = { env: process.env, cwd: attempt(() => process.cwd()), signal, streams: process, home: null };
  const choice = await chooseLab({
    ...caller,
    lab: name,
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
  return { context, options };
}

async function failureText(failures: readonly Failure[], { context, options }: OpenLab): Promise<string> {
  const described = commandFailureJson(await withLabAdvice(failures, 'exec', context), options);
  return `${failureLines(described.failures, described.next).join('\n')}\n`;
}
