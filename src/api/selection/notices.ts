// Tells the user that a command uses a lab that the directory does not clearly own, or that it misses one.
import { dirname } from 'node:path';
import { plainCommand } from '../../core/errors/catalog.ts';
import type { Event } from '../../core/events.ts';
import { standingOf } from '../../core/plan/lab-use.ts';
import type { CallName } from '../../core/traits.ts';
import { warning } from '../../core/warnings/catalog.ts';
import { directories, labRegistry } from '../compose.ts';
import type { SelectedLab } from '../environment.ts';
import { conversionSourceIn } from './conversion-hint.ts';
import type { Facts } from './facts.ts';
import { currentDirectory } from './project.ts';
import type { ProjectConflict } from './refusal.ts';
import type { LabQuery } from './select-lab.ts';

interface Call extends Pick<LabQuery, 'env' | 'cwd' | 'file'> {
  readonly command: CallName;
  readonly notify: (event: Event) => Promise<void>;
}

export async function warnOfUse(
  { name, home, project, manifest }: SelectedLab,
  { facts, conflict, isSession }: { facts: Facts; conflict: ProjectConflict | null; isSession: boolean },
  { command, cwd, file, notify }: Call,
): Promise<void> {
  const about = { lab: name ?? '', owner: project ?? '' };
  if (conflict !== null && (manifest !== null || isSession || standingOf(facts) === 'stranger')) {
    if (conflict.move !== undefined) {
      const attach = plainCommand(['attach', conflict.move.selectedLab, conflict.directory]);
      const fate = conflict.owner === conflict.directory ? 'was replaced' : 'no longer exists';
      await notify({
        kind: 'note',
        text: `note: ${conflict.owner} ${fate}. If this is the same project, run: ${attach}`,
      });
    }
    const { separateLab, isOwnerGone } = conflict;
    return notify({
      kind: 'warning',
      node: null,
      warning: warning('lab_of_other_project', { ...about, separateLab, isOwnerGone }),
    });
  }
  // Without a manifest or a state, `up` only fails or offers a new project.
  if (file !== null || cwd === null || command === 'plan') return;
  if (command === 'up' && (await labRegistry.contents(home)) === 'nothing') return;
  const convertFrom = conversionSourceIn(cwd) ?? null;
  await notify({ kind: 'warning', node: null, warning: warning('outside_project', { ...about, convertFrom }) });
}

/** The directory that a new clone has replaced may still exist, and its user may expect it to keep the lab. */
export async function noteTakeover(before: SelectedLab, after: SelectedLab, { notify }: Call): Promise<void> {
  const { name, project, identity = null } = before;
  const original = identity === (after.identity ?? null) ? null : currentDirectory({ project, identity });
  if (original === null || original === project) return;
  const attach = plainCommand(['attach', name ?? '', original]);
  await notify({
    kind: 'note',
    text: `note: lab ${name ?? ''} now belongs to this clone. To return it, run: ${attach}`,
  });
}

/** A new checkout with a separate lab would otherwise hide the labs of the directory that it has replaced. */
export async function noteEarlierLabs(lab: SelectedLab, { env, notify }: Call): Promise<void> {
  if (lab.manifest === null || (lab.selectedBy !== 'directory' && lab.isNearest !== true)) return;
  const directory = directories.realPath(dirname(lab.manifest));
  const labs = await labRegistry.read(env);
  for (const other of labs.ok ? labs.value : []) {
    if (other.name === lab.name || other.project !== directory) continue;
    if (currentDirectory(other) !== null || (await labRegistry.contents(other.home)) !== 'data') continue;
    const purge = plainCommand(['purge', '--lab', other.name]);
    const attach = plainCommand(['attach', other.name, directory]);
    await notify({
      kind: 'note',
      text: `note: lab ${other.name} belongs to an earlier directory at ${directory}, and may still be running. If this is the same project, run: ${attach}`,
    });
    await notify({ kind: 'note', text: `note: if you no longer need the data of lab ${other.name}, run: ${purge}` });
  }
}
