// The directories of the model host's user. The model keeps its files in memory, but the record of accepted access and the
// rehearsal marker are real files in the lab directory. These paths are therefore temporary, and differ between workers.
import { randomUUID } from 'node:crypto';
import { realpathSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';

/** Exists only once a command has written a real file. */
export const modelRoot = join(realpathSync(tmpdir()), `paddock-model-${randomUUID().slice(0, 8)}`);
export const modelUserHome = `${modelRoot}/u`;
export const modelLabHome = `${modelUserHome}/.paddock`;
export const modelCache = `${modelUserHome}/.cache/paddock`;

export function removeModelRoot(): void {
  rmSync(modelRoot, { recursive: true, force: true });
}
