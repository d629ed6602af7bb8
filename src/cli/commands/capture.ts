// The `network capture` command.
import { operations, type ResultOf } from '../../api/operations.ts';
import { usageError } from '../../core/errors/result.ts';
import { success } from '../../ui/outcomes.ts';
import type { Command, CommandResult, Invocation } from '../command.ts';
import { nodeArgument, textOption } from '../options.ts';
import { writeAll } from '../output.ts';
import { networkOption } from './network.ts';

export const captureCommand: Command = {
  name: 'network capture',
  summary: "Record the lab's traffic as a pcap file",
  details: 'Runs until you press Ctrl-C. If the reader is too slow, frames are left out and counted.',
  arguments: [{ ...nodeArgument, required: false, description: 'Only the frames that this node sends and receives' }],
  options: [
    { flags: '-w, --write <file>', description: 'File to write or replace, or - for stdout (required)' },
    networkOption,
  ],
  examples: ['paddock network capture -w lab.pcap', 'paddock network capture node-1 --network dmz -w -'],
  run: capture,
};

async function capture(invocation: Invocation): Promise<CommandResult> {
  const file = textOption(invocation, 'write') ?? '';
  if (file === '') return usageError('-w is required: name the file to write, or - for stdout');
  const { stdout, stderr } = invocation.environment.streams;
  const usesStdout = file === '-' || file === '/dev/stdout';
  if (usesStdout && stdout.isTTY === true)
    return usageError(
      `-w ${file}: stdout is a terminal. Pipe it to a program such as wireshark -k -i -, or name a file`,
    );
  if (usesStdout && invocation.global.format !== 'text')
    return usageError(`-w ${file} cannot be used with --${invocation.global.format}`);

  const [{ openCaptureFile }, { watchReader }] = await Promise.all([
    import('../../api/adapters.ts'),
    import('../streaming.ts'),
  ]);
  const readerClosed = new AbortController();
  const onClose = (): void => {
    readerClosed.abort('SIGPIPE');
  };
  const stopWatching = usesStdout ? watchReader(stdout, onClose) : undefined;
  const signal = AbortSignal.any([invocation.signal, readerClosed.signal]);
  const destination = openCaptureFile(usesStdout ? stdout : file, signal);
  const request = { node: invocation.arguments[0] ?? null, network: textOption(invocation, 'network') };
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
