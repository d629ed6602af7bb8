// Ends an entry point that runs on an old Node.js, before it loads the program.
import { writeSync } from 'node:fs';
import { describeOldNode } from './core/spec/node-version.ts';

/** The exit status of a missing capability. */
const oldNodeStatus = 3;

/** With `answer`, an old Node.js prints that as well, and exits with 0. */
export function requireSupportedNode(answer?: string): void {
  const problem = describeOldNode(process.version);
  if (problem === null) return;
  writeSync(2, `error: ${problem}\n`);
  if (answer !== undefined) writeSync(1, `${answer}\n`);
  process.exit(answer === undefined ? oldNodeStatus : 0);
}
