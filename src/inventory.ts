// The entry point of dist/paddock-inventory.cjs, the inventory script for Ansible.
import { loadProgram } from './load-program.ts';

void loadProgram(import.meta.dirname)
  .runInventory(process.argv.slice(2))
  .then((status) => process.exit(status));
