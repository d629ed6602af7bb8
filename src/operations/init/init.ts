// `init`: writes a new manifest, and gives its project a lab.
import { dirname } from 'node:path';
import { ok, type Result } from '../../core/errors/result.ts';
import { createNewFiles, directories } from '../../lab/compose.ts';
import type { OperationContext } from '../../lab/context.ts';
import { initProject, labOption, type LabQuery, selectLab } from '../../lab/selection/selection.ts';
import { resolvePath } from '../../lab/working-directory.ts';
import type { Companion } from './companions.ts';
import type { DevSource } from './dev.ts';
import type { InventorySource } from './inventory.ts';
import { defaultFile, type InitRequest, type NewManifest } from './new-manifest.ts';
import type { PresetSource } from './preset.ts';
import type { VagrantSource } from './vagrantfile.ts';

export type Source = PresetSource | DevSource | InventorySource | VagrantSource;

export interface InitResult {
  /** As the user has named it, or relative to the working directory. */
  readonly file: string;
  /** Absolute. */
  readonly path: string;
  readonly source: Source;
  /** Null if an existing manifest stays as it is. */
  readonly written: Written | null;
}

interface Written extends Selectors {
  readonly replaces: boolean;
  readonly companions: readonly Companion[];
  /** The lab that the project has got, if it is new. */
  readonly newLab: string | null;
  /** The value of `--remote`, unless the lab remembers it. */
  readonly remote: string | null;
}

interface Selectors {
  /** The values of `-f` and `--lab` with which a command finds the new manifest. */
  readonly manifestOptions: Pick<LabQuery, 'file' | 'lab'>;
  /** The value of `--lab` with which a command that takes no `-f` finds the lab. */
  readonly labName: string | null;
}

export async function init(request: InitRequest, context: OperationContext): Promise<Result<InitResult>> {
  const file = request.file ?? defaultFile(request.preset, context);
  const resolved = resolvePath(context, file);
  if (!resolved.ok) return resolved;
  const path = resolved.value;
  const manifest = await buildManifest(request, context, path);
  if (!manifest.ok) return manifest;
  const { text, source, replaces = false } = manifest.value;
  if (text === null) return ok({ file, path, source, written: null });

  const { env, cwd, environment, labOptions } = context;
  const location = { env, cwd, home: environment.home, lab: labOptions?.lab ?? null };
  const server = labOptions?.remote ?? null;
  const { writeCompanions } = await import('./companions.ts');
  const companions: Companion[] = [];
  const create = async (): Promise<Result<unknown>> => {
    const files = createNewFiles();
    const created = await writeCompanions(files, dirname(path), manifest.value);
    if (!created.ok) return created;
    companions.push(...created.value);
    return files[replaces ? 'replace' : 'create'](path, text);
  };
  const lab = await initProject(location, { path, server, create });
  if (!lab.ok) return lab;
  const newLab = lab.value.isNew ? lab.value.name : null;
  const remote = lab.value.remote?.isRecorded === true ? null : server;
  const selectors = await findSelectors({ ...location, file: request.file, allowNew: true }, { file, path });
  return ok({ file, path, source, written: { replaces, companions, newLab, remote, ...selectors } });
}

async function buildManifest(
  request: InitRequest,
  context: OperationContext,
  path: string,
): Promise<Result<NewManifest<Source>>> {
  const { preset, from } = request;
  if (preset === 'dev') return (await import('./dev.ts')).manifestOfProject(request, context, path);
  if (from === null) return (await import('./preset.ts')).manifestOfPreset(request, context);
  return (await import('./conversion.ts')).convertedManifest(request, context, { from, manifest: path });
}

async function findSelectors(query: LabQuery, { file, path }: Pick<InitResult, 'file' | 'path'>): Promise<Selectors> {
  const usual = await selectLab(query);
  const isFound = usual.ok && directories.realPath(usual.value.lab.manifest ?? '/') === directories.realPath(path);
  const complete = isFound ? query : { ...query, file };
  const selected = await selectLab(complete);
  const labName = selected.ok ? await labOption(selected.value.lab, complete) : query.lab;
  const lab = selected.ok && selected.value.lab.selectedBy === 'name' ? labName : query.lab;
  return { manifestOptions: { file: complete.file, lab }, labName };
}
