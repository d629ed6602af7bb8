// Reads the terminal for a job in a guest, but only while this process is in the foreground. The process that holds a
// reused SSH connection is outside the shell's job, so it would read the terminal at any time.
import { PassThrough } from 'node:stream';
import { searchPath } from './exec.ts';
import { system } from './platform.ts';

/** A shell sends no signal when it brings a running job to the foreground. */
const foregroundPollMs = 200;
const sttyTimeoutMs = 2000;
/** Enters (`h`) or leaves (`l`) the alternate screen. */
const screenChange = /\u001b\[\?(?:47|1047|1049)([hl])/gu;
const maxSequenceLength = 8;

interface TerminalOptions {
  /** Passes every key unchanged, for a job that has its own terminal. */
  readonly isRaw: boolean;
  readonly onKeys?: (keys: Buffer) => void;
  /** Called each time that the reading starts again. */
  readonly onForeground?: () => void;
}

export class TerminalInput {
  readonly stream = new PassThrough();
  readonly #options: TerminalOptions;
  #isReading = false;
  /** The terminal's settings before raw mode. Empty outside that mode. */
  #settings = '';
  #isFullScreen = false;
  #timer: NodeJS.Timeout | undefined;

  constructor(options: TerminalOptions) {
    this.#options = options;
    process.stdin.pause().on('data', this.#receive).on('end', this.#end).on('error', this.#end);
  }

  /** Starts reading as soon as this process is in the foreground. */
  resume(): void {
    clearTimeout(this.#timer);
    if (!process.listeners('SIGCONT').includes(this.#restart)) process.on('SIGCONT', this.#restart);
    if (this.#isReading) return;
    if (!system.isInForeground()) {
      this.#timer = setTimeout(this.#enterForeground, foregroundPollMs);
      return;
    }
    this.#isReading = true;
    if (this.#options.isRaw) {
      this.#settings = stty('-g');
      stty('raw', '-echo', '-iexten', this.#isFullScreen ? '-opost' : 'opost');
      process.prependListener('exit', this.#restore);
    }
    process.stdin.resume();
  }

  /** Stops reading, and restores the terminal's settings. */
  pause(): void {
    clearTimeout(this.#timer);
    process.stdin.pause();
    this.#isReading = false;
    this.#restore();
  }

  /** Leaves the keys of the next moment to the shell, in case the job is about to stop. */
  hold(durationMs: number): void {
    process.stdin.pause();
    clearTimeout(this.#timer);
    this.#timer = setTimeout(() => process.stdin.resume(), durationMs);
  }

  /**
   * Other jobs write to this terminal too, so it keeps adding a carriage return to each line feed. A full-screen program
   * needs a bare line feed to move its cursor.
   */
  async *translate(chunks: AsyncIterable<Uint8Array>): AsyncIterable<Uint8Array> {
    let tail = '';
    for await (const chunk of chunks) {
      const text = Buffer.from(chunk).toString('latin1');
      const change = [...(tail + text).matchAll(screenChange)].at(-1)?.[1];
      tail = (tail + text).slice(-maxSequenceLength);
      if (change === 'h') this.#setFullScreen(true);
      yield this.#isFullScreen ? chunk : Buffer.from(text.replaceAll('\r\n', '\n'), 'latin1');
      if (change === 'l') this.#setFullScreen(false);
    }
    // The program has ended with its connection.
    if (this.#isFullScreen) yield Buffer.from('\u001b[?1049l');
  }

  #setFullScreen(isFullScreen: boolean): void {
    if (this.#settings !== '' && isFullScreen !== this.#isFullScreen) stty(isFullScreen ? '-opost' : 'opost');
    this.#isFullScreen = isFullScreen;
  }

  close(): void {
    this.pause();
    process.off('SIGCONT', this.#restart);
    process.stdin.off('data', this.#receive).off('end', this.#end);
    this.stream.end();
  }

  readonly #restore = (): void => {
    process.off('exit', this.#restore);
    // In the background, the change would stop this process.
    if (this.#settings !== '' && system.isInForeground()) stty(this.#settings);
    this.#settings = '';
  };

  readonly #receive = (keys: Buffer): void => {
    this.stream.write(keys);
    this.#options.onKeys?.(keys);
  };

  readonly #end = (): void => {
    this.stream.end();
  };

  /** The shell may have continued this process in the background, and has reset the terminal. */
  readonly #restart = (): void => {
    this.pause();
    this.#enterForeground();
  };

  readonly #enterForeground = (): void => {
    this.resume();
    if (this.#isReading) this.#options.onForeground?.();
  };
}

/** Node's own raw mode is undone at exit even in the background. */
function stty(...settings: readonly string[]): string {
  const { stdout } = process.getBuiltinModule('node:child_process').spawnSync('stty', settings, {
    stdio: ['inherit', 'pipe', 'ignore'],
    encoding: 'utf8',
    timeout: sttyTimeoutMs,
    cwd: '/',
    env: { PATH: searchPath(process.env['PATH']) },
  });
  return ((stdout as string | null) ?? '').trim();
}
