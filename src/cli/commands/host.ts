import { usageError } from '../../core/errors/result.ts';
import { shells } from '../../operations/host/spec.ts';
import { success } from '../../ui/outcomes.ts';
import { commands as table } from '../command-table.ts';
import type { HandWritten } from '../command.ts';

export const commands: HandWritten = {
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
};
