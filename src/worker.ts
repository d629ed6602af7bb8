// The entry point of dist/worker.cjs, which the library starts for its calls.
import { exitAfter, loadProgram } from './load-program.ts';
import { requireSupportedNode } from './require-node.ts';

requireSupportedNode();
const served = loadProgram(import.meta.dirname).runWorker();
void exitAfter(served.then(() => 0));
