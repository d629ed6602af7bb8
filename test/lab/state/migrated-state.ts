import type { LabState } from '../../../src/core/state/model.ts';
import { toStored } from '../../../src/core/state/stored-format.ts';
import { parseState } from './parse-state.ts';

/** The state that results if an earlier release has stored this one under the given format number. */
export function migratedFrom(schema: number, state: LabState): LabState {
  return { ...parseState(JSON.stringify({ ...toStored(state), schema })), schema: state.schema };
}
