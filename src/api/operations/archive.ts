// The operations that write a lab to an archive, and create the selected lab from an archive.
import type { Result } from '../../core/errors/result.ts';
import { runsOnControl } from '../../core/provision/trees.ts';
import type { ExportReport } from '../../engine/commands/copies/export.ts';
import type { ImportReport } from '../../engine/commands/copies/import.ts';
import { directories } from '../compose.ts';
import { type OperationContext, withPorts } from '../context.ts';
import { lastManifestPath, loadManifest } from '../manifest.ts';
import type { NewLab } from '../selection/new-lab.ts';
import { findProject } from '../selection/project.ts';
import { readLabs } from '../selection/records.ts';
import type { ChangeRequest } from './lifecycle.ts';
import { findRehearsal, markRehearsal, rehearsalPath } from '../ansible/rehearsal.ts';

interface ArchiveRequest extends Pick<ChangeRequest, 'parallel'> {
  /** Absolute. */
  readonly file: string;
}

export type { ImportReport };

export async function exportLab(
  request: ArchiveRequest & { readonly snapshot: string | null; readonly omitRetained?: boolean },
  context: OperationContext,
): Promise<Result<ExportReport>> {
  const engine = await import('../../engine/commands/copies/export.ts');
  return withPorts(context, async (ports) => {
    const { cwd, signal } = context;
    const manifest = await loadManifest(ports, { file: await lastManifestPath(ports, cwd), cwd });
    const steps = manifest.ok ? (manifest.value.desired.steps ?? []) : [];
    const controlSteps = steps.filter(runsOnControl).map(({ name }) => name);
    const rehearsal = await findRehearsal({}, context);
    const text =
      'note: an archive holds no manifest. To keep vm_ansible.local_tasks, use the imported lab with the same manifest';
    if (rehearsal.ok && rehearsal.value !== null) ports.events.emit({ kind: 'note', text });
    return engine.exportLab(ports, { ...request, controlSteps, signal });
  });
}

export async function importLab(
  request: ArchiveRequest & { readonly start: boolean; readonly bridge: boolean; readonly internet: boolean },
  context: OperationContext,
): Promise<Result<ImportReport>> {
  const engine = await import('../../engine/commands/copies/import.ts');
  const withLab = async <T>(create: () => Promise<Result<T>>): Promise<Result<T>> => {
    const lab = await importTarget(context);
    if (lab === null) return create();
    const { thisMachine, withNewLab } = await import('../selection/new-lab.ts');
    return withNewLab(context, { ...lab, site: thisMachine(context) }, create);
  };
  return withPorts(context, async (ports) => {
    const report = await engine.importLab(ports, { ...request, withLab, signal: context.signal });
    if (!report.ok) return report;
    const manifest = await loadManifest(ports, { file: null, cwd: context.cwd });
    const rehearsal = manifest.ok ? rehearsalPath(manifest.value) : null;
    if (rehearsal !== null) await markRehearsal(ports, rehearsal);
    return report;
  });
}

/** As with `up`, a new lab joins the caller's project. Returns null for a lab directory that the user chose. */
export async function importTarget({ selected, cwd, env }: OperationContext): Promise<NewLab | null> {
  if (selected === undefined || selected.name === null || selected.selectedBy === 'home') return null;
  const { name, project, newProject = null, selectedBy } = selected;
  const labs = await readLabs(env);
  const callers = labs.ok && cwd !== null ? await findProject(directories.realPath(cwd), labs.value) : null;
  const isOwn = selectedBy === 'directory' || callers === project;
  return { name, project: (isOwn ? project : null) ?? newProject, mayBeMain: true };
}
