// The definition of a warning, and the fields that several warnings share.
import { describeFailures } from '../errors/catalog.ts';
import type { CommandFormatter } from '../errors/classes.ts';
import type { Failure } from '../errors/result.ts';

export interface WarningText<Fields> {
  /**
   * Must pass every command that it suggests to `run`, which adds the options that select the lab. A command that the
   * message does not quote is printed on its own line.
   */
  readonly message: (fields: Fields, run: CommandFormatter) => string;
  /** What the warning means and what to do about it, in one or two sentences for the `explain` command. */
  readonly explanation: string;
}

/** Defines a reason code with its fields. */
export function defineWarning<Fields = object>(
  message: WarningText<Fields>['message'],
  explanation: string,
): WarningText<Fields> {
  return { message, explanation };
}

export interface OnNode {
  readonly node: string;
}

/** The failures that the command tolerated. */
export interface Caused {
  readonly causes: readonly Failure[];
}

export function describeCauses({ causes }: Caused, run: CommandFormatter): string {
  return describeFailures(causes, run);
}
