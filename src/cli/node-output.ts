// Streams the output of a command or script that runs on several nodes.
import type { OutputSink } from '../lab/context.ts';
import type { Caller } from '../operations/render.ts';
import { LinePrefixer } from '../ui/progress.ts';
import type { CommandOutcome, Invocation } from './command.ts';
import { streamOutput } from './streaming.ts';

/** Starts `run` and streams its output, with each line prefixed by its node name. Structured output has it in the result. */
export function withNodeOutput(
  invocation: Invocation,
  { labelSingleNode }: { readonly labelSingleNode: boolean },
  run: (caller: Caller) => Promise<CommandOutcome>,
): CommandOutcome | Promise<CommandOutcome> {
  if (invocation.global.format !== 'text') return run(invocation);
  return streamOutput((channel) => {
    const prefixers = new Map<string, LinePrefixer>();
    const onOutput: OutputSink = ({ node, nodeCount, from, text }) => {
      if (!labelSingleNode && nodeCount === 1) return channel.send({ to: from, text });
      const prefixer = prefixers.get(`${from} ${node}`) ?? new LinePrefixer(`${node} | `);
      prefixers.set(`${from} ${node}`, prefixer);
      const lines = prefixer.add(text);
      return lines === '' ? Promise.resolve() : channel.send({ to: from, text: lines });
    };
    return run({ ...invocation, onOutput }).finally(() => {
      for (const [key, prefixer] of prefixers) {
        const text = prefixer.end();
        if (text !== '') void channel.send({ to: key.startsWith('stdout') ? 'stdout' : 'stderr', text });
      }
    });
  });
}
