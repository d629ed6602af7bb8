import { loadProgram } from '../../src/load-program.ts';

/** Loads the program from a directory. Prints whether the code cache was used and the location of a thrown error. */
const directory = process.argv[2];
if (directory === undefined) throw new Error('usage: load-program.program FOLDER');
const { usesCache, runProgram } = loadProgram(directory);
let stack = '';
try {
  // Omitting the arguments is a caller bug, so the program throws.
  await runProgram(undefined as unknown as readonly string[]);
} catch (error) {
  stack = error instanceof Error ? (error.stack ?? '') : '';
}
process.stdout.write(JSON.stringify({ usesCache, stack }));
