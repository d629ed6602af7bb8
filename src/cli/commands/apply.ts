import { ok, type Result, usageError } from '../../core/errors/result.ts';
import { perform } from '../../operations/perform.ts';
import type { OptionsOf } from '../../operations/specs.ts';
import { type HandWritten, hasTerminal, type Invocation } from '../command.ts';

export const commands: HandWritten = {
  init: async (request, invocation) => (await import('../init.ts')).init({ ...invocation, request }),
  async up(request, invocation) {
    const fromLab = await chooseSource(request, invocation);
    return fromLab.ok ? perform('up', { ...request, fromLab: fromLab.value }, invocation) : fromLab;
  },
  provision: async (request, invocation) => (await import('../provision.ts')).provision(request, invocation),
  resize(request, invocation) {
    const hasNames = request.nodes !== null;
    if (request.all && hasNames) return usageError('resize takes node names or --all, not both');
    if (!request.all && !hasNames)
      return usageError('specify the nodes to resize, for example: paddock resize node-1, or: paddock resize --all');
    return perform('resize', request, invocation);
  },
};

/** Without `--from`, a new checkout on a terminal may choose the lab of another checkout. */
async function chooseSource(
  { fromLab, cache, yes, expectPlan }: OptionsOf<'up'>,
  invocation: Invocation,
): Promise<Result<string | null>> {
  if (fromLab !== null && cache === true) return usageError('up takes --from or --cache, not both');
  const isScripted = !hasTerminal(invocation) || yes || expectPlan !== null;
  if (fromLab !== null || isScripted || cache !== undefined) return ok(fromLab);
  return (await import('../offers.ts')).offerCopy(invocation);
}
