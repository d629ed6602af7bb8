import { usageError } from '../../core/errors/result.ts';
import { version } from '../../lab/version.ts';
import { shells } from '../../operations/host/spec.ts';
import { perform } from '../../operations/perform.ts';
import { success } from '../../ui/outcomes.ts';
import { commands as table } from '../command-table.ts';
import type { HandWritten } from '../command.ts';
import { timeoutOption } from '../options.ts';

export const commands: HandWritten = {
  doctor({ boot, timeout }, invocation) {
    const timeoutSeconds = timeoutOption(timeout);
    if (!timeoutSeconds.ok) return timeoutSeconds;
    if (boot === false)
      return timeout === null ? perform('doctor', {}, invocation) : usageError('--timeout requires --boot');
    return perform(
      'doctor --boot',
      { image: boot === true ? null : boot, timeoutSeconds: timeoutSeconds.value },
      invocation,
    );
  },
  async completion({ shell: requested }, invocation) {
    if (requested === 'labs' || requested === 'images') {
      const { namesToComplete } = await import('../../lab/completion.ts');
      const names = await namesToComplete(requested, invocation);
      return success({ json: { names }, text: names.join('\n'), verbatim: true });
    }
    const shell = shells.find((each) => each === requested);
    if (shell === undefined) {
      return usageError(`unsupported shell ${JSON.stringify(requested)}; expected one of ${shells.join(', ')}`);
    }
    const { completionTable, shellScript } = await import('../completion.ts');
    const script = shellScript(shell, completionTable(table));
    return success({ json: { shell, script }, text: script, verbatim: true });
  },
  async explain({ name }) {
    const { explain, listTopics, nearestTopic } = await import('../../core/report/explain.ts');
    const { explainText } = await import('../../ui/explain.ts');
    if (name === null) {
      const all = listTopics();
      const text = Object.entries(all)
        .map(([kind, names]) => [`${kind}:`, ...names].join('\n'))
        .join('\n\n');
      return success({ json: all, text });
    }
    const found = explain(name);
    if (found !== null) return success({ json: found, text: explainText(found) });
    const nearest = nearestTopic(name);
    const problem = `unknown code, label or variable ${JSON.stringify(name)}${nearest === null ? '; run paddock explain to list all names' : `, did you mean ${nearest}`}`;
    return usageError(problem);
  },
  version: () =>
    success({
      json: { version, node: process.versions.node, platform: process.platform, arch: process.arch },
      text: version,
    }),
};
