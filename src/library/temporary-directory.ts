// The directory of a temporary lab, and the reaper that guards it.
// Node.js 12 has no `fs/promises`, and must be able to load the library to learn that it is too old.
import { promises as fs } from 'node:fs';
import { tmpdir } from 'node:os';
import { join, resolve } from 'node:path';
import type { ReapRequest } from '../operations/worker-protocol.ts';
import { attempt } from './error.ts';
import { type Reaper, startReaper } from './reaper.ts';

export interface TemporaryDirectory {
  readonly home: string;
  readonly reaper: Reaper | null;
}

interface DirectorySettings {
  readonly location: Pick<ReapRequest, 'cwd' | 'remote'>;
  readonly env: NodeJS.ProcessEnv;
  readonly disposeOnExit: boolean;
}

export async function createDirectory({
  location,
  env,
  disposeOnExit,
}: DirectorySettings): Promise<TemporaryDirectory> {
  const { cwd, remote } = location;
  const prefix = join(resolve(cwd, env['TMPDIR'] || tmpdir()), 'paddock-temporary-');
  const home = await attempt('path_unusable', 'cannot create a temporary lab', () => fs.mkdtemp(prefix));
  if (!disposeOnExit) return { home, reaper: null };
  try {
    const problem = 'cannot start the process for disposeOnExit';
    return { home, reaper: await attempt('internal_error', problem, () => startReaper({ cwd, remote, home }, env)) };
  } catch (error) {
    await removeDirectory({ home, reaper: null });
    throw error;
  }
}

export async function removeDirectory({ home, reaper }: TemporaryDirectory): Promise<void> {
  await attempt('path_unusable', 'cannot delete the temporary lab', () =>
    fs.rm(home, { recursive: true, force: true }),
  );
  reaper?.dismiss();
}
