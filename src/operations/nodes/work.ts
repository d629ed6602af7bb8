import { commandLine, withoutApproval } from '../../core/commands/lines.ts';
import { fail, failure, type Result } from '../../core/errors/result.ts';
import { destroy, previewDestruction, purge } from '../../engine/lifecycle/destroy.ts';
import { restart, resume, start, stop, suspend } from '../../engine/lifecycle/lifecycle.ts';
import type { StateRequest } from '../../engine/runtime/ports.ts';
import type { OperationContext } from '../../lab/context.ts';
import type { LabPorts } from '../../lab/environment.ts';
import { requireProjectShares } from '../../lab/moved-shares.ts';
import { protectedByManifest, readPendingProtection } from '../../lab/pending-protection.ts';
import { changingLab, inLab } from '../implement.ts';
import type { LabRequest } from '../specs.ts';
import { previewStop } from './stop-preview.ts';
import { unprotect, unprotectDisk } from './unprotect.ts';

/** For the commands that lack these options. */
const unset = { force: false, yes: false, deletePersistent: false, expectPlan: null };

export const work = {
  ...changingLab({
    start: starting(start),
    stop: (ports, request) => stop(ports, { ...unset, ...request }),
    restart: starting(restart),
    suspend: (ports, request) => suspend(ports, { ...unset, ...request }),
    resume: (ports, request) => resume(ports, { ...unset, ...request }),
    destroy: deleting('destroy', destroy),
    purge: deleting('purge', purge),
  }),
  ...inLab({
    'stop preview': (ports, request) => previewStop(ports, { ...unset, ...request }),
    'destroy preview': deleting('destroy', (ports, request) =>
      previewDestruction(ports, { command: 'destroy', request }),
    ),
    'purge preview': deleting('purge', (ports, request) => previewDestruction(ports, { command: 'purge', request })),
    async unprotect(ports, { disk, ...request }, context) {
      if (disk !== null) return unprotectDisk(ports, { ...request, path: disk });
      return unprotect(ports, { ...request, protectedNodes: await protectedByManifest(ports, context) });
    },
  }),
};

function starting(run: typeof start) {
  return async (ports: LabPorts, request: LabRequest<'start'>, context: OperationContext): ReturnType<typeof start> => {
    const shared = await requireProjectShares(context, request.scope);
    return shared.ok ? run(ports, { ...unset, ...request }) : shared;
  };
}

/** Adds the protection and the persistence that the manifest has, and `up` has not applied yet. */
function deleting<Value>(
  command: 'destroy' | 'purge',
  run: (ports: LabPorts, request: StateRequest) => Promise<Result<Value>>,
) {
  return async (
    ports: LabPorts,
    request: LabRequest<typeof command>,
    context: OperationContext,
  ): Promise<Result<Value>> => {
    const { scope, ignoreManifest, ignoresProtection } = request;
    const change = { ...unset, ...request };
    if (ignoreManifest) return run(ports, change);
    const pending = await readPendingProtection(ports, { scope, context });
    if (pending.ok)
      return run(ports, { ...change, ...pending.value, ...(ignoresProtection && { protectedNodes: [] }) });
    const override = commandLine(command, { ...withoutApproval(change), ignoreManifest: true });
    return fail(failure('protection_not_checked', { command, override }), ...pending.failures);
  };
}
