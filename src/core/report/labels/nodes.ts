// The labels that describe a node: in a plan, in `status` and in the result of a command.
import type { Event, StepPhase } from '../../events.ts';
import type { BootStage } from '../../guest/boot-console.ts';
import type { ChangeAction, changeNeeds } from '../../plan/changes.ts';
import type { PlanAction, PlanSource } from '../../plan/model.ts';
import type { StepDescription, StepStatus } from '../../provision/model.ts';
import type { NoResumeReason, SkippedTask } from '../../ansible/playbook-report.ts';
import type { GuestStage } from '../../state/model.ts';
import type { LabStatus, NodeReport, NodeStatus } from '../reports.ts';
import type { LabelSet } from './label-set.ts';

const planActions: LabelSet<PlanAction> = {
  title: 'plan action',
  shownIn: 'plan, and the JSON key action of its nodes',
  labels: {
    create: 'The node does not exist yet. To create it, run paddock up.',
    start: 'The node matches the manifest, but is not running. To start it, run paddock up.',
    update:
      'Steps or guest setup are pending, or a setting such as vm_ports has changed. Run paddock up, which needs no restart.',
    reload: 'The change needs a restart, but erases no disk. Run the paddock reload that the plan suggests.',
    resize: 'The CPUs or memory have changed, or a disk has grown. Run paddock resize NODE, which keeps all data.',
    recreate:
      'The change needs a new VM. Undo the edit, or run paddock recreate, which erases the root disk and non-persistent data disks.',
    destroy:
      'The node exists, but the manifest omits or skips it. Add it back to keep it, or delete it with paddock destroy NODE.',
    none: 'The node matches the manifest.',
  },
};

const changeClasses: LabelSet<(typeof changeNeeds)[ChangeAction]> = {
  title: 'change class',
  shownIn: 'the JSON key needs of each change in a plan',
  labels: {
    record: 'The change needs no restart, and paddock up applies it.',
    resize: 'The change is to a size, and paddock resize applies it without erasing data.',
    restart: 'The change needs a restart, and paddock reload applies it without erasing data.',
    recreate: 'The change needs a new VM. A recreate erases the root disk and non-persistent data disks.',
  },
};

const manifestSources: LabelSet<PlanSource['kind']> = {
  title: 'manifest source',
  shownIn: 'the JSON key source.kind of plan and validate',
  labels: {
    file: 'The manifest was read from a file.',
    stdin: 'The manifest was read from standard input.',
    applied:
      'No manifest was found, so the last applied configuration stands in for it. To use a manifest, pass -f FILE.',
  },
};

const nodeStates: LabelSet<NodeStatus['observed' | 'recorded'] | NodeReport['state'] | 'halted'> = {
  title: 'node state',
  shownIn: 'the STATE column, and the JSON keys state, observed and recorded',
  labels: {
    running: "The node's VM is running. To check that its guest answers, run paddock status --check.",
    paused:
      "QEMU is running but the guest is not, for example because the host's disk is full. Fix the cause that status gives, then run paddock start NODE.",
    halted:
      'The guest has halted or panicked while QEMU keeps running, which JSON reports as paused. Read paddock logs NODE, then run paddock restart NODE.',
    stopped: 'The node has no running VM, and keeps its disks. To boot it, run paddock start NODE.',
    suspended: "The node's memory is saved on disk. To continue from it, run paddock resume NODE.",
    creating: "The node's creation is in progress or was interrupted. To finish it, run paddock up.",
    destroying: "The node's deletion is in progress or was interrupted. To finish it, run paddock destroy NODE.",
    destroyed: 'The node has been deleted. To see the disks that were retained, run paddock disk list.',
    pending: 'The command ended before it got to this node. Fix the failure, if any, and run the command again.',
    error: 'A step failed on this node. Fix the cause that paddock history show ID gives, and run the command again.',
    unknown:
      'Paddock cannot tell whether the VM is running, and will not assume that it has stopped. For the reason, run paddock status.',
  },
};

