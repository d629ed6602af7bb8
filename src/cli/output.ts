// Writes the outcome of a command in the requested format and chooses the exit status.
import type { Writable } from 'node:stream';
import { classifyWriteError, unreachable, type WriteOutcome } from '../core/base/primitives.ts';
import { oneLine } from '../core/base/text.ts';
import { fitToTerminal, type TextDestination } from '../core/base/wrap.ts';
import { exitCodes } from '../core/errors/classes.ts';
import { failure, type Failure } from '../core/errors/result.ts';
import type { Streams } from '../lab/environment.ts';
import {
  commandFailureJson,
  type CommandFailureJson,
  failureLines,
  type InvocationOptions,
  splitAlternatives,
} from '../ui/errors.ts';
import { escapeForTerminal, escapeKeepingColor, jsonText } from '../ui/format.ts';
import { type FailedOutcome, failedOutcomeJson, type Output } from '../ui/outcomes.ts';
import type { CommandOutcome, OutputFormat, StreamOutcome } from './command.ts';

export interface Presentation {
  readonly format: OutputFormat;
  readonly streams: Streams;
  readonly commandOptions: InvocationOptions;
  readonly color: boolean;
  /** Overrides the exit status of every failure. */
  readonly failureExit: number | null;
}

/**
 * Prints the outcome of a command and returns the exit status. With `--json` or `--yaml`, stdout receives exactly one
 * value, whether the command succeeded or failed.
 */
export async function present(outcome: CommandOutcome, presentation: Presentation): Promise<number> {
  switch (outcome.kind) {
    case 'passed_through':
      return outcome.exit;
    case 'stream':
      return presentStream(outcome, presentation);
    case 'result':
      for (const text of outcome.warnings ?? []) presentation.streams.stderr.write(`warning: ${oneLine(text)}\n`);
      return exitAfterWrite(await writeResult(outcome, presentation), outcome.exit, presentation);
    case 'failed':
      return presentFailure(outcome, presentation);
    default:
      return unreachable(outcome);
  }
}

/** Writes a message or report, wrapped if the stream is a terminal. */
export function writeAll(stream: Writable & TextDestination, text: string): Promise<WriteOutcome> {
  return writeVerbatim(stream, fitToTerminal(text, stream));
}

/** Writes text and waits until the stream has accepted all of it. */
async function writeVerbatim(stream: Writable, text: string): Promise<WriteOutcome> {
  // A short write to a full device reports no error. Writing the last character separately exposes the failure.
  const head = await writeOnce(stream, text.slice(0, -1));
  return head === 'written' ? writeOnce(stream, text.slice(-1)) : head;
}

function writeOnce(stream: Writable, text: string): Promise<WriteOutcome> {
  if (stream.errored !== null) return Promise.resolve(classifyWriteError(stream.errored));
  if (stream.destroyed) return Promise.resolve('unread');
  return new Promise((resolve) => {
    stream.write(text, (error) => {
      resolve(error === null || error === undefined ? 'written' : classifyWriteError(error));
    });
  });
}

async function presentStream({ chunks, end, stop }: StreamOutcome, presentation: Presentation): Promise<number> {
  let writeStatus: WriteOutcome = 'written';
  const { untilReaderCloses } = await import('./streaming.ts');
  for await (const { to, text } of stop === undefined
    ? chunks
    : untilReaderCloses(chunks, presentation.streams.stdout)) {
    const written = await writeVerbatim(presentation.streams[to], escapeForTerminal(text));
    if (written === 'written') continue;
    if (written !== 'unread') writeStatus = written;
    // Other work runs to completion even if its output cannot be written.
    if (stop !== undefined) break;
  }
  stop?.();
  return exitAfterWrite(writeStatus, await present(await end(), presentation), presentation);
}

async function presentFailure(outcome: FailedOutcome, presentation: Presentation): Promise<number> {
  const failed = failedOutcomeJson(outcome, presentation.commandOptions);
  const { report } = outcome;
  // A partial or cancelled status is more specific than the error class.
  const error = report === null || report.status === 'error' ? failed.error : report.status;
  // The report has more detailed `failures` and `nodes`, so its keys take precedence.
  const json = { ...failed, error, ...(typeof report?.json === 'object' ? report.json : {}) };
  const written = await writeResult({ json, text: report?.text ?? '' }, presentation);
  const { failures } = commandFailureJson(
    [...outcome.failures, ...outputFailures(written)],
    presentation.commandOptions,
  );
  const ways = splitAlternatives(failed.next, outcome.failures, presentation.commandOptions);
  await writeFailures(failures, ways, presentation);
  return outcome.exit ?? presentation.failureExit ?? exitCodes[error];
}

/** Returns `exit` unless the output could not be written, which is reported as a failure. */
async function exitAfterWrite(written: WriteOutcome, exit: number, presentation: Presentation): Promise<number> {
  if (typeof written === 'string') return exit;
  const writeFailure = commandFailureJson(outputFailures(written), presentation.commandOptions);
  await writeFailures(writeFailure.failures, [writeFailure.next], presentation);
  return presentation.failureExit ?? exitCodes[writeFailure.error];
}

function outputFailures(written: WriteOutcome): readonly Failure[] {
  return typeof written === 'string' ? [] : [failure('output_failed', { code: written.lost })];
}

async function writeResult(output: Output, { format, streams, color }: Presentation): Promise<WriteOutcome> {
  switch (format) {
    case 'text': {
      if (output.text === '') return 'written';
      const write = output.verbatim === true ? writeVerbatim : writeAll;
      return write(streams.stdout, `${escapeKeepingColor(output.text, color)}\n`);
    }
    case 'json':
      return writeVerbatim(streams.stdout, jsonText(output.json));
    case 'yaml': {
      const { yamlText } = await import('../ui/yaml.ts');
      return writeVerbatim(streams.stdout, yamlText(output.json));
    }
    default:
      return unreachable(format);
  }
}

async function writeFailures(
  failures: CommandFailureJson['failures'],
  ways: readonly (readonly string[])[],
  { streams }: Presentation,
): Promise<void> {
  await writeAll(streams.stderr, `${escapeForTerminal(failureLines(failures, ...ways).join('\n'))}\n`);
}
