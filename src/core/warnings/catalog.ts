// Warnings are values, as failures are: a reason code with typed fields. Only the user interface turns them into text.
import type { CommandFormatter } from '../errors/classes.ts';
import { archiveWarningTexts } from './archive.ts';
import { diskWarningTexts } from './disks.ts';
import type { WarningText } from './fields.ts';
import { guestWarningTexts } from './guest.ts';
import { handlerWarningTexts } from './handlers.ts';
import { internetWarningTexts } from './internet.ts';
import { labWarningTexts } from './lab.ts';
import { shareWarningTexts } from './shares.ts';
import { vmWarningTexts } from './vm.ts';

export const warningTexts = {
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

type WarningFields<R extends WarningReason> = Parameters<(typeof warningTexts)[R]['message']>[0];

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
  const text = warningTexts[described.reason] as WarningText<Warning>;
  const next: string[] = [];
  const message = text.message(described, (command) => {
    const line = format(command);
    next.push(line);
    return line;
  });
  return { reason: described.reason, message, next };
}
