import { ok } from '../../core/errors/result.ts';
import { runsOnControl } from '../../core/provision/trees.ts';
import { removeIfEmpty } from '../../engine/copies/copy.ts';
import { findRehearsal } from '../../lab/ansible/rehearsal.ts';
import { lastManifestPath, loadManifest } from '../../lab/manifest.ts';
import { inLab } from '../implement.ts';
import { exportLab } from './export.ts';
import { cloneInto, importInto } from './targets.ts';

export const work = inLab({
  clone: cloneInto,
  async export(ports, request, context) {
    const { cwd } = context;
    const manifest = await loadManifest(ports, { file: await lastManifestPath(ports, cwd), cwd });
    const steps = manifest.ok ? (manifest.value.desired.steps ?? []) : [];
    const controlSteps = steps.filter(runsOnControl).map(({ name }) => name);
    const rehearsal = await findRehearsal(context);
    const text =
      'note: an archive holds no manifest. To keep vm_ansible.local_tasks, use the imported lab with the same manifest';
    if (rehearsal.ok && rehearsal.value !== null) ports.events.emit({ kind: 'note', text });
    return exportLab(ports, { ...request, controlSteps });
  },
  import: importInto,
  /** Removes what a failed clone or import has left, unless that is a usable lab. Returns true if nothing remains. */
  'remove if empty': async (ports) => ok(await removeIfEmpty(ports)),
});
