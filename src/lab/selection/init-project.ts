// Gives the manifest that `init` writes its lab.
import { dirname } from 'node:path';
import { ok, type Result } from '../../core/errors/result.ts';
import { directories } from '../compose-state.ts';
import type { SelectedLab } from '../environment.ts';
import { registerLab, rememberServer, requireClaimable } from './claims.ts';
import { type LabQuery, selectLab } from './rule.ts';
import { locateLab } from './server.ts';

interface NewProject {
  readonly path: string;
  /** The value of `--remote`, which the lab remembers unless it is on another machine. */
  readonly server: string | null;
  /** Writes the manifest at `path`. */
  readonly create: () => Promise<Result<unknown>>;
}

/** The manifest's directory becomes a project, even inside another project. `isNew` is set if it got a new lab. */
export async function initProject(
  location: Pick<LabQuery, 'env' | 'cwd' | 'home' | 'lab'>,
  project: NewProject,
): Promise<Result<SelectedLab & { readonly isNew: boolean }>> {
  const { path, server, create } = project;
  const opened = { project: directories.realPath(dirname(path)), name: null, identity: null };
  const selected = await selectLab({ ...location, file: path, opened, allowNew: true });
  if (!selected.ok) return selected;
  const { labs, lab: wanted } = selected.value;
  const allowed = requireClaimable(labs, wanted);
  const created = allowed.ok ? await create() : allowed;
  if (!created.ok) return created;
  const lab = await registerLab(labs, wanted);
  if (!lab.ok) return lab;
  if (lab.value === null) return initProject(location, { ...project, create: () => Promise.resolve(created) });
  const located = server === null ? ok(lab.value) : await locateLab(lab.value, { env: labs.env, server });
  const remembered = located.ok ? await rememberServer(located.value) : located;
  return ok({ ...(remembered.ok ? remembered.value : lab.value), isNew: wanted.newProject !== undefined });
}
