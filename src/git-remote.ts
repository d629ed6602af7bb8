// The entry point of dist/git-remote-paddock.cjs, the remote helper for Git.
import { exitAfter, loadProgram } from './load-program.ts';
import { requireSupportedNode } from './require-node.ts';

requireSupportedNode();
void exitAfter(loadProgram(import.meta.dirname).runGitRemote(process.argv.slice(2)));
