import { ok } from '../../core/errors/result.ts';
import { openCaptureFile } from '../../lab/adapters.ts';
import { isStdout } from '../../operations/network/spec.ts';
import { perform } from '../../operations/perform.ts';
import type { OptionsOf } from '../../operations/specs.ts';
import type { CommandResult, HandWritten, Invocation } from '../command.ts';
import { changeHost, openLab } from '../host-change.ts';
import { writeAll } from '../output.ts';
import { watchReader } from '../streaming.ts';

export const commands: HandWritten = {
  async 'network status'(request, invocation) {
    if (invocation.remote !== undefined) return perform('network status', request, invocation);
    const opened = await openLab('network status', request, invocation);
    if (!opened.ok) return opened;
    return perform('network status', request, { ...invocation, ports: () => Promise.resolve(ok(opened.value.ports)) });
  },
  'network connect': (request, invocation) => changeHost('network connect', request, invocation),
  'network disconnect': (request, invocation) => changeHost('network disconnect', request, invocation),
  'network install': (request, invocation) => changeHost('network install', request, invocation),
  'network uninstall': (request, invocation) => changeHost('network uninstall', request, invocation),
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
