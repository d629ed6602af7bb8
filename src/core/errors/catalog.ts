// Converts a failure into its message and suggested commands.
import { formatPosition } from '../base/primitives.ts';
import { oneLine, shellQuote } from '../base/text.ts';
import type { FailureClass, FailureText, RemainingChanges, NextCommand, CommandFormatter } from './classes.ts';
import { lockoutCommand } from './lockout.ts';
import { failureTexts } from './reasons.ts';
import type { Failure, Result } from './result.ts';

export interface DescribedFailure {
  readonly class: FailureClass;
  readonly reason: Failure['reason'];
  readonly message: string;
  readonly next: readonly NextCommand[];
  readonly left: RemainingChanges;
}

/** Joins the messages into one line, for use as the cause in another message. */
export function describeFailures(failures: readonly Failure[], format?: CommandFormatter): string {
  return failures.map((each) => describeFailure(each, format).message).join('; ');
}

/** Formats a failure. The message is always one line. */
export function describeFailure(failure: Failure, format: CommandFormatter = commandInThisLab): DescribedFailure {
  // The compiler cannot see that the entry for a reason takes the fields of that reason.
  const text = failureTexts[failure.reason] as FailureText<Failure>;
  const start = 'start' in failure ? [failure.start] : [];
  const startAdvice = 'start' in failure ? `. To start the stopped nodes unchanged, run ${format(failure.start)}` : '';
  const overrides = 'overrides' in failure ? failure.overrides : [];
  const overrideAdvice = overrides.map(({ nodes, image, isFromManifest }) =>
    oneLine(
      isFromManifest
        ? `${nodes.join(', ')}: created with the image ${image}. To keep the data, omit --image and unset PADDOCK_IMAGE`
        : `${nodes.join(', ')}: created with --image ${image}. To keep the data, repeat that option or set PADDOCK_IMAGE=${image}`,
    ),
  );
  const repair =
    'lockout' in failure && failure.lockout !== undefined ? [lockoutCommand(failure.node, failure.lockout)] : [];
  const source = failure.convertFrom;
  return {
    class: text.class,
    reason: failure.reason,
    message: [...overrideAdvice, text.message(sanitize(failure) as Failure, format)].join('. ') + startAdvice,
    next:
      source !== undefined
        ? [['init', '--from', source]]
        : [...overrides.map(({ next }) => next), ...repair, ...(text.next?.(failure) ?? []), ...start],
    left: failure.left ?? text.left,
  };
}

/** The message of a failure without its `FILE:LINE:COLUMN`, for a caller that names the place in its own way. */
export function messageWithoutPosition(failure: Failure): string {
  const { message } = describeFailure(failure);
  if (!('at' in failure) || typeof failure.at !== 'object') return message;
  return message.replace(`${oneLine(formatPosition(failure.at))}: `, '');
}

/** Formats a command without options that select a lab. */
export function plainCommand(command: NextCommand): string {
  return shellQuote(['paddock', ...command]);
}

/** For text that is stored, or built without the user's options. A full command line would select the wrong lab. */
function commandInThisLab(command: NextCommand): string {
  return `${shellQuote(command)} in this lab`;
}

/** Leaves room for a field that holds a path and several sentences of advice. */
const maxFieldLength = 1000;

/** Reduces every string to one line of limited length. Fields quote files and programs, which must not forge lines of output. */
function sanitize(value: unknown): unknown {
  if (typeof value === 'string') return truncate(oneLine(value));
  if (Array.isArray(value)) return value.map(sanitize);
  if (typeof value !== 'object' || value === null) return value;
  return Object.fromEntries(Object.entries(value).map(([key, field]) => [key, sanitize(field)]));
}

function truncate(text: string): string {
  const characters = Array.from(text);
  return characters.length <= maxFieldLength ? text : `${characters.slice(0, maxFieldLength - 1).join('')}…`;
}

/** Marks failures as having changed nothing. Use it for read-only stages and for commits that did not happen. */
export function markNothingChanged<T>(result: Result<T>): Result<T> {
  return result.ok ? result : { ok: false, failures: result.failures.map(markUnchanged) };
}

function markUnchanged(failure: Failure): Failure {
  // The new state version is visible even though it could not be synced.
  if (failure.reason === 'state_not_durable') return failure;
  // `unknown` stays: the VM's status was already unknown before the command ran.
  return failureTexts[failure.reason].left === 'known' ? { ...failure, left: 'nothing' } : failure;
}
