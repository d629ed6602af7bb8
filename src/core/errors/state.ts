// Errors about the state file, the lab lock, interrupted operations and orphaned nodes.
// See `FailureText` in classes.ts for the meaning of `class`, `left` and `next`.
import type { Instant, NodeName, Uuid } from '../base/primitives.ts';
import {
  isAdoptable,
  type OrphanedNode,
  type OrphanedDisk,
  describeOrphanedDisk,
  describeOrphanedNode,
} from '../state/orphans.ts';
import { type CommandFormatter, defineError, type NextCommand } from './classes.ts';
import { formatSeconds } from './hints.ts';

interface StateDamagedFields {
  readonly file: string;
  readonly problem: string;
  readonly lastGood: string | null;
  /** The file has the highest possible version number, so no later version can be written. */
  readonly isMaxVersion?: true;
}

export const stateTexts = {
  state_stale: defineError<{ version: number }>({
    class: 'conflict',
    message: (f) =>
      `another command changed the state before this one could save state version ${f.version}. Run the command again`,
    explanation: 'Another command changed the state first. Run the command again.',
  }),
  state_not_durable: defineError<{ folder: string; problem: string }>({
    class: 'runtime',
    left: 'known',
    message: (f) => `${f.folder}: cannot sync the state to disk (${f.problem}), so no further steps were started`,
    explanation:
      "The state could not be synced to disk, so the command stopped. Check the host's storage before retrying.",
  }),
  state_damaged: defineError<StateDamagedFields>({
    class: 'integrity',
    message: (f, run) =>
      `${f.file}: cannot read the state (${f.problem}), so nothing was changed. ${damagedStateAdvice(f, run)}`,
    next: (f) => [
      ...(f.isMaxVersion === true ? [] : [['recover', '--adopt']]),
      // Without a readable version, status may fail in the same way.
      ...(f.lastGood === null ? [] : [['status']]),
    ],
    explanation: "The latest state file is unreadable. Restore it, or rebuild the state from the lab's files.",
    commands: ['recover --adopt', 'status'],
  }),
  state_outdated: defineError({
    class: 'integrity',
    message: (_, run) =>
      `the state is older than the lab's files or operation history, so nothing was changed. Restore the newer state directory, or update the state from the lab's files with ${run(['recover', '--adopt'])}`,
    next: () => [['recover', '--adopt'], ['status']],
    explanation:
      "The state is older than the lab's files or history. Restore the newer state, or update it from those files.",
    commands: ['recover --adopt', 'status'],
  }),
  state_newer_schema: defineError<{ file: string; writtenBy: string }>({
    class: 'integrity',
    message: (f) =>
      `${f.file}: written by paddock ${f.writtenBy} in a newer format. Use paddock ${f.writtenBy} or newer to change or recover the lab. This version still supports status, ssh and stop`,
    next: () => [['status']],
    explanation: 'A newer Paddock wrote the state. Upgrade to change the lab; status, ssh and stop still work.',
    commands: ['status'],
  }),
  /** This command lost the lab lock to another command. */
  fenced: defineError<{ epoch: number }>({
    class: 'conflict',
    left: 'known',
    message: (f) => `another command took over the lab lock (epoch ${f.epoch}), so this command stopped`,
    explanation: 'Another command took over the lab lock, so this command stopped.',
  }),
  deployment_busy: defineError<{ command: string; pid: number; since: Instant; waitedMs: number }>({
    class: 'conflict',
    message: (f) =>
      `${f.command} (pid ${f.pid}) has held the lab lock since ${f.since}; waited ${formatSeconds(f.waitedMs)}. Try again when that command has finished`,
    explanation: 'Another command holds the lab lock. Retry when it has finished.',
  }),
  owner_unverifiable: defineError<{ command: string; pid: number; since: Instant }>({
    class: 'integrity',
    message: (f, run) =>
      `${f.command} (pid ${f.pid}) locked the lab at ${f.since} on another machine or in another pid namespace, and may still be running. If you are sure that it has exited, take over the lock with ${run(['recover', '--accept'])}`,
    explanation:
      'A command on another machine or in another pid namespace holds the lab lock. Use recover --accept only if you are sure that it has exited.',
  }),
  operation_interrupted: defineError<{
    operationId: string;
    command: string;
    evidence: readonly string[];
    next: readonly NextCommand[];
  }>({
    class: 'conflict',
    message: (f) => `operation ${f.operationId} (${f.command}) was interrupted: ${f.evidence.join('; ')}`,
    next: (f) => f.next,
    explanation: 'An earlier operation was interrupted and must be resolved first.',
    commands: ['recover --dry-run'],
  }),
  /** Recovery cannot determine the outcome of some steps. `manual` is true if the user has to check them. */
  recovery_undecided: defineError<{
    operationId: string;
    command: string;
    evidence: readonly string[];
    manual: boolean;
  }>({
    class: 'integrity',
    left: 'unknown',
    message: (f, run) =>
      `operation ${f.operationId} (${f.command}) was interrupted, and its outcome cannot be determined: ${f.evidence.join('; ')}${f.manual ? `. Check manually, then confirm with ${run(['recover', '--accept'])}` : ''}`,
    next: () => [['recover', '--dry-run']],
    explanation:
      'Recovery cannot determine the outcome of an interrupted step. Use recover --accept only after checking it yourself.',
    commands: ['recover --dry-run'],
  }),
  /** The user declared a VM stopped, but it is running. */
  vm_runs: defineError<{ node: NodeName }>({
    class: 'conflict',
    message: (f) => `node ${f.node}: its VM is running, so it cannot be recorded as stopped`,
    next: (f) => [['stop', f.node]],
    explanation: 'A VM cannot be recorded as stopped, because it is running.',
    commands: ['stop <node>'],
  }),
  /** Node directories that Paddock created but the state does not list, because it was lost or replaced. */
  unregistered_nodes: defineError<{
    found: readonly OrphanedNode[];
    /** The lab ID in the state, if it differs from the lab ID of the nodes on disk. */
    stateLabId: Uuid | null;
  }>({
    class: 'integrity',
    message: (f, run) =>
      `${f.stateLabId === null ? '' : `the state belongs to another lab (${f.stateLabId}); `}${f.found.map(describeOrphanedNode).join('; ')}: created by paddock but missing from the state, so nothing was changed${orphanAdvice(f.found, run)}`,
    next: (f) => (f.found.some(isAdoptable) ? [['recover', '--adopt'], ['status']] : [['status']]),
    explanation: 'Paddock found nodes that the state does not list. Restore the state directory, or adopt them.',
    commands: ['recover --adopt', 'status'],
  }),
  /** Orphaned nodes that `recover --adopt` skipped. They block other commands until the user resolves them. */
  not_adopted: defineError<{ found: readonly OrphanedNode[] }>({
    class: 'integrity',
    left: 'known',
    message: (f, run) => `not adopted: ${f.found.map(describeOrphanedNode).join('; ')}${orphanAdvice(f.found, run)}`,
    explanation:
      'Some orphaned nodes could not be adopted and still block changes. The error gives the remedy for each.',
    details: [
      'Adoption rejects copied or renamed node directories, and nodes that may be running where Paddock cannot see them.',
      'The command fails if it leaves out any node. Adopted disks keep their persistence.',
    ],
  }),
  /** Retained disks that the state does not list. They block the creation of a node or a purge. */
  unregistered_disks: defineError<{ found: readonly OrphanedDisk[]; blockedAction: 'creation' | 'purge' }>({
    class: 'integrity',
    message: (f) => {
      const them = f.found.length === 1 ? 'it' : 'them';
      return `${f.found.map(describeOrphanedDisk).join('; ')}: retained from an earlier node but missing from the state, so ${f.blockedAction === 'purge' ? 'nothing was deleted' : 'the node was not created'}. Adopt ${them}, or move ${them} out of the lab directory`;
    },
    next: (f) => [['recover', '--adopt'], [f.blockedAction === 'purge' ? 'purge' : 'status']],
    explanation:
      'The lab directory has retained disks that the state does not list. Adopt them, or move them out of the directory.',
    commands: ['recover --adopt'],
  }),
  /** The orphaned nodes cannot be combined into one state. */
  adoption_conflict: defineError<{ problems: readonly string[] }>({
    class: 'conflict',
    message: (f, run) =>
      `nothing was adopted: ${f.problems.join('; ')}. Stop the unwanted node, move its directory out of the lab directory, then run ${run(['recover', '--adopt'])}`,
    explanation:
      'The orphaned nodes cannot form one lab. Stop the unwanted node, move its directory out of the lab, and adopt again.',
    details: ['Two nodes cannot share an address, an SSH port or a disk.'],
  }),
  /** The ID or prefix matches no operation in the history, or more than one. */
  operation_unknown: defineError<{ id: string; matching: readonly string[] }>({
    class: 'usage',
    message: (f) =>
      f.matching.length === 0
        ? `operation ${f.id}: not found in the history`
        : `operation ${f.id}: matches several operations: ${f.matching.join(', ')}`,
    next: () => [['history']],
    explanation: 'The ID matches no operation in the history, or more than one.',
    commands: ['history'],
  }),
  outcome_unrecorded: defineError<{ step: string }>({
    class: 'runtime',
    left: 'unknown',
    message: (f) => `step ${f.step} completed, but the state still lists it as running`,
    explanation: 'A step completed, but its result could not be saved in the state.',
    commands: ['recover --dry-run'],
  }),
};

