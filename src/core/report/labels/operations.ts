// The labels of errors, of operations and their steps, and of recovery.
import type { FailureClass, RemainingChanges } from '../../errors/classes.ts';
import type { UnknownStatusReason } from '../../errors/engine.ts';
import { stepKinds } from '../../plan/step-kinds.ts';
import type { Evidence, FileEvidence, QmpEvidence, StepEvidence } from '../../recovery/evidence.ts';
import type { Verdict } from '../../recovery/verdicts.ts';
import type { Halt } from '../../spec/vm.ts';
import type { OperationStatus } from '../../state/model.ts';
import type { MisplacedDirectory } from '../../state/orphans.ts';
import type { StepState } from '../../state/step-status.ts';
import type { FailureStage, RecoveredOperation } from '../reports.ts';
import type { LabelSet } from './label-set.ts';

const errorClasses: LabelSet<FailureClass> = {
  title: 'error class',
  shownIn: 'the JSON key error',
  labels: {
    runtime:
      'The operation failed, or its result could not be written (exit 1). Fix the cause, and run the command again.',
    usage: 'The arguments or the manifest are invalid, or the command needs confirmation (exit 2). Correct the input.',
    capability: 'The host lacks a tool, an accelerator or a privilege (exit 3). Run paddock doctor.',
    conflict:
      'The state forbids the operation, or another command holds the lock (exit 4). Run the command that the error suggests.',
    partial: 'Only a part of the work succeeded (exit 5). The output lists what remains to be done.',
    resource: 'A port, an address, memory or disk space is unavailable (exit 6). Free it, or ask for another.',
    integrity:
      'A digest, an identity or an owner does not match or cannot be verified (exit 7). Find the cause before you delete anything.',
    cancelled: 'The command was interrupted, or a prompt was declined (exit 130). To continue, run it again.',
  },
};

const remainingChanges: LabelSet<RemainingChanges> = {
  title: 'changes left by an error',
  shownIn: 'the JSON key left',
  labels: {
    nothing: 'The failed command changed nothing.',
    known: 'Any changes that the failed command made are recorded in the state. To continue, run it again.',
    unknown: 'The failed command may have changed the lab. Check it with paddock status.',
  },
};

const operationStatuses: LabelSet<OperationStatus | RecoveredOperation['status']> = {
  title: 'operation status',
  shownIn: 'history, recover and the result of a command',
  labels: {
    open: 'The operation is still running, or was interrupted and has not been recovered. Wait for it, or run its command again.',
    closed:
      'Recovery has recorded the outcome of every interrupted step. To finish the work, run the interrupted command again.',
    complete: 'The operation succeeded on every node.',
    partial:
      'The operation succeeded on some nodes and failed on others. Fix the cause, and run the command for the remaining nodes.',
    error: 'The operation failed. For the failed step, run paddock history show ID.',
    cancelled: 'The operation was interrupted, for example with Ctrl-C. To continue, run its command again.',
    lost: "The operation's command was killed, and a later command recovered the state. To finish the work, run it again.",
    superseded: "The operation's command was killed, and the next command took over its unfinished steps.",
  },
};

const stepStates: LabelSet<StepState> = {
  title: 'operation step state',
  shownIn: 'history show, recover and the JSON key steps of a result',
  labels: {
    pending: 'The step has not started.',
    claimed: 'The step was selected to run, but has had no effect yet.',
    running: 'The step has started. If its command was killed, the next command finds out whether it took effect.',
    complete: 'The step has succeeded.',
    error: 'The step has failed. For the cause, run paddock history show ID.',
    lost: 'The step was interrupted. The next command repeats it if necessary.',
  },
};

const operationSteps: LabelSet = {
  title: 'operation step',
  shownIn: 'history show, recover and the JSON key stage of a failure',
  labels: Object.fromEntries(
    Object.entries(stepKinds).map(([kind, { label }]) => [kind, `In this step, Paddock is ${label}.`]),
  ),
};

const failureStages: LabelSet<FailureStage> = {
  title: 'failure stage',
  shownIn: 'the JSON key stage of a failure outside the steps of an operation',
  labels: {
    preflight: 'The failure occurred in the checks before the nodes were started.',
    provision: 'The failure occurred in a provisioning step or a script, or in the wait before it.',
    network: 'The failure occurred while the network faults were applied.',
    unknown: 'The failure belongs to no particular step.',
  },
};

const verdicts: LabelSet<Verdict> = {
  title: 'recovery verdict',
  shownIn: 'the steps that recover lists',
  labels: {
    resolved: "The step's command is still running, so there is nothing to recover. Wait for that command.",
    stays: 'The step was not in progress, and keeps its state.',
    complete: 'The step took effect, and recovery records it as complete.',
    adopt: 'The step started a VM, which recovery records in the state.',
    lost: 'The step did not take effect, or is safe to repeat. Run the interrupted command again.',
    retry: 'The step has not finished, or its outcome cannot be seen yet. Run the interrupted command again.',
    rollback_due: 'The step left a partial file. The next paddock up deletes it and creates it again.',
    manual:
      'The evidence is inconclusive. Make the check that recover describes, then run paddock recover --accept NODE.',
  },
};

