// `logs`: prints or follows the logs of a lab and its nodes.
import { type Failed, ok } from '../../core/errors/result.ts';
import type { LogAddition } from '../../lab/context.ts';
import { operations } from '../../operations/call.ts';
import type { OptionsOf } from '../../operations/specs.ts';
import { type FinalOutcome, success } from '../../ui/outcomes.ts';
import { recordedEventLines } from '../../ui/progress.ts';
import type { CommandResult, HandWritten, Invocation } from '../command.ts';

export const commands: HandWritten = {
  logs(request, invocation) {
    if (!request.follow) return readLog(request, invocation);
    return followLog(request, invocation);
  },
};

async function readLog(
  { node, source, lines, follow }: OptionsOf<'logs'>,
  invocation: Invocation,
): Promise<FinalOutcome | Failed> {
  const request = { node, lines: lines ?? undefined, follow };
  if (source === 'events') {
    const log = await operations['event log'](request, invocation);
    if (!log.ok) return log;
    return success({ json: { events: log.value }, text: recordedEventLines(log.value).join('\n'), verbatim: true });
  }
  if (source === 'network') {
    const log = await operations['network log']({ ...request, nodes: node === null ? null : [node] }, invocation);
    if (!log.ok) return log;
    const { text, ...json } = log.value;
    const note =
      json.unfiltered.length === 0
        ? ''
        : `note: nothing is logged for nodes that bypass the gateway: ${json.unfiltered.join(', ')}`;
    return success({ json: { source, ...json }, text: (text + note).trimEnd(), verbatim: true });
  }
  const log = await operations['node log']({ ...request, source }, invocation);
  if (!log.ok) return log;
  const text = stripControls(log.value.text, { keepsColor: invocation.color }).replace(/\n$/, '');
  return success({ json: { node: log.value.node, source, lines: text.split('\n') }, text, verbatim: true });
}

async function followLog(request: OptionsOf<'logs'>, invocation: Invocation): Promise<CommandResult> {
  const { streamWhile } = await import('../streaming.ts');
  const readerGone = new AbortController();
  const signal = AbortSignal.any([invocation.signal, readerGone.signal]);
  const stream = streamWhile(async (print) => {
    const ended = await readLog(request, { ...invocation, signal, onLog: (addition) => print(logText(addition)) });
    return 'kind' in ended ? ok(null) : ended;
  }, 0);
  return {
    ...stream,
    stop: () => {
      readerGone.abort();
    },
  };
}

function logText(addition: LogAddition): string {
  return 'text' in addition
    ? stripControls(addition.text, { keepsColor: false })
    : `${recordedEventLines(addition.events).join('\n')}\n`;
}

/** A serial console ends its lines with CRLF, and firmware and boot loaders reset the screen and move the cursor. */
function stripControls(text: string, { keepsColor }: { readonly keepsColor: boolean }): string {
  const plain = text.replaceAll(/\r|\u{1b}(?:c|\[[\d;=?]*[A-HJKhl])/gu, '');
  return keepsColor ? plain : plain.replaceAll(/\u{1b}\[[\d;:]*m/gu, '');
}
