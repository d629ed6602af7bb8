// Connects the CLI to the signals and streams of the process.
import { setMaxListeners } from 'node:events';
import { runCli } from './cli/run.ts';

/** Runs a command line in this process and returns its exit status. This is the entry point of dist/program.cjs. */
export function runProgram(argv: readonly string[]): Promise<number> {
  return runCli(argv, { process, signal: handleSignals().signal });
}

/** Serves the library over the IPC channel of this process, or purges the lab that the argument describes. */
export async function runWorker(): Promise<void> {
  const [argument] = process.argv.slice(2);
  if (argument !== undefined) {
    const { reapLab } = await import('./worker/reap.ts');
    return reapLab(argument, handleSignals().signal);
  }
  const { serveCalls } = await import('./worker/serve.ts');
  await serveCalls(handleSignals());
}

/** Serves a client on another machine over the standard streams of this process. */
export async function runRemoteWorker(): Promise<void> {
  const { serveClient } = await import('./worker/serve-client.ts');
  await serveClient(process.stdin, process.stdout, handleSignals());
}

/** Answers one request from Ansible, and returns the exit status. */
export async function runInventory(argv: readonly string[]): Promise<number> {
  const { runInventoryScript } = await import('./cli/inventory-script.ts');
  return runInventoryScript(argv, process);
}

function handleSignals(): AbortController {
  const stop = new AbortController();
  // `list` opens every lab with this signal.
  setMaxListeners(0, stop.signal);
  // A signal stops the command at its next safe point and leaves the VMs running.
  for (const name of ['SIGINT', 'SIGTERM', 'SIGHUP']) {
    process.on(name, () => {
      // A second Ctrl-C exits immediately. The next command recovers as it does after a crash.
      if (name === 'SIGINT' && stop.signal.aborted) process.exit(130);
      stop.abort(name);
    });
  }
  // Without a listener, a closed pipe or terminal (EPIPE, EIO) would kill the process in the middle of a change.
  process.stdout.on('error', () => undefined);
  process.stderr.on('error', () => undefined);
  return stop;
}
