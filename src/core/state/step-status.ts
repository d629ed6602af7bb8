// The progress and the error of a step, which the resource that it acts on shares.
import * as z from 'zod';
import { flag, type Infer, nonNegativeInt, text } from '../base/schema.ts';

export type FailedCommand = Infer<typeof failedCommandSchema>;
const failedCommandSchema = z.lazy(() =>
  z.strictObject({
    name: text,
    argv: z.array(text),
    exitStatus: nonNegativeInt.nullable(),
    signal: text.nullable(),
    timedOut: flag,
    /** The end of stderr: at most 20 lines and 4 KiB. */
    stderr: text,
  }),
);

export type StepError = Infer<typeof stepErrorSchema>;
export const stepErrorSchema = z.strictObject({ reason: text, message: text, command: failedCommandSchema.nullable() });

/**
 * A `claimed` step is selected to run, but its effect has not started. A step is committed as `running` before its
 * effect starts. A `lost` step was interrupted.
 */
export type StepState = Infer<typeof stepStateSchema>;
export const stepStateSchema = z.enum(['pending', 'claimed', 'running', 'complete', 'error', 'lost']);
