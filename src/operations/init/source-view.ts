import type { CommandFormatter } from '../../core/errors/classes.ts';

/** The part of the output of `init` that depends on the source of the manifest. */
export interface SourceText {
  /** Follows the name of the file, in parentheses. */
  readonly origin: string;
  readonly exit: number;
  readonly json: object;
  readonly lines: readonly string[];
  readonly warnings?: readonly string[];
  /** The command lines to suggest, in place of `plan` and `up`. */
  readonly next?: (run: CommandFormatter) => readonly string[];
}