function damagedStateAdvice({ lastGood, isMaxVersion }: StateDamagedFields, run: CommandFormatter): string {
  if (isMaxVersion === true) return 'Its version number is too high to have come from paddock. Move the file elsewhere';
  if (lastGood === null) return 'There is no readable earlier version';
  return `The last good version is ${lastGood}. To rebuild the state from it and the lab's files, run ${run(['recover', '--adopt'])}`;
}

/** Returns advice for each kind of orphan that was found, to append to the message. */
function orphanAdvice(found: readonly OrphanedNode[], run: CommandFormatter): string {
  // The description of a misplaced directory has its own advice.
  const orphans = found.filter(({ misplaced }) => misplaced === null);
  const unadoptable = orphans.filter((orphan) => !isAdoptable(orphan));
  const advice: string[] = [];
  if (orphans.some(isAdoptable))
    advice.push(`Restore the state directory if it was moved, or run ${run(['recover', '--adopt'])}`);
  // `untold` is the reason why a VM's status is unknown, and `made` is the node's identity.
  if (unadoptable.some(({ folder, untold }) => folder !== null && untold === null))
    advice.push(
      'A directory without a readable node.json cannot be adopted. Restore that file, or move the directory out of the lab',
    );
  if (orphans.some(({ untold }) => untold !== null))
    advice.push(
      'A VM may be running on another machine, in another container or as another user. Stop it there, or run this command there',
    );
  if (orphans.some(({ folder }) => folder === null)) advice.push('A VM without a directory cannot be adopted');
  const running = unadoptable.filter(({ pids }) => pids.length > 0);
  const names = running.flatMap(({ made }) => made?.name ?? []);
  if (names.length > 0) {
    const paths = running.flatMap(({ pids }) => pids.map((pid) => `/proc/${pid}/fd`));
    // A plain stop refuses a VM whose disk files were deleted.
    const stop = running.some(({ folder }) => folder === null) ? ['stop', '--force'] : ['stop'];
    advice.push(
      `While the VM runs, its disks can be copied out of ${paths.join(', ')} (Linux only). Then run ${run([...stop, ...names])}`,
    );
  }
  return advice.map((sentence) => `. ${sentence}`).join('');
}
