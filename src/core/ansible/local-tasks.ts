// Ansible sees the real addresses of a node with server addresses, so a task on the host could reach the real server.
import { fail, failure, ok, type Result } from '../errors/result.ts';
import type { AnsibleOptions } from '../provision/model.ts';

export interface AddressedNode {
  readonly name?: string;
  readonly serverAddresses?: readonly string[];
}

/** Fails if a node has server addresses and the manifest does not say which tasks may run on the host. */
export function requireLocalTaskChoice(
  options: AnsibleOptions | undefined,
  nodes: readonly AddressedNode[],
): Result<void> {
  const node = nodes.find(({ serverAddresses }) => serverAddresses !== undefined);
  if (node === undefined || options?.localTasks !== undefined) return ok(undefined);
  const problem = `${node.name ?? 'a node'} has vm_server_addresses, so a task that runs on this computer could reach the real server. Add vm_ansible: { local_tasks: false } to all.vars. To allow such tasks, set local_tasks to their names or to true`;
  return fail(failure('usage_error', { problem }));
}
