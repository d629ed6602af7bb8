// Connects the CLI to the signals and streams of the process.
import { handleSignals, runCli } from './cli/run.ts';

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

/** Serves one Git command for a `paddock::` URL, and returns the exit status. */
export async function runGitRemote(argv: readonly string[]): Promise<number> {
  const { runGitRemoteHelper } = await import('./cli/git-remote.ts');
  return runGitRemoteHelper(argv, process, handleSignals().signal);
}
