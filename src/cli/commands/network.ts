import { openCaptureFile } from '../../lab/adapters.ts';
import { isStdout } from '../../operations/network/spec.ts';
import { perform } from '../../operations/perform.ts';
import type { OptionsOf } from '../../operations/specs.ts';
import type { CommandResult, HandWritten, Invocation } from '../command.ts';
import { writeAll } from '../output.ts';
import { watchReader } from '../streaming.ts';

export const commands: HandWritten = {
  'network capture': capture,
};

async function capture(request: OptionsOf<'network capture'>, invocation: Invocation): Promise<CommandResult> {
  const { stdout, stderr } = invocation.environment.streams;
  const file = isStdout(request.write) ? null : request.write;
  const readerClosed = new AbortController();
  const onClose = (): void => {
    readerClosed.abort('SIGPIPE');
  };
  const stopWatching = file === null ? watchReader(stdout, onClose) : undefined;
  const signal = AbortSignal.any([invocation.signal, readerClosed.signal]);
  const destination = openCaptureFile(file ?? stdout, signal);
  const onCapture = (bytes: Uint8Array): Promise<boolean> => destination.write(bytes);
  const outcome = await perform('network capture', request, { ...invocation, signal, onCapture });
  stopWatching?.();
  const closed = await destination.close();
  if (outcome.kind === 'failed') return outcome;
  if (!closed.ok) return closed;
  if (file !== null) return outcome;
  await writeAll(stderr, `${outcome.text}\n`);
  return { kind: 'passed_through', exit: 0 };
}
