import { ok, type Result } from '../../core/errors/result.ts';
import { perform } from '../../operations/perform.ts';
import type { OptionsOf } from '../../operations/specs.ts';
import { type HandWritten, hasTerminal, type Invocation } from '../command.ts';

export const commands: HandWritten = {
  async up(request, invocation) {
    const fromLab = await chooseSource(request, invocation);
    return fromLab.ok ? perform('up', { ...request, fromLab: fromLab.value }, invocation) : fromLab;
  },
  provision: async (request, invocation) => (await import('../provision.ts')).provision(request, invocation),
};

/** Without `--from`, a new checkout on a terminal may choose the lab of another checkout. */
async function chooseSource(
  { fromLab, cache, yes, expectPlan }: OptionsOf<'up'>,
  invocation: Invocation,
): Promise<Result<string | null>> {
  const isScripted = !hasTerminal(invocation) || yes || expectPlan !== null;
  if (fromLab !== null || isScripted || cache !== undefined) return ok(fromLab);
  return (await import('../offers.ts')).offerCopy(invocation);
}
