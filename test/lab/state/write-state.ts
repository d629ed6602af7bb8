import { createHash } from 'node:crypto';
import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import type { Sha256 } from '../../../src/core/base/primitives.ts';
import type { LabState } from '../../../src/core/state/model.ts';
import { encodeStateFile } from '../../fakes/state-file.ts';
import type { Lab } from '../open-lab.ts';

const sha256 = ((text: string) => createHash('sha256').update(text).digest('hex')) as Sha256;

/**
 * Writes a modified copy of the latest state as a new version, for states that are slow to reach otherwise. No command
 * may be running in the lab.
 */
export function writeState(lab: Lab, change: (state: LabState) => LabState): void {
  const newest = lab.state();
  const version = newest.version + 1;
  const name = `${String(version).padStart(10, '0')}.json`;
  writeFileSync(join(lab.home, 'state', name), encodeStateFile({ ...change(newest), version }, sha256), {
    mode: 0o600,
  });
}
