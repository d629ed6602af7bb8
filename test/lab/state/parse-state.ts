import type { LabState } from '../../../src/core/state/model.ts';
import { migrate } from '../../../src/core/migrations/migrate.ts';
import { stateFormat } from '../../../src/core/migrations/state.ts';
import { fromStored, type StoredState } from '../../../src/core/state/stored-format.ts';

/** Maps the text of a state file to the model, without validation. `schema` remains the version in the file. */
export function parseState(text: string): LabState {
  const { checksum: _, ...stored } = JSON.parse(text);
  return fromStored({ ...migrate(stateFormat, stored), schema: stored.schema } as StoredState);
}
