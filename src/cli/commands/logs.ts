// `logs`: prints or follows the logs of a lab and its nodes.
import type { LabPorts } from '../../api/environment.ts';
import { fail, failure, ok, type Result } from '../../core/errors/result.ts';
import type { NodeRecord, RecordedEvent } from '../../core/state/model.ts';
import { labPaths } from '../../core/state/paths.ts';
import { recordedEventLines } from '../../ui/progress.ts';
import {
  type Command,
  type CommandResult,
  type Invocation,
  type OutputChunk,
  success,
  usageError,
} from '../command.ts';
import { onlyMember } from '../node-arguments.ts';
import { selectedNodes, textOption } from '../options.ts';

const sources = ['serial', 'qemu', 'events'] as const;

const defaultLines = 100;

const maxLines = 100_000;

interface LogRequest {
  readonly nodes: readonly string[] | null;
  readonly source: (typeof sources)[number];
  readonly lines: number;
  readonly follow: boolean;
}

interface FileLog {
  readonly request: LogRequest;
  readonly record: NodeRecord;
  readonly signal: AbortSignal;
}

export const logsCommand: Command = {
  name: 'logs',
  summary: 'Show the serial console log, the QEMU log or lab events',
  arguments: [
    {
      name: 'node',
      required: false,
      variadic: false,
      description: 'Node name, or a group for events (default: the control node; all nodes for events)',
      selects: 'nodes',
    },
  ],
  options: [
    { flags: '--source <source>', description: `One of ${sources.join(', ')} (default: serial)` },
    { flags: '--lines <number>', description: `Number of recent lines to show (default: ${defaultLines})` },
    { flags: '-f, --follow', description: 'Print new lines until interrupted' },
  ],
  examples: ['paddock logs', 'paddock logs meta --follow', 'paddock logs --source events --follow'],
  async run(invocation) {
    const request = logRequest(invocation);
    if (!request.ok) return request;
    const ports = await invocation.ports();
    if (!ports.ok) return ports;
    if (request.value.source === 'events') return eventLog(ports.value, request.value, invocation.signal);
    const { findNode } = await import('../../engine/commands/access.ts');
    const node =
      invocation.group === undefined ? ok(invocation.arguments[0] ?? null) : onlyMember(invocation.group, 'logs');
    if (!node.ok) return node;
    const found = await findNode(ports.value, { node: node.value, command: 'logs' });
    if (!found.ok) return found;
    return fileLog(ports.value, { request: request.value, record: found.value.record, signal: invocation.signal });
  },
};

function logRequest(invocation: Invocation): Result<LogRequest> {
  const sourceName = textOption(invocation, 'source') ?? 'serial';
  const source = sources.find((each) => each === sourceName);
  const lines = Number(textOption(invocation, 'lines') ?? defaultLines);
  const nodes = invocation.group?.nodes ?? selectedNodes(invocation);
  const follow = invocation.options['follow'] === true;
  if (source === undefined) return usageError(`--source ${sourceName}: expected one of ${sources.join(', ')}`);
  if (!Number.isInteger(lines) || lines < 0 || lines > maxLines) {
    return usageError(
      `--lines ${String(textOption(invocation, 'lines'))}: expected a whole number up to ${maxLines}, for example 200`,
    );
  }
  if (follow && invocation.global.format !== 'text') return usageError('--follow cannot be used with --json or --yaml');
  return ok({ nodes, source, lines, follow });
}

async function eventLog(
  ports: LabPorts,
  { nodes, lines, follow }: LogRequest,
  signal: AbortSignal,
): Promise<CommandResult> {
  const { readStateOrLastValid, requireRegistered } = await import('../../engine/inspect/orphans.ts');
  const { matchesEventQuery, followEvents } = await import('../../engine/commands/history.ts');
  const read = await readStateOrLastValid(ports);
  if (!read.ok) return read;
  const { state, note } = read.value;
  if (note !== null) ports.events.emit({ kind: 'note', text: note });
  if (state === null) {
    const registered = await requireRegistered(ports, null, 'all');
    if (!registered.ok) return registered;
  }
  const seen = state?.events ?? [];
  const all = seen.filter((event) => matchesEventQuery(event, { nodes }));
  const recent = lines === 0 ? [] : all.slice(-lines);
  if (follow) {
    const added = followEvents(ports, { nodes, seen, signal });
    return { kind: 'stream', chunks: eventChunks(recent, added) };
  }
  return success({ document: { events: recent }, text: recordedEventLines(recent).join('\n'), verbatim: true });
}

async function* eventChunks(
  first: readonly RecordedEvent[],
  added: AsyncIterable<readonly RecordedEvent[]>,
): AsyncGenerator<OutputChunk> {
  if (first.length > 0) yield eventChunk(first);
  for await (const events of added) yield eventChunk(events);
}

function eventChunk(events: readonly RecordedEvent[]): OutputChunk {
  return { to: 'stdout', text: `${recordedEventLines(events).join('\n')}\n` };
}

async function fileLog(ports: LabPorts, { request, record, signal }: FileLog): Promise<CommandResult> {
  const folder = record.folder;
  const path = ports.layout.absolute(
    request.source === 'serial' ? labPaths.serialLog(folder) : labPaths.qemuLog(folder),
  );
  const tail = await ports.logs.tail(path, request.lines);
  if (!tail.ok) return tail;
  if (tail.value === null) return fail(failure('log_absent', { node: record.name, source: request.source }));
  if (request.follow)
    return { kind: 'stream', chunks: logChunks(ports.logs.follow(path, { lines: request.lines, signal })) };
  const text = stripCarriageReturns(tail.value).replace(/\n$/, '');
  return success({
    document: { node: record.name, source: request.source, lines: text.split('\n') },
    text,
    verbatim: true,
  });
}

async function* logChunks(chunks: AsyncIterable<string>): AsyncGenerator<OutputChunk> {
  for await (const chunk of chunks) yield { to: 'stdout', text: stripCarriageReturns(chunk) };
}

/** A serial console ends its lines with CRLF. */
function stripCarriageReturns(text: string): string {
  return text.replaceAll('\r', '');
}
