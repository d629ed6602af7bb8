// Error classes with their exit codes, and the structure of an entry in the error tables.

/** Scripts depend on these exit codes. */
export const exitCodes = {
  runtime: 1,
  usage: 2,
  capability: 3,
  conflict: 4,
  partial: 5,
  resource: 6,
  integrity: 7,
  cancelled: 130,
} as const;

export type FailureClass = keyof typeof exitCodes;

/** The changes that a failed command left behind: none, changes recorded in the state, or unknown changes. */
export type RemainingChanges = 'nothing' | 'known' | 'unknown';

/** A suggested command, as the arguments after `paddock`. The CLI adds the current `-f` and `--home` options. */
export type NextCommand = readonly string[];

/** Formats a suggested command as a command line. */
export type CommandFormatter = (command: NextCommand) => string;

/** How one reason code is classified and reported. */
export interface FailureText<Fields> {
  readonly class: FailureClass;
  /** The code describes a limitation that `doctor` reports, and no command fails with it. */
  readonly isWarning?: true;
  /** The changes that the failed command leaves behind by default. */
  readonly left: RemainingChanges;
  /**
   * What is wrong, then what to do. One line that starts in lower case and has no final period. `run` formats a command
   * line that is part of the sentence.
   */
  readonly message: (fields: Fields, run: CommandFormatter) => string;
  /** Suggested commands. They must work in the state that the failure leaves. */
  readonly next?: (fields: Fields) => readonly NextCommand[];
  /** From this index on, each suggested command is an alternative to the earlier commands. */
  readonly alternativesFrom?: number;
  /** One or two sentences for `paddock explain` and docs/reference/codes.md. */
  readonly explanation: string;
  /** Rules that a user meets only through this error, one sentence or two each. `paddock explain` lists them. */
  readonly details?: readonly string[];
  /** The commands that usually help, without the leading `paddock`. `paddock explain` shows them. */
  readonly commands?: readonly string[];
}

/** Defines a reason code with its fields. Unless `left` says otherwise, the failed command has changed nothing. */
export function defineError<Fields = object>(
  text: Omit<FailureText<Fields>, 'left'> & { readonly left?: RemainingChanges },
): FailureText<Fields> {
  return { left: 'nothing', ...text };
}
