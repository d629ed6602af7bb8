// Defines a rehearsal, and derives from `vm_ansible` the decisions that the plugin in ansible/ applies.
import { ok, type Result, usageError } from '../errors/result.ts';
import type { AnsibleOptions } from '../provision/model.ts';

export interface AddressedNode {
  readonly name?: string;
  readonly serverAddresses?: readonly string[];
}

/** A rehearsal is a lab whose `local_tasks` is false or a list. */
export function isRehearsal(options: AnsibleOptions | undefined): boolean {
  return Array.isArray(options?.localTasks);
}

/** Also true for `local_tasks: true`, which allows every task and so is no rehearsal. */
export function choosesLocalTasks(options: AnsibleOptions | undefined): boolean {
  return options?.localTasks !== undefined;
}

interface PluginDecisions {
  /** The entries of `local_tasks`. */
  readonly listedTasks: readonly string[];
  /** The files whose vaults a run may decrypt, with `*`. */
  readonly realVaults: readonly string[];
  /** A task that would act on this computer is skipped, unless it is listed. */
  readonly skipsLocalTasks: boolean;
  /** A play for this computer runs if it, or a part of it, is listed. */
  readonly runsListedPlays: boolean;
  /** A task's `connection: local` takes effect, and a task for a host without a node is skipped instead of failing. */
  readonly checksConnections: boolean;
  /** A skipped play for this computer appears in the report instead of a warning. */
  readonly reportsSkippedPlays: boolean;
  /** Plays get production's order of hosts and full names, and the stated facts of the hosts without a node. */
  readonly keepsInventory: boolean;
}

export function decideForPlugin(
  options: AnsibleOptions | undefined,
  nodes: readonly AddressedNode[],
  onControlNode: boolean,
): PluginDecisions {
  const { localTasks = [], skip = [], overrides, realVaults = [] } = options ?? {};
  return {
    listedTasks: localTasks === true ? [] : localTasks,
    realVaults: realVaults === true || !isRehearsal(options) ? ['*'] : realVaults,
    skipsLocalTasks: isRehearsal(options) && !onControlNode,
    runsListedPlays: isRehearsal(options),
    checksConnections: choosesLocalTasks(options),
    reportsSkippedPlays: choosesLocalTasks(options) || skip.length > 0 || overrides !== undefined,
    keepsInventory: isRehearsal(options) || nodes.some(({ serverAddresses = [] }) => serverAddresses.length > 0),
  };
}

/** Ansible sees the real addresses of a node with server addresses, so a task on the host could reach the real server. */
export function requireLocalTaskChoice(
  options: AnsibleOptions | undefined,
  nodes: readonly AddressedNode[],
): Result<void> {
  const node = nodes.find(({ serverAddresses }) => serverAddresses !== undefined);
  if (node === undefined || choosesLocalTasks(options)) return ok(undefined);
  const problem = `${node.name ?? 'a node'} has vm_server_addresses, so a task that runs on this computer could reach the real server. Add vm_ansible: { local_tasks: false } to all.vars. To allow such tasks, set local_tasks to their names or to true`;
  return usageError(problem);
}
