// The work that an interrupted or failed recreate has left, and the commands that finish it.
import type { NodeName } from '../base/primitives.ts';
import { commandLine, type CommandRequest } from '../commands/lines.ts';
import type { NextCommand } from '../errors/classes.ts';
import type { LabState, Operation, RetainedDisk } from '../state/model.ts';

export interface RecreateRemainder {
  /** The nodes that still have their old instance. */
  readonly toReplace: readonly NodeName[];
  /** The work of the other nodes. `none` means that there is no other node. */
  readonly others: 'none' | 'finished' | 'unfinished';
  /** The control node, if it was not selected and is the only node with work left: it lacks the new host keys. */
  readonly lacksKeys: NodeName | null;
  /** The disks that `--delete-persistent` has not yet deleted, although their nodes were replaced. */
  readonly toDelete: readonly Pick<RetainedDisk, 'node' | 'path'>[];
}

export function findRecreateRemainder({ scope, steps }: Operation, state: LabState): RecreateRemainder {
  const toReplace = scope.filter((name) => {
    // The first start is that of the new instance. A rollback adds a start of the old instance.
    const start = steps.find(({ action }) => action.kind === 'start_vm' && action.node === name);
    const current = state.nodes[name];
    return start !== undefined && current !== undefined && current.uuid !== start.action.uuid;
  });
  const others = scope.filter((name) => !toReplace.includes(name));
  const due = steps
    .filter((step) => step.state !== 'complete' && others.includes(step.action.node))
    .map(({ action }) => action);
  const toDelete = state.retained
    .filter(({ diskUuid }) => due.some(({ kind, uuid }) => kind === 'remove_retained_disk' && uuid === diskUuid))
    .map(({ node, path }) => ({ node, path }));
  // The next recreate also sends the host keys to the control node.
  const work = due.some(({ kind }) => kind !== 'introduce_peers') ? 'unfinished' : 'finished';
  const control = steps.find((step) => step.action.kind === 'introduce_peers' && step.state !== 'complete')?.action
    .node;
  const isCleanedUp = toReplace.length === 0 && scope.every((name) => state.replacements[name] === undefined);
  const lacksKeys = isCleanedUp && control !== undefined && !scope.includes(control) ? control : null;
  return { toReplace, others: others.length === 0 ? 'none' : work, lacksKeys, toDelete };
}

/** Returns the commands in the order in which they must run. None of them replaces a node a second time. */
export function finishRecreateCommands(
  { toReplace, others, lacksKeys, toDelete }: RecreateRemainder,
  request: CommandRequest,
  { mayHaveSteps }: { readonly mayHaveSteps: boolean },
): readonly NextCommand[] {
  if (others === 'none') return [commandLine('recreate', request)];
  // Each provisioning step runs on all nodes before the next begins, so a single `up` must run them.
  const defersSteps = mayHaveSteps && request.provision !== false && request.wait !== false;
  const commands: NextCommand[] = [];
  if (lacksKeys !== null) commands.push(['up', '--no-provision', lacksKeys]);
  if (toReplace.length > 0)
    commands.push(commandLine('recreate', { ...request, ...(defersSteps && { provision: false }), scope: toReplace }));
  if (toReplace.length === 0 || defersSteps || others === 'unfinished') commands.push(finishWithUp(request));
  return [...commands, ...toDelete.map(({ node, path }) => ['disk', 'delete', node, path])];
}

/** The `up` that finishes a `recreate` or a `reload`, with the options that apply to both. */
export function finishWithUp({ wait, provision, parallel, scope }: CommandRequest): NextCommand {
  return commandLine('up', { wait, provision, parallel, scope });
}
