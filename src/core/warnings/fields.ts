// Fields that several warnings share.
import { describeFailures } from '../errors/catalog.ts';
import type { CommandFormatter } from '../errors/classes.ts';
import type { Failure } from '../errors/result.ts';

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
