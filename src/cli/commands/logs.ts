// `logs`: prints or follows the logs of a lab and its nodes.
import type { LogAddition, OperationContext } from '../../api/context.ts';
import { operations } from '../../api/operations.ts';
import { ok, type Result, usageError } from '../../core/errors/result.ts';
import { success } from '../../ui/outcomes.ts';
import { recordedEventLines } from '../../ui/progress.ts';
import type { Command, CommandResult, Invocation } from '../command.ts';
import { textOption } from '../options.ts';

const sources = ['serial', 'qemu', 'provision', 'network', 'events'] as const;

const defaultLines = 100;

const maxLines = 100_000;

interface LogRequest {
  readonly node: string | null;
  readonly source: (typeof sources)[number];
  readonly lines: number;
  readonly follow: boolean;
}

export const logsCommand: Command = {
  name: 'logs',
  summary: 'Show the console, QEMU, step, network or event log',
  details:
    'Use the source serial for a node that does not boot, provision for a failed step, qemu for a VM that does not start, network for the destinations that the gateway refused, and events for the changes to the lab.',
  arguments: [
    {
      name: 'node',
      required: false,
      variadic: false,
      description:
        'Node name (default: the control node). network and events also take a group, and default to all nodes',
    },
  ],
  options: [
    { flags: '--source <source>', description: `One of ${sources.join(', ')} (default: serial)` },
    {
      flags: '-n, --lines <number>',
      description: `Number of recent lines to show (default: ${defaultLines}; all for network)`,
    },
    { flags: '-f, --follow', description: 'Print new lines until interrupted' },
  ],
  examples: [
    'paddock logs',
    'paddock logs meta --follow',
    'paddock logs meta --source provision -n 20',
    'paddock logs --source network',
    'paddock logs --source events --follow',
  ],
  async run(invocation) {
    const request = logRequest(invocation);
    if (!request.ok) return request;
    const { source } = request.value;
    if (source === 'network') return networkLog(request.value, invocation);
    return source === 'events'
      ? eventLog(request.value, invocation)
      : fileLog({ ...request.value, source }, invocation);
  },
};

function logRequest(invocation: Invocation): Result<LogRequest> {
  const sourceName = textOption(invocation, 'source') ?? 'serial';
  const source = sources.find((each) => each === sourceName);
  const lines = Number(textOption(invocation, 'lines') ?? (source === 'network' ? maxLines : defaultLines));
  const node = invocation.arguments[0] ?? null;
  const follow = invocation.options['follow'] === true;
  if (source === undefined) return usageError(`--source ${sourceName}: expected one of ${sources.join(', ')}`);
  if (!Number.isInteger(lines) || lines < 0 || lines > maxLines) {
    return usageError(
      `--lines ${String(textOption(invocation, 'lines'))}: expected a whole number up to ${maxLines}, for example 200`,
    );
  }
  if (follow && invocation.global.format !== 'text') return usageError('--follow cannot be used with --json or --yaml');
  return ok({ node, source, lines, follow });
}

async function eventLog({ node, lines, follow }: LogRequest, invocation: Invocation): Promise<CommandResult> {
  if (follow) return followLog(invocation, (context) => operations['follow event log']({ node, lines }, context));
  const log = await operations['event log']({ node, lines }, invocation);
  if (!log.ok) return log;
  const { recent } = log.value;
  return success({ json: { events: recent }, text: recordedEventLines(recent).join('\n'), verbatim: true });
}

async function networkLog({ node, source, lines, follow }: LogRequest, invocation: Invocation): Promise<CommandResult> {
  const request = { lines, ...(node !== null && { nodes: [node] }) };
  if (follow) return followLog(invocation, (context) => operations['follow network log'](request, context));
  const log = await operations['network log'](request, invocation);
  if (!log.ok) return log;
  const { text, ...json } = log.value;
  const note =
    json.unfiltered.length === 0
      ? ''
      : `note: nothing is logged for nodes that bypass the gateway: ${json.unfiltered.join(', ')}`;
  return success({ json: { source, ...json }, text: (text + note).trimEnd(), verbatim: true });
}

async function fileLog(
  { node, source, lines, follow }: LogRequest & { readonly source: 'serial' | 'qemu' | 'provision' },
  invocation: Invocation,
): Promise<CommandResult> {
  const request = { node, source, lines };
  if (follow) return followLog(invocation, (context) => operations['follow node log'](request, context));
  const log = await operations['node log'](request, invocation);
  if (!log.ok) return log;
  const text = stripControls(log.value.text, { keepsColor: invocation.color }).replace(/\n$/, '');
  return success({
    json: { node: log.value.node, source, lines: text.split('\n') },
    text,
    verbatim: true,
  });
}

async function followLog(
  invocation: Invocation,
  follow: (context: OperationContext) => Promise<Result<null>>,
): Promise<CommandResult> {
  const { streamWhile } = await import('../streaming.ts');
  const readerGone = new AbortController();
  const signal = AbortSignal.any([invocation.signal, readerGone.signal]);
  const stream = streamWhile(
    (print) => follow({ ...invocation, signal, onLog: (addition) => print(logText(addition)) }),
    0,
  );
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
