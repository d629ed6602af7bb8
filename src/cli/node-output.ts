// Presents the output of a command or script that runs on several nodes.
import type { Result } from '../core/errors/result.ts';
import type { ProvisionReport } from '../core/report/reports.ts';
import type { OutputSink } from '../lab/context.ts';
import { failedOutcome, success } from '../ui/outcomes.ts';
import { LinePrefixer } from '../ui/progress.ts';
import type { CommandOutcome } from './command.ts';
import { streamOutput } from './streaming.ts';

/** Starts `run` and streams its output, with each line prefixed by its node name. */
export function streamNodeOutput(
  { labelSingleNode }: { readonly labelSingleNode: boolean },
  run: (onOutput: OutputSink) => Promise<CommandOutcome>,
): CommandOutcome {
  return streamOutput((channel) => {
    const prefixers = new Map<string, LinePrefixer>();
    const onOutput: OutputSink = ({ node, nodeCount, from, text }) => {
      if (!labelSingleNode && nodeCount === 1) return channel.send({ to: from, text });
      const prefixer = prefixers.get(`${from} ${node}`) ?? new LinePrefixer(`${node} | `);
      prefixers.set(`${from} ${node}`, prefixer);
      const lines = prefixer.add(text);
      return lines === '' ? Promise.resolve() : channel.send({ to: from, text: lines });
    };
    return run(onOutput).finally(() => {
      for (const [key, prefixer] of prefixers) {
        const text = prefixer.end();
        if (text !== '') void channel.send({ to: key.startsWith('stdout') ? 'stdout' : 'stderr', text });
      }
    });
  });
}

/** Converts a report to an outcome. If `summarize` returns a null exit status, the error class determines it. */
export function nodesOutcome(
  result: Result<ProvisionReport>,
  summarize: (report: ProvisionReport) => { readonly text: string; readonly exit: number | null },
): CommandOutcome {
  if (!result.ok) return failedOutcome(result);
  const { status, nodes, failedUnits } = result.value;
  const { text, exit } = summarize(result.value);
  const json = {
    status,
    nodes: nodes.map(({ failure: problem, ...node }) => ({ ...node, reason: problem?.reason ?? null })),
    ...(failedUnits && { failedUnits }),
  };
  if (status === 'complete') return success({ json, text });
  const failures = nodes.flatMap((node) => node.failure ?? []);
  return { kind: 'failed', failures, report: { json, text, status }, ...(exit === null ? {} : { exit }) };
}
