import { type ChildProcess, spawn } from 'node:child_process';

export interface RunOptions {
  readonly cwd: string;
  readonly env: NodeJS.ProcessEnv;
  /** Standard input. Empty if null or omitted. */
  readonly stdin?: string;
  /** Leaves standard input to the caller. */
  readonly keepsStdinOpen?: boolean;
  /** The timeout after which the process group is killed and the test fails. */
  readonly timeoutMs?: number;
}

/** How a command ended. */
export interface Finished {
  readonly exit: number | null;
  readonly signal: NodeJS.Signals | null;
  readonly stdout: string;
  readonly stderr: string;
  readonly elapsedMs: number;
}

export interface RunningCommand {
  readonly child: ChildProcess;
  /** The output so far. */
  readonly stdout: () => string;
  readonly stderr: () => string;
  /** Rejects on timeout. */
  readonly finished: Promise<Finished>;
}

const usualLimitMs = 540_000;

/** Starts a program in a new process group and captures its output. */
export function spawnCommand(words: readonly [string, ...string[]], options: RunOptions): RunningCommand {
  const [executable, ...rest] = words;
  const began = performance.now();
  const child = spawn(executable, rest, { cwd: options.cwd, env: options.env, detached: true, stdio: 'pipe' });
  child.stdin.on('error', () => undefined);
  if (options.keepsStdinOpen !== true) child.stdin.end(options.stdin ?? '');
  const written = { stdout: '', stderr: '' };
  child.stdout.setEncoding('utf8').on('data', (text: string) => (written.stdout += text));
  child.stderr.setEncoding('utf8').on('data', (text: string) => (written.stderr += text));
  const limitMs = options.timeoutMs ?? usualLimitMs;
  const finished = new Promise<Finished>((resolve, reject) => {
    const timer = setTimeout(() => {
      killGroup(child);
      reject(new Error(`${words.join(' ')} did not end within ${limitMs} ms:\n${written.stderr}`));
    }, limitMs);
    child.once('error', reject);
    child.once('close', (exit, signal) => {
      clearTimeout(timer);
      resolve({ exit, signal, ...written, elapsedMs: performance.now() - began });
    });
  });
  return { child, stdout: () => written.stdout, stderr: () => written.stderr, finished };
}

function killGroup(child: ChildProcess): void {
  try {
    if (child.pid !== undefined) process.kill(-child.pid, 'SIGKILL');
  } catch {
    // The process has already exited.
  }
}
