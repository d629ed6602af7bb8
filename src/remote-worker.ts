// The entry point of dist/remote-worker.cjs, which a client starts on a server through SSH.
import { renameSync, utimesSync, writeFileSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { exitAfter, type LoadedProgram, loadProgram } from './load-program.ts';
import { requireSupportedNode } from './require-node.ts';

requireSupportedNode();
const program = loadProgram(import.meta.dirname);
const status = program.runRemoteWorker().then(() => {
  maintainBuild(program);
  return 0;
});
void exitAfter(status);

/** Marks the build as in use, and writes the code cache that fits this server's Node.js. Neither is essential. */
function maintainBuild(loaded: LoadedProgram): void {
  const cache = join(import.meta.dirname, 'program.cache');
  try {
    utimesSync(dirname(import.meta.dirname), new Date(), new Date());
    if (loaded.usesCache) return;
    writeFileSync(`${cache}.${process.pid}`, loaded.createCodeCache());
    renameSync(`${cache}.${process.pid}`, cache);
  } catch {
    // The disk may be full, or another client may have deleted the build.
  }
}
