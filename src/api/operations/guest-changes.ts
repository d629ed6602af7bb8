// The operation of `paddock changes`.
import type { ChangesReport } from '../../core/changes/report.ts';
import { type Result, usageError } from '../../core/errors/result.ts';
import type { ChangesOptions } from '../../engine/commands/guests/changes.ts';
import { type OperationContext, withPorts } from '../context.ts';
import { type NodesRequest, selectNodes } from './nodes.ts';

interface ChangesRequest extends NodesRequest, ChangesOptions {
  /** The caller wants a comparison, even if only `save` is set. */
  readonly compare?: boolean;
}

export async function findGuestChanges(
  request: ChangesRequest,
  context: OperationContext,
): Promise<Result<ChangesReport>> {
  const { save, since, until, compare, all, patch, showPrivate, ignore = [] } = request;
  const { recordNamePattern } = await import('../../core/changes/record.ts');
  if (save !== undefined && until !== undefined)
    return usageError('--save records the running guests, so it cannot be used with --until');
  if (save !== undefined && !recordNamePattern.test(save)) {
    const problem = `invalid record name ${JSON.stringify(save)}. Use up to 64 letters, digits and underscores, with . + or - between them`;
    return usageError(problem);
  }
  const scope = await selectNodes(request, context);
  if (!scope.ok) return scope;
  const compares = [
    save === undefined,
    since !== undefined,
    compare,
    all,
    patch,
    showPrivate,
    ignore.length > 0,
  ].includes(true);
  const { findChanges } = await import('../../engine/commands/guests/changes.ts');
  return withPorts(context, (ports) =>
    findChanges(ports, { ...request, scope: scope.value, compares, signal: context.signal }),
  );
}
