// Opens the lab that a clone or an import fills, and gives it what is outside the disks: passwords and accepted access.
import { dirname, join } from 'node:path';
import { ok, type Result } from '../../core/errors/result.ts';
import { copyPasswords } from '../../lab/adapters.ts';
import { findRehearsal, markRehearsal, rehearsalPath } from '../../lab/ansible/rehearsal.ts';
import { acceptedAccess, directories } from '../../lab/compose.ts';
import type { OperationContext } from '../../lab/context.ts';
import { labAt, type LabPorts } from '../../lab/environment.ts';
import { loadManifest } from '../../lab/manifest.ts';
import { findProject, readLabs } from '../../lab/selection/selection.ts';
import { withOwnEvents } from '../../lab/source-lab.ts';
import type { ChangeResult } from '../other-operations.ts';
import type { LabRequest } from '../specs.ts';
import { cloneLab } from './clone.ts';
import { importLab, type ImportReport } from './import.ts';
import { type NewLab, thisMachine, withNewLab } from './new-lab.ts';

export interface Cloned extends ChangeResult {
  /** The lab directory of the clone. */
  readonly home: string;
}

export async function cloneInto(
  source: LabPorts,
  { target, ...options }: LabRequest<'clone'>,
  context: OperationContext,
): Promise<Result<Cloned>> {
  const rehearsal = await findRehearsal(context);
  if (!rehearsal.ok) return rehearsal;
  const fill = async (ports: LabPorts): Promise<Result<Cloned>> => {
    const isTemporary = 'sibling' in target ? target.isTemporary : 'home' in target;
    const report = await cloneLab(source, withOwnEvents(ports, target, context), {
      ...options,
      isTemporary,
      copyFiles: () => copyPasswords(source.layout.home, ports.layout.home),
    });
    const accepted = await acceptedAccess.read(source.layout.home);
    if (report.ok && accepted.ok && accepted.value !== null)
      await acceptedAccess.write(ports.layout.home, accepted.value);
    if (report.ok && rehearsal.value !== null) await markRehearsal(ports, rehearsal.value);
    return report.ok ? ok({ report: report.value, scope: null, home: ports.layout.home }) : report;
  };
  if ('name' in target) {
    const { project = null, identity } = context.selected ?? {};
    return withNewLab(context, { name: target.name, project, identity, site: thisMachine(context) }, fill);
  }
  const home = 'home' in target ? target.home : join(dirname(source.layout.home), target.sibling);
  const ports = await context.contextOf(labAt(home)).ports();
  return ports.ok ? fill(ports.value) : ports;
}

export async function importInto(
  ports: LabPorts,
  request: LabRequest<'import'>,
  context: OperationContext,
): Promise<Result<ImportReport>> {
  const withLab = async <T>(create: () => Promise<Result<T>>): Promise<Result<T>> => {
    const lab = await importTarget(context);
    return lab === null ? create() : withNewLab(context, { ...lab, site: thisMachine(context) }, create);
  };
  const report = await importLab(ports, { ...request, withLab });
  if (!report.ok) return report;
  const manifest = await loadManifest(ports, { file: null, cwd: context.cwd });
  const rehearsal = manifest.ok ? rehearsalPath(manifest.value) : null;
  if (rehearsal !== null) await markRehearsal(ports, rehearsal);
  return report;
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
