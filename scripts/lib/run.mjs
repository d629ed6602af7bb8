import { spawn } from 'node:child_process';

/**
 * Runs a program and returns its exit status, and its stdout if `capture` is set. Kills its process group after
 * `timeoutMs`, or when `signal` aborts. `into` redirects all output to a file descriptor. A program that `usesTerminal`
 * stays in this process group, so that sudo can ask for a password. A program that `reportsProgress` restarts its timeout
 * by writing to file descriptor 3.
 */
export function run(argv, options = {}) {
  const {
    timeoutMs = 600_000,
    env = process.env,
    capture = false,
    cwd,
    into = 'inherit',
    usesTerminal = false,
    reportsProgress = false,
  } = options;
  return new Promise((resolve) => {
    const child = spawn(argv[0], argv.slice(1), {
      cwd,
      env,
      detached: !usesTerminal,
      stdio: ['ignore', capture ? 'pipe' : into, into, reportsProgress ? 'pipe' : 'ignore'],
    });
    let stdout = '';
    child.stdout?.on('data', (chunk) => {
      stdout += chunk;
    });
    const end = (signal) => {
      try {
        process.kill(usesTerminal ? child.pid : -child.pid, signal);
      } catch {
        // The process has already exited.
      }
    };
    const kill = () => end('SIGKILL');
    let timedOut = false;
    const timer = setTimeout(() => {
      timedOut = true;
      kill();
    }, timeoutMs);
    child.stdio[3]?.on('data', () => timer.refresh());
    options.signal?.addEventListener('abort', kill);
    const forward = (signal) => end(signal);
    process.once('SIGINT', forward).once('SIGTERM', forward);
    child.on('error', (error) => {
      process.stderr.write(`${argv[0]}: ${error.message}\n`);
    });
    child.on('close', (status, signal) => {
      clearTimeout(timer);
      options.signal?.removeEventListener('abort', kill);
      process.off('SIGINT', forward).off('SIGTERM', forward);
      resolve({ status: status ?? 128, signal, stdout, timedOut });
    });
  });
}
