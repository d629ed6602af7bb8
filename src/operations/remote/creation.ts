// The operations that may create a lab on a server. This machine records the lab first, so that it is never forgotten.
import { ok, type Result } from '../../core/errors/result.ts';
import { labRegistry } from '../../lab/compose.ts';
import type { OperationContext } from '../../lab/context.ts';
import { labAt, type SelectedLab } from '../../lab/environment.ts';
import { copyPasswords } from '../../lab/remote/adapters.ts';
import { recordRemoval, recordUse, type RemoteLab, requireOwnName, requireSameLab } from '../../lab/remote/lab.ts';
import { locateLab } from '../../lab/selection/selection.ts';
import type { RequestOf, ResultOf } from '../call.ts';
import { type LabSite, withNewLab } from '../copies/new-lab.ts';
import { importTarget } from '../copies/targets.ts';
import { callServer } from './call.ts';

export async function up(
  lab: RemoteLab,
  request: RequestOf<'up'>,
  context: OperationContext,
): Promise<Result<ResultOf<'up'>>> {
  const run = (): Promise<Result<ResultOf<'up'>>> => callServer(lab, 'up', request, context);
  // Without a manifest, `up` creates no lab, and the server has not been recorded.
  if (lab.selected.remote?.isRecorded !== true) return run();
  const own = await requireOwnName(lab);
  if (own.ok) return whileClaimed(lab, run);
  // The project is free to choose another lab.
  if (own.failures.some(({ reason }) => reason === 'remote_lab_exists'))
    await labRegistry.removeRemote(lab.selected.home);
  return own;
}

export async function importLab(
  lab: RemoteLab,
  request: RequestOf<'import'>,
  context: OperationContext,
): Promise<Result<ResultOf<'import'>>> {
  const fill = (target: RemoteLab): Promise<Result<ResultOf<'import'>>> =>
    whileClaimed(target, () => callServer(target, 'import', request, context));
  const named = await importTarget(context);
  if (named !== null) return withNewLab(context, { ...named, site: serverSite(lab, context) }, fill);
  const own = await requireOwnName(lab);
  return own.ok ? fill(lab) : own;
}

export async function clone(
  lab: RemoteLab,
  { target: place, ...request }: RequestOf<'clone'>,
  context: OperationContext,
): Promise<Result<ResultOf<'clone'>>> {
  if ('sibling' in place) throw new Error('a client does not know the directories of its server');
  const site = serverSite(lab, context);
  const fill = (copy: RemoteLab): Promise<Result<ResultOf<'clone'>>> =>
    whileClaimed(copy, async () => {
      const target = { sibling: copy.record.name, isTemporary: 'home' in place };
      const cloned = await callServer(lab, 'clone', { ...request, target }, context);
      // After a lost connection, the server may have created the new lab.
      const mayExist = cloned.ok || (!copy.record.inUse && !lab.connection.isOpen);
      const copied = mayExist ? await copyPasswords(lab.selected.home, copy.selected.home) : ok(undefined);
      if (!cloned.ok) return cloned;
      return copied.ok ? ok({ ...cloned.value, home: copy.selected.home }) : copied;
    });
  const { project, identity } = lab.selected;
  if ('name' in place) return withNewLab(context, { name: place.name, project, identity, site }, fill);
  const copy = await site.open(labAt(place.home));
  return copy.ok ? fill(copy.value) : copy;
}

/** Gives up a new claim only if `create` fails and the same worker then shows that it has left nothing. */
async function whileClaimed<T>(lab: RemoteLab, create: () => Promise<Result<T>>): Promise<Result<T>> {
  const before = await requireSameLab(lab);
  const claimed = before.ok ? await recordUse(lab, before.value) : before;
  if (!claimed.ok) return claimed;
  const result = await create();
  // If this fails, a later command records the ID.
  const after = await lab.connection.askOpen('readLabId', lab.record.name);
  if (after.ok && after.value !== null) await recordUse(lab, after.value);
  if (result.ok || lab.record.inUse) return result;
  const exists = await lab.connection.askOpen('labExists', lab.record.name);
  if (exists.ok && !exists.value) await recordRemoval(lab);
  return result;
}

/** Places a new lab on the server of `source`. */
function serverSite(source: RemoteLab, context: OperationContext): LabSite<RemoteLab> {
  return {
    async open(lab: SelectedLab) {
      const located = await locateLab(lab, { ...context, server: source.record.server });
      if (!located.ok) return located;
      const target = { ...source, selected: located.value, record: located.value.remote ?? source.record };
      const own = await requireOwnName(target);
      return own.ok ? ok(target) : own;
    },
    async removeIfEmpty(target) {
      // After a lost connection, the earlier worker may still be creating the lab.
      if (!target.connection.isOpen) return false;
      const removed = await callServer(target, 'remove if empty', {}, context);
      return removed.ok && removed.value && (await labRegistry.removeRemote(target.selected.home)).ok;
    },
  };
}
