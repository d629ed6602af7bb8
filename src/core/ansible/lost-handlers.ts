// What a node remembers of the handlers that failed runs notified and did not run.
import type { LabState, NodeRecord } from '../state/model.ts';
import { updateInstance } from '../state/nodes.ts';
import { withLostHandlers } from '../state/provisioning.ts';

export interface HandlerOnHost {
  /** The host's name in the inventory. */
  readonly host: string;
  readonly node: string | null;
  /** The name as the playbook writes it, after that of its role. */
  readonly handler: string;
}

/** What one run of Ansible did with its handlers. */
export interface HandlerOutcomes {
  /** The hosts that took part. Empty for a check or an ad hoc command. */
  readonly hosts: readonly Omit<HandlerOnHost, 'handler'>[];
  /** False for a resumed run, and for a playbook without handlers, such as one that only inspects the node. */
  readonly isWholeRun: boolean;
  readonly ran: readonly HandlerOnHost[];
  readonly lost: readonly HandlerOnHost[];
}

/** Identifies a node's VM. A restore, for one, replaces the process. */
export interface PlayedVm {
  readonly name: string;
  readonly uuid: string;
  readonly pid: number | null;
}

export interface HandlerRun extends HandlerOutcomes {
  readonly hasSucceeded: boolean;
  /** As they were when the run began. */
  readonly vms: readonly PlayedVm[];
}

export function playedVm({ name, uuid, process }: NodeRecord): PlayedVm {
  return { name, uuid, pid: process?.pid ?? null };
}

/** The handlers that the hosts of the run lack after it, whichever run lost them. */
export function listLostHandlers(state: LabState | null, run: HandlerRun): readonly HandlerOnHost[] {
  const earlier = playedNodes(state, run).flatMap(({ host, record: { name: node, provisioning } }) =>
    (provisioning?.lostHandlers ?? []).map((handler) => ({ host, node, handler })),
  );
  const settled = [...run.ran, ...run.lost];
  const remaining = earlier.filter(
    ({ node, handler }) => !settled.some((each) => each.node === node && each.handler === handler),
  );
  return [...remaining, ...run.lost];
}

/** A whole, successful run warns for the last time, so its nodes forget. Returns `state` itself if nothing changes. */
export function recordLostHandlers(state: LabState, run: HandlerRun): LabState {
  const lost = run.hasSucceeded && run.isWholeRun ? [] : listLostHandlers(state, run);
  let next = state;
  for (const { record } of playedNodes(state, run)) {
    const { name, uuid, provisioning } = record;
    const handlers = [...new Set(lost.filter(({ node }) => node === name).map(({ handler }) => handler))];
    if (JSON.stringify(handlers) !== JSON.stringify(provisioning?.lostHandlers ?? []))
      next = updateInstance({ node: name, uuid }, (current) => withLostHandlers(current, handlers))(next);
  }
  return next;
}

/** Omits a node whose VM has been replaced, because the run describes the old VM. */
function playedNodes(
  state: LabState | null,
  { hosts, vms }: HandlerRun,
): readonly { readonly host: string; readonly record: NodeRecord }[] {
  return vms.flatMap(({ name, uuid, pid }) => {
    const record = state?.nodes[name];
    const host = hosts.find(({ node }) => node === name)?.host;
    return host !== undefined && record?.uuid === uuid && playedVm(record).pid === pid ? [{ host, record }] : [];
  });
}