const evidenceSubjects: LabelSet<StepEvidence['about']> = {
  title: 'evidence subject',
  shownIn: 'the JSON key evidence.about of recover',
  labels: {
    owner: 'Recovery checked the command that started the step.',
    vm: "Recovery checked the node's VM.",
    file: 'Recovery checked the file that the step creates or deletes.',
    nothing: 'The step never started or is safe to repeat, so recovery needed no check.',
  },
};

type WrongFile = Extract<FileEvidence, { kind: 'wrong' }>;

const evidenceKinds: LabelSet<StepEvidence['seen']['kind'] | WrongFile['madeBy']> = {
  title: 'evidence',
  shownIn: 'the JSON keys kind and madeBy of the evidence in status and recover',
  labels: {
    alive: 'The command that started the step is still running.',
    running: "The VM's process exists.",
    not_running: 'All checks agree that the VM is not running.',
    right: 'The file exists and is valid.',
    absent: 'The file does not exist.',
    wrong: 'The file exists but is invalid.',
    this_creation: 'Only the unfinished creation can have written the invalid file, so Paddock may delete it.',
    somebody:
      'Paddock keeps the invalid file, because another program may have written it. Inspect the file, then move it.',
    unknown: 'The checks were inconclusive. The keys why and detail give the cause.',
    not_asked: 'No check was needed.',
  },
};

const evidenceCauses: LabelSet<Extract<Evidence, { kind: 'not_running' }>['why'] | UnknownStatusReason> = {
  title: 'evidence cause',
  shownIn: 'the JSON key why of the evidence in status and recover',
  labels: {
    never_started: 'No process is recorded for the VM, and none was found.',
    process_gone: "The VM's process has exited.",
    other_boot: 'The host has rebooted since the VM started.',
    probe_unavailable: 'A check could not be made, for example because the monitor did not answer. Try again.',
    identity_unverifiable:
      'The VM may run where Paddock cannot see it, such as on another host or in a container. If you are sure that it has stopped, run paddock recover --accept NODE.',
    conflicting_evidence:
      'The monitor and the process table disagree. Read the detail, and check the process yourself.',
    other_home: 'The VM belongs to another lab directory, of which this one is probably a copy. Stop it from that lab.',
  },
};

const monitorEvidence: LabelSet<QmpEvidence> = {
  title: 'monitor evidence',
  shownIn: 'the JSON key qmp of the evidence in status and recover',
  labels: {
    ours: "QEMU's monitor reported the node's UUID.",
    other_uuid: 'The monitor reported the UUID of another VM.',
    error_reply: 'The monitor answered with an error.',
    silent: 'The monitor did not answer.',
    no_listener: "Nothing listens on the monitor's socket.",
    not_asked: 'The monitor was not queried.',
  },
};

const processEvidence: LabelSet<Evidence['process']> = {
  title: 'process evidence',
  shownIn: 'the JSON key process of the evidence in status and recover',
  labels: {
    ours: "The recorded process is the node's QEMU.",
    found_by_uuid: "A search of the process table found a QEMU with the node's UUID.",
    absent: 'The recorded process does not exist.',
    zombie: 'The recorded process has exited, and its parent has not collected it.',
    reused: 'Another process now has the recorded pid.',
    unreadable: 'The recorded process cannot be inspected.',
    other_home: 'The process belongs to another lab directory.',
    not_asked: 'There was no recorded pid to inspect on this host.',
  },
};

const traces: LabelSet<NonNullable<Extract<Evidence, { kind: 'unknown' }>['trace']>> = {
  title: 'trace of a VM that ran elsewhere',
  shownIn: 'the JSON key trace of the evidence in status and recover',
  labels: {
    none: 'Nothing on this host shows that the VM is running. If you are sure that it has stopped, run paddock recover --accept NODE.',
    disk_in_use: "A process holds the lock on the node's root disk. Stop the VM where it runs.",
    unreadable:
      'A check on this host could not be made, so the VM cannot be accepted as stopped. Fix the cause in the detail.',
  },
};

const haltCauses: LabelSet<Halt['cause']> = {
  title: 'halt cause',
  shownIn: 'the JSON key halt.cause of the evidence in status and recover',
  labels: {
    guest: 'The guest halted without powering off. To boot it, run paddock start NODE.',
    panic: "The guest's kernel panicked. Read paddock logs NODE, then run paddock restart NODE.",
    accelerator:
      'The accelerator could not continue the guest. Read paddock logs NODE --source qemu, then run paddock restart NODE.',
  },
};

const orphans: LabelSet<MisplacedDirectory['kind'] | 'orphaned'> = {
  title: 'unregistered item',
  shownIn: 'status, and its JSON key unregistered',
  labels: {
    orphaned:
      'The lab has a VM, a node directory or a disk that its state does not list. To register it, run paddock recover --adopt.',
    copy: "The directory is a copy of another node's directory. Move it out of the lab directory.",
    renamed: "A node's directory was renamed. Give it back the name that status shows.",
  },
};

export const operationLabels: readonly LabelSet[] = [
  errorClasses,
  remainingChanges,
  operationStatuses,
  stepStates,
  operationSteps,
  failureStages,
  verdicts,
  evidenceSubjects,
  evidenceKinds,
  evidenceCauses,
  monitorEvidence,
  processEvidence,
  traces,
  haltCauses,
  orphans,
];
