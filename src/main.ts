// The executable's entry point. Answers `--version` directly and loads the program for everything else.
import { writeSync } from 'node:fs';
import { version } from './lab/version.ts';
import { requireSupportedNode } from './require-node.ts';

requireSupportedNode();

const argv = process.argv.slice(2);

const isVersionRequest = argv.length === 1 && (argv[0] === '--version' || argv[0] === '-V');

// If the fast path cannot write, the full program tries again and reports the error.
if (!isVersionRequest || !printVersion()) void run();

async function run(): Promise<void> {
  const { exitAfter, loadProgram } = await import('./load-program.ts');
  await exitAfter(loadProgram(import.meta.dirname).runProgram(argv));
}

/** Bypasses process.stdout, which takes a tenth of the start-up time to open. Returns false if the write failed. */
function printVersion(): boolean {
  try {
    return writeSync(1, `${version}\n`) > version.length;
  } catch {
    return false;
  }
}
