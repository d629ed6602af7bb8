// Warnings are values, as failures are: a reason code with typed fields. Only the user interface turns them into text.
import type { CommandFormatter } from '../errors/classes.ts';
import { archiveWarningTexts } from './archive.ts';
import { diskWarningTexts } from './disks.ts';
import { guestWarningTexts } from './guest.ts';
import { handlerWarningTexts } from './handlers.ts';
import { internetWarningTexts } from './internet.ts';
import { labWarningTexts } from './lab.ts';
import { shareWarningTexts } from './shares.ts';
import { vmWarningTexts } from './vm.ts';

/**
 * Each entry formats one reason code, and its first parameter declares the fields. A message must pass every command
 * that it suggests to its second parameter, which adds the options that select the lab. A command that the message
 * does not quote is printed on its own line.
 */
const warningTexts = {
  ...labWarningTexts,
  ...vmWarningTexts,
  ...diskWarningTexts,
  ...archiveWarningTexts,
  ...shareWarningTexts,
  ...guestWarningTexts,
  ...handlerWarningTexts,
  ...internetWarningTexts,
};

export type WarningReason = keyof typeof warningTexts;

type WarningFields<R extends WarningReason> = (typeof warningTexts)[R] extends (fields: infer F, run: never) => string
  ? F
  : never;

export type Warning = { readonly [R in WarningReason]: { readonly reason: R } & WarningFields<R> }[WarningReason];

/** Creates a warning. The compiler checks the fields against the reason. */
export function warning<R extends WarningReason>(reason: R, fields: WarningFields<R> & object): Warning {
  return { ...fields, reason } as Warning;
}

export interface DescribedWarning {
  readonly reason: WarningReason;
  readonly message: string;
  /** The command lines that the message suggests, in its order. */
  readonly next: readonly string[];
}

export function describeWarning(described: Warning, format: CommandFormatter): DescribedWarning {
  // The compiler cannot see that the entry for a reason takes the fields of that reason.
  const text = warningTexts[described.reason] as (fields: Warning, run: CommandFormatter) => string;
  const next: string[] = [];
  const message = text(described, (command) => {
    const line = format(command);
    next.push(line);
    return line;
  });
  return { reason: described.reason, message, next };
}
