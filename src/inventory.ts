// The entry point of dist/paddock-inventory.cjs, the inventory script for Ansible.
import { exitAfter, loadProgram } from './load-program.ts';

void exitAfter(loadProgram(import.meta.dirname).runInventory(process.argv.slice(2)));