const labStates: LabelSet<Exclude<LabStatus, NodeStatus['observed']>> = {
  title: 'lab state',
  shownIn: 'the list of labs, which otherwise shows the state that all nodes share',
  labels: {
    mixed: 'The nodes are in different states. To see each, run paddock status --lab NAME.',
    empty: 'The lab has no nodes. To create them, run paddock up.',
  },
};

const vmExits: LabelSet<NonNullable<NodeStatus['ended']>> = {
  title: 'VM exit',
  shownIn: 'the JSON key ended of status',
  labels: {
    by_guest: 'The guest powered itself off. To boot it, run paddock start NODE.',
    by_signal: 'Another program ended QEMU with a signal. To boot the node, run paddock start NODE.',
    by_monitor: "Another client of QEMU's monitor told it to quit. To boot the node, run paddock start NODE.",
    killed:
      'QEMU crashed or was killed, for example because the host ran out of memory. Read paddock logs NODE --source qemu, then run paddock start NODE.',
    unexplained: 'QEMU exited cleanly without logging a cause. To boot the node, run paddock start NODE.',
    host_restarted: 'The host has rebooted since the VM started. To boot the nodes, run paddock start.',
  },
};

const performedActions: LabelSet<NodeReport['action'] | 'unchanged'> = {
  title: 'result action',
  shownIn: "the ACTION column of a command's result, and its JSON key action",
  labels: {
    created: 'The command created the node.',
    recreated: 'The command replaced the node with a new VM and a new root disk.',
    started: "The command started the node's VM.",
    restarted: "The command stopped the node's VM and started it again.",
    resized: "The command changed the node's CPUs, memory or disk sizes.",
    updated: 'The command changed settings of the node in place.',
    stopped: "The command stopped the node's VM.",
    suspended: "The command saved the node's memory and ended its VM.",
    resumed: 'The node continued from its saved memory.',
    destroyed: 'The command deleted the node.',
    restored: 'The command returned the node, or one of its disks, to a snapshot.',
    saved: 'The command saved the node in a snapshot.',
    snapshot_deleted: 'The command deleted a snapshot of the node or of one of its disks.',
    disk_deleted: 'The command deleted a retained disk of the node.',
    disk_imported: 'The command replaced the contents of a disk with an imported file.',
    failed: 'The command failed on this node. Fix the cause in the error, and run the command again.',
    none: 'The command did not change the node. The table shows this as unchanged.',
    unchanged: 'The command did not change the node. JSON reports this as none.',
  },
};

const nodeProgress: LabelSet<Extract<Event, { kind: 'node_finished' }>['result']> = {
  title: 'node progress',
  shownIn: "a node's last line of progress",
  labels: {
    ready: 'The guest answers over SSH and has been set up.',
    running: 'The VM has started, but the command did not wait for its guest. To wait for it, run paddock up.',
    stopped: 'The VM has stopped.',
    suspended: "The node's memory has been saved.",
    resized: 'The new sizes have been applied.',
    destroyed: 'The node has been deleted.',
    done: "The node's steps have finished.",
    unchanged: 'The node needed no step.',
    error: 'A step failed on this node. The error follows at the end of the output.',
    not_started:
      "The node's steps did not begin, because the command was interrupted or a step on another node failed. Run the command again.",
  },
};

const bootStages: LabelSet<BootStage> = {
  title: 'boot stage',
  shownIn: 'the progress of a wait for a guest',
  labels: {
    firmware:
      'The firmware is looking for a boot loader. If the boot stays here, the image may need the other firmware, which paddock image import --boot selects.',
    'boot loader':
      'The boot loader is loading the kernel. If the boot stays here, inspect it with paddock console NODE.',
    kernel: 'The kernel is starting. If the boot stays here, read paddock logs NODE.',
    services: "The guest's init system is starting services. If the boot stays here, read paddock logs NODE.",
    'cloud-init':
      'The guest is running cloud-init, which creates the login user and applies user data. If the boot stays here, read paddock logs NODE.',
  },
};

