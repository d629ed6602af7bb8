import { ok, usageError } from '../../core/errors/result.ts';
import { openCaptureFile } from '../../lab/adapters.ts';
import { operations, type ResultOf } from '../../operations/call.ts';
import { perform } from '../../operations/perform.ts';
import type { OptionsOf } from '../../operations/specs.ts';
import { success } from '../../ui/outcomes.ts';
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

async function capture(
  { write: file, ...request }: OptionsOf<'network capture'>,
  invocation: Invocation,
): Promise<CommandResult> {
  if (file === null) return usageError('-w is required: name the file to write, or - for stdout');
  const { stdout, stderr } = invocation.environment.streams;
  const usesStdout = file === '-' || file === '/dev/stdout';
  if (usesStdout && stdout.isTTY === true)
    return usageError(
      `-w ${file}: stdout is a terminal. Pipe it to a program such as wireshark -k -i -, or name a file`,
    );
  if (usesStdout && invocation.global.format !== 'text')
    return usageError(`-w ${file} cannot be used with --${invocation.global.format}`);

  const readerClosed = new AbortController();
  const onClose = (): void => {
    readerClosed.abort('SIGPIPE');
  };
  const stopWatching = usesStdout ? watchReader(stdout, onClose) : undefined;
  const signal = AbortSignal.any([invocation.signal, readerClosed.signal]);
  const destination = openCaptureFile(usesStdout ? stdout : file, signal);
  const onCapture = (bytes: Uint8Array): Promise<boolean> => destination.write(bytes);
  const captured = await operations['network capture'](request, { ...invocation, signal, onCapture });
  stopWatching?.();
  const closed = await destination.close();
  if (!captured.ok) return captured;
  if (!closed.ok) return closed;
  const text = summarize(captured.value);
  if (!usesStdout) return success({ json: { file, ...captured.value }, text: `${file}: ${text}` });
  await writeAll(stderr, `${text}\n`);
  return { kind: 'passed_through', exit: 0 };
}

function summarize({ frames, dropped }: ResultOf<'network capture'>): string {
  const cause = dropped === 0 ? '' : ' because the reader was too slow';
  return `${frames} ${frames === 1 ? 'frame' : 'frames'} captured, ${dropped} dropped${cause}`;
}
