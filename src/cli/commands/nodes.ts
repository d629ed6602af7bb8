import { type Failed, usageError } from '../../core/errors/result.ts';
import { noServer } from '../../lab/selection/selection.ts';
import { perform } from '../../operations/perform.ts';
import type { CallName } from '../../operations/specs.ts';
import type { HandWritten, Invocation } from '../command.ts';

export const commands: HandWritten = {
  stop(request, invocation) {
    if (!request.allLabs) return perform('stop', request, invocation);
    return findConflict('stop --all-labs', invocation) ?? perform('stop --all-labs', request, invocation);
  },
  purge(request, invocation) {
    if (!request.missing) return perform('purge', request, invocation);
    return findConflict('purge --missing', invocation) ?? perform('purge --missing', request, invocation);
  },
};

function findConflict(name: CallName, { arguments: names, options, global }: Invocation): Failed | null {
  const { lab, home, remote = noServer } = global;
  const given = {
    'node names': names.length > 0,
    '--lab': lab !== undefined,
    '--home': home !== null,
    '--remote': remote !== noServer,
    '--expect-plan': options.expectPlan !== undefined,
    '--ignore-manifest': options.ignoreManifest === true,
  };
  const [conflict] = Object.entries(given).find(([, isGiven]) => isGiven) ?? [];
  return conflict === undefined ? null : usageError(`${name} selects its own labs on this machine; omit ${conflict}`);
}
