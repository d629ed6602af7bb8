// The text of a state file. A commit builds the same file from bytes.
import type { Sha256 } from '../../src/core/base/primitives.ts';
import type { LabState } from '../../src/core/state/model.ts';
import { checksumPrefix, stateJson } from '../../src/core/state/serialize.ts';

export function encodeStateFile(state: LabState, sha256: Sha256): string {
  const json = stateJson(state);
  return `${checksumPrefix(sha256(json))}${json.slice(1)}\n`;
}
