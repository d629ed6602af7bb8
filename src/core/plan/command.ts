// A command that a plan suggests, and its arguments.
import type { NodeName } from '../base/primitives.ts';
import type { NextCommand } from '../errors/classes.ts';

/** A command that brings nodes closer to the manifest. */
export interface PlanCommand {
  readonly verb: 'up' | 'reload' | 'resize' | 'recreate' | 'destroy';
  readonly scope: 'lab' | readonly NodeName[];
  /** `reload --shares`. */
  readonly shares?: boolean;
}

export function commandArguments({ verb, scope, shares }: PlanCommand): NextCommand {
  return [verb, ...(shares === true ? ['--shares'] : []), ...(scope === 'lab' ? [] : scope)];
}

/** The nodes that the command names. A command for the whole lab names none. */
export function namedNodes({ scope }: PlanCommand): readonly NodeName[] {
  return scope === 'lab' ? [] : scope;
}
