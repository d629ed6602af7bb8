// The `clone` command, which copies a lab.
import { operations } from '../../api/operations.ts';
import { cloneOutcome } from '../../ui/results.ts';
import { type Command, suggestionContext } from '../command.ts';
import { changeRequest, flag, stepParallelOption, textOption } from '../options.ts';

export const cloneCommand: Command = {
  name: 'clone',
  summary: 'Copy the lab, with its running programs, into a new lab',
  details:
    'Pauses the nodes only to save them. The clone keeps their names and addresses on a network of its own, and gets new keys and host ports.',
  arguments: [{ name: 'name', required: true, variadic: false, description: 'Name of the new lab' }],
  options: [
    { flags: '--snapshot <name>', description: 'Clone this snapshot instead of the current state' },
    { flags: '--disk-only', description: 'Copy no memory; the nodes of the clone boot' },
    { flags: '--keep-clock', description: "Leave the guests' clocks at the time of the save" },
    {
      flags: '--writable-shares',
      description: "Share the source's writable directories instead of copying its checkouts",
    },
    stepParallelOption,
  ],
  examples: ['paddock clone experiment', 'paddock clone test-1 --snapshot installed'],
  showsProgress: true,
  async run(invocation) {
    const [name = ''] = invocation.arguments;
    const shared = changeRequest({ ...invocation, arguments: [] });
    if (!shared.ok) return shared;
    const request = {
      target: { name },
      snapshot: textOption(invocation, 'snapshot'),
      diskOnly: flag(invocation, 'diskOnly'),
      keepClock: flag(invocation, 'keepClock'),
      writableShares: flag(invocation, 'writableShares'),
      parallel: shared.value.parallel,
    };
    const cloned = await operations.clone(request, invocation);
    if (!cloned.ok) return cloned;
    // --lab would conflict with PADDOCK_HOME.
    const lab = invocation.env['PADDOCK_HOME'] === undefined ? name : null;
    return cloneOutcome(lab, cloned.value, suggestionContext(invocation));
  },
};