const setupStages: LabelSet<GuestStage> = {
  title: 'guest setup stage',
  shownIn: 'the start of a warning or a repair from guest setup, which paddock up repeats',
  labels: {
    hostname: "This stage sets the guest's host name.",
    system: 'This stage installs the services of Paddock, such as the root shell.',
    names: "This stage writes the names of the lab's nodes to the guest's /etc/hosts.",
    address: "This stage configures the node's addresses on the lab's networks.",
    time: "This stage corrects the guest's clock.",
    control: 'This stage gives the control node SSH access to its peers.',
    disks: 'This stage formats and mounts the data disks.',
    shares: 'This stage mounts the shared directories.',
    user_data: 'This stage reports the errors of cloud-init and of vm_user_data.',
  },
};

const stepStatuses: LabelSet<StepStatus | StepPhase> = {
  title: 'provisioning step status',
  shownIn: 'the steps of a plan or a result, and their progress',
  labels: {
    pending: 'The step has not run on this node. The next paddock up runs it, unless it is manual.',
    running: 'The step has started, and its outcome has not been recorded. To wait for it, run paddock up.',
    following: 'An earlier command started the step, and this command is waiting for it.',
    rebooting: 'The step has succeeded, and the node is rebooting because the step has reboot: true.',
    rebooted: 'The node has come back from the reboot that the step asked for.',
    done: 'The step has succeeded. To run it again, run paddock provision --step NAME.',
    changed:
      'The step succeeded, and was edited afterwards. Unless its rerun option says otherwise, it runs again only through paddock provision --step NAME.',
    failed: 'The step has failed. Fix it and run paddock up, which runs it again.',
    unfinished: 'The command stopped waiting before the step had ended. To learn its outcome, run paddock up.',
    unknown:
      'The step started and left no result. Check its effects, then repeat it with paddock provision --step NAME, or add --mark-done to continue without it.',
  },
};

const stepOptions: LabelSet<StepDescription['rerun' | 'runsOn']> = {
  title: 'provisioning step option',
  shownIn: 'the JSON keys rerun and runsOn of the steps in a plan',
  labels: {
    never: 'Once the step has succeeded, up does not run it again.',
    changed: 'After an edit, up runs the step again.',
    always: 'Every up runs the step again.',
    nodes: 'The step runs in each of its nodes.',
    host: 'The playbook runs on the host.',
    control: 'The playbook runs on the control node.',
  },
};

const skipReasons: LabelSet<SkippedTask['reason']> = {
  title: 'reason for a skipped task',
  shownIn: 'the JSON key notRehearsed of an Ansible run',
  labels: {
    local: 'The task would act on this computer. To run it unconfined, list it in vm_ansible.local_tasks.',
    fetch: 'The task would copy files to this computer. To run it, list it in vm_ansible.local_tasks.',
    download: 'The task would download from a host that vm_internet does not allow. To run it, add that host.',
    server: 'The task would contact a real server of the inventory from this computer.',
    no_node: 'The task is delegated to a host without a node. To run it, give that host a node.',
    skip: 'The task or its role matches an entry of vm_ansible.skip.',
    play: 'The whole play is for this computer. To run it, list it in vm_ansible.local_tasks, or name its host in --limit.',
  },
};

const noResumeReasons: LabelSet<NoResumeReason> = {
  title: 'reason for no resume command',
  shownIn: 'the JSON key noResumeReason of an Ansible run',
  labels: {
    handler: 'The failed task is a handler.',
    rescue: 'The failed task is in rescue or always.',
    dynamic_include: 'The failed task is inside include_tasks or include_role.',
    implicit_task: 'Ansible has added the failed task, as it does to gather facts.',
    repeated_name: 'The name of the failed task also matches an earlier task.',
    unprintable_name: 'The name of the failed task contains a secret or a control character.',
    changed_inventory: 'The failed task follows add_host or group_by.',
    ansible_bug: 'In the first releases of ansible-core 2.20, --start-at-task silently skips tasks.',
    undefined_after_resume: 'A resumed run has failed at an undefined variable, which a skipped task may set.',
  },
};

export const nodeLabels: readonly LabelSet[] = [
  planActions,
  changeClasses,
  manifestSources,
  skipReasons,
  noResumeReasons,
  nodeStates,
  labStates,
  vmExits,
  performedActions,
  nodeProgress,
  bootStages,
  setupStages,
  stepStatuses,
  stepOptions,
];
