// The `git-remote-paddock` executable, which Git runs for a URL that starts with `paddock::`.
import { writeAll } from './output.ts';

const usage = 'Usage: git fetch|pull|push|ls-remote paddock::[NODE.]LAB\n';

/** Returns the exit status. */
export async function runGitRemoteHelper(argv: readonly string[], process: NodeJS.Process, _signal: AbortSignal) {
  const isHelp = argv.length === 1 && argv[0] === '--help';
  await writeAll(isHelp ? process.stdout : process.stderr, usage);
  return isHelp ? 0 : 2;
}
