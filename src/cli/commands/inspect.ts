// `logs --follow`, which streams its output.
import { operations } from '../../operations/call.ts';
import { perform } from '../../operations/perform.ts';
import type { OptionsOf } from '../../operations/specs.ts';
import type { CommandResult, HandWritten, Invocation } from '../command.ts';

export const commands: HandWritten = {
  logs: (request, invocation) =>
    request.follow ? followLog(request, invocation) : perform('logs', request, invocation),
};

async function followLog(request: OptionsOf<'logs'>, invocation: Invocation): Promise<CommandResult> {
  const { streamWhile } = await import('../streaming.ts');
  const { additionText } = await import('../../operations/inspect/log-view.ts');
  const readerGone = new AbortController();
  const signal = AbortSignal.any([invocation.signal, readerGone.signal]);
  const stream = streamWhile(
    (print) => operations.logs(request, { ...invocation, signal, onLog: (addition) => print(additionText(addition)) }),
    0,
  );
  return {
    ...stream,
    stop: () => {
      readerGone.abort();
    },
  };
}
