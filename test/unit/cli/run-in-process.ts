import { join } from 'node:path';
import { PassThrough, Readable, type Writable } from 'node:stream';
import { runCli } from '../../../src/cli/run.ts';
import { temporaryDirectory } from '../../fakes/temporary-directory.ts';
import { collector } from './collector.ts';

export interface InProcessResult {
  readonly exit: number;
  readonly stdout: string;
  readonly stderr: string;
}

export interface InProcessOptions {
  readonly cwd?: string | null;
  readonly stdin?: string;
  readonly env?: { readonly [name: string]: string };
  readonly signal?: AbortSignal;
  /** Makes stdin and stderr a terminal, and answers each yes-or-no question on it. */
  readonly answer?: () => string | Promise<string>;
  /** Replaces the stream that captures the output. */
  readonly stdout?: Writable;
}

/** Creates a temporary directory that is removed when the test file finishes. */
export function createTestDirectory(): string {
  return temporaryDirectory('paddock-cli-');
}

/** Runs a command in this process with non-terminal streams. Every path stays under `home`. */
export async function runInProcess(
  argv: readonly string[],
  home: string,
  options: InProcessOptions = {},
): Promise<InProcessResult> {
  const out = collector();
  const err = collector();
  const terminal = options.answer && openTerminal(err.stream, options.answer);
  const exit = await runCli(argv, {
    process: {
      stdin: options.stdin === undefined ? new PassThrough().end() : Readable.from([Buffer.from(options.stdin)]),
      stdout: options.stdout ?? out.stream,
      stderr: err.stream,
      ...terminal,
      env: {
        PATH: process.env['PATH'] ?? '',
        HOME: home,
        PADDOCK_HOME: join(home, 'home'),
        PADDOCK_MIRROR: process.env['PADDOCK_MIRROR'],
        ...options.env,
      },
      cwd() {
        if (options.cwd === null) throw Object.assign(new Error('gone'), { code: 'ENOENT' });
        return options.cwd ?? home;
      },
    },
    signal: options.signal ?? new AbortController().signal,
  });
  return { exit, stdout: out.text(), stderr: err.text() };
}

function openTerminal(screen: Writable, answer: NonNullable<InProcessOptions['answer']>) {
  const [stdin, stderr] = [0, 1].map(() => Object.assign(new PassThrough(), { isTTY: true, columns: 1000 }));
  stderr.on('data', async (chunk) => {
    screen.write(chunk);
    if (/\[Y\/n(?:\/p)?\]| to confirm: $/u.test(String(chunk))) stdin.write(`${await answer()}\n`);
  });
  return { stdin, stderr };
}
