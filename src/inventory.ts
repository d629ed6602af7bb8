// The entry point of dist/paddock-inventory.cjs, the inventory script for Ansible.
import { blockedByDefault } from './core/ansible/connection-routes.ts';
import { exitAfter, loadProgram } from './load-program.ts';
import { requireSupportedNode } from './require-node.ts';

const argv = process.argv.slice(2);

// If the script failed, Ansible would use the manifest alone and dial its addresses on the real network.
const blockedInventory = { all: { hosts: [], vars: blockedByDefault }, _meta: { hostvars: {} } };
requireSupportedNode(argv[0] === '--list' ? JSON.stringify(blockedInventory) : undefined);
void exitAfter(loadProgram(import.meta.dirname).runInventory(argv));
