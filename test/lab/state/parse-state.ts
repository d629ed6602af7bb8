import type { LabState } from '../../../src/core/state/model.ts';
import { migrateState } from '../../../src/core/state/serialize.ts';
import { fromStored, type StoredState } from '../../../src/core/state/stored-format.ts';

/** Maps the text of a state file to the model, without validation. `schema` remains the version in the file. */
export function parseState(text: string): LabState {
  const { checksum: _, ...stored } = JSON.parse(text);
  return fromStored({ ...migrateState(stored), schema: stored.schema } as StoredState);
}
