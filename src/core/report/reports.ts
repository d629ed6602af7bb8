// The results that commands return. Field names are public JSON keys.
import type { PlaybookReport } from '../ansible/playbook-report.ts';
import type { Instant, NodeName, Uuid } from '../base/primitives.ts';
import type { CheckoutWork } from '../checkouts/work.ts';
import type { NextCommand } from '../errors/classes.ts';
import type { Failure } from '../errors/result.ts';
import type { FailedUnit, FailedUnitOnNode } from '../guest/failed-units.ts';
import type { Refusal } from '../network/refusals.ts';
import type { ActionKind } from '../plan/actions.ts';
import type { Outcome } from '../plan/model.ts';
import type { StepStatus } from '../provision/model.ts';
import type { Evidence, StepEvidence } from '../recovery/evidence.ts';
import type { Verdict } from '../recovery/verdicts.ts';
import type { NeededTool } from '../spec/host-tools.ts';
import type { ShareSpec } from '../spec/spec.ts';
import type { VmExitKind } from '../spec/vm.ts';
import type { OperationStatus, RetainedDisk } from '../state/model.ts';
import type { NetworkFault } from '../state/network-faults.ts';
import type { OrphanedDisk, OrphanedNode } from '../state/orphans.ts';
import type { SizeProgress } from '../state/resize.ts';
import type { FailedCommand, StepState } from '../state/step-status.ts';
import type { VmFault } from '../state/vm-faults.ts';
import type { Warning } from '../warnings/catalog.ts';
import type { RecreateRemainder } from './unfinished-recreate.ts';

/** A report as it appears in JSON, where warnings are messages. */
export type WithWarningText<Report extends { readonly nodes: readonly object[] }> = Omit<
  Report,
  'nodes' | 'warnings'
> & {
  readonly warnings?: readonly string[];
  readonly nodes: readonly (Omit<Report['nodes'][number], 'warnings'> & { readonly warnings: readonly string[] })[];
};

/** The JSON of `status`; read-only, takes no lock. */
export interface StatusReport {
  readonly deployment: {
    readonly id: Uuid;
    /** Null if the creation time cannot be read from the state. */
    readonly createdAt: Instant | null;
    readonly subnet: string;
    readonly user: string;
    readonly control: NodeName | null;
  } | null;
  /** A lab-wide notice, such as an interrupted operation or damaged state. */
  readonly note: string | null;
  readonly nodes: readonly NodeStatus[];
  /** Absent if there is no lab. */
  readonly network?: NetworkReport;
  /** The ways out of the closed nodes. Absent if there are none. */
  readonly warnings?: readonly Warning[];
  readonly retained: readonly RetainedDisk[];
  /** Node directories and VMs of this lab that are missing from the state. */
  readonly unregistered: readonly OrphanedNode[];
  /** Data disks that neither the state nor a node directory refers to. */
  readonly unregisteredDisks: readonly OrphanedDisk[];
}

export interface NetworkReport {
  readonly transport: 'switch' | 'bridge';
  /** Null if no running VM needs a switch. */
  readonly switch: SwitchStatus | null;
  readonly faults: readonly NetworkFault[];
  /** Present after `network connect`. */
  readonly host?: HostLinkStatus;
}

export interface HostLinkStatus {
  /** The tap device. */
  readonly device: string;
  /** The host's address, in CIDR notation. */
  readonly address: string;
  /** `ready`: no node is running. `missing`: the device is not set up, as after a reboot of the host. */
  readonly link: 'connected' | 'disconnected' | 'ready' | 'missing';
}

export interface SwitchStatus {
  readonly state: 'running' | 'not_running' | 'unresponsive' | 'outdated';
  readonly pid: number | null;
  /** Running nodes that are not known to be connected with their current faults. */
  readonly pending: readonly string[];
  /** Present after `network connect`. */
  readonly hostConnected?: boolean;
  /** Present while nodes run that use the gateway. */
  readonly gateway?: { readonly connected: boolean; readonly pid: number | null; readonly nodes: readonly string[] };
  /** Present if the gateway has ended through a known bug of QEMU. */
  readonly gatewayAdvice?: string;
}

export interface NodeStatus {
  readonly name: NodeName;
  readonly address: string;
  readonly recorded: 'running' | 'stopped' | 'suspended' | 'creating' | 'destroying' | 'error';
  readonly observed: 'running' | 'paused' | 'stopped' | 'suspended' | 'unknown';
  /** How the VM exited, if Paddock did not stop it. */
  readonly ended: VmExitKind | 'host_restarted' | null;
  /** Explains an unknown or unexpected observed state. */
  readonly reason: string | null;
  readonly evidence: Evidence;
  readonly accelerator: { readonly name: string; readonly reason: string } | null;
  readonly cpus: number;
  readonly memoryBytes: number;
  readonly image: string;
  readonly ssh: { readonly host: string; readonly port: number; readonly user: string } | null;
  /** Forwards of the running VM, `ADDRESS:HOSTPORT:GUESTPORT`. */
  readonly ports: readonly string[];
  /** The forwards of `vm_auto_ports`, in the same format. Absent if there are none. */
  readonly sessionPorts?: readonly string[];
  readonly shares: readonly ShareSpec[];
  /** Present for a node with a private checkout, once that has been copied. */
  readonly checkouts?: readonly CheckoutWork[];
  /** The mount points of the shares whose `watch` cannot raise events. Absent if there are none. */
  readonly polledShares?: readonly string[];
  /** Present if the node is closed, and so is its VM if it has one. */
  readonly internet?: false;
  /** The `vm_internet` list of a closed node. */
  readonly destinations?: readonly string[];
  readonly pid: number | null;
  /** An unfinished resize and the command that resumes it. */
  readonly resize: { readonly sizes: readonly SizeProgress[]; readonly next: NextCommand } | null;
  readonly failedSteps?: readonly string[];
  /** Present after a check. True if the node runs without faults, and its logins, disks and shares work. */
  readonly healthy?: boolean;
  /** Present after a check that found some. They do not affect `healthy`, because a node can work without them. */
  readonly failedUnits?: readonly FailedUnit[];
  /** The faults that were injected into the VM. Absent if there are none. */
  readonly faults?: readonly VmFault[];
  /** Null if the guest was not probed. */
  readonly guest: GuestAnswer | null;
  readonly warnings: readonly Warning[];
}

/** The state that all nodes of a lab share, if any. */
export type LabStatus = NodeStatus['observed'] | 'mixed' | 'empty';

export interface GuestAnswer {
  /** The guest responds over SSH with the expected host key and instance id. */
  readonly answers: boolean;
  /** Null if the guest responds. */
  readonly problem: string | null;
  /** How far the guest's clock was ahead of the host's, in whole seconds. Null if the guest does not respond. */
  readonly clockAheadSeconds: number | null;
  /** Whether the clock was corrected. */
  readonly clockMoved: boolean;
  /** Present while `--keep-clock` leaves the clock as it is. */
  readonly clockKept?: true;
  /** Present if the guest neither responded nor refused, so that it may only be slow. */
  readonly timedOut?: true;
  /** Guest configuration lost since setup, which `up` restores. */
  readonly undone: readonly Warning[];
}

/** The result of a mutating command. */
export interface OperationReport {
  /** Null when there was nothing to do and so no operation. */
  readonly operationId: Uuid | null;
  readonly status: 'complete' | 'error' | 'partial' | 'cancelled';
  readonly nodes: readonly NodeReport[];
  /** `node` is null where a step concerns no node. */
  readonly steps: readonly { readonly node: NodeName | null; readonly kind: string; readonly state: StepState }[];
  readonly failures: readonly NodeFailure[];
  /** Disks that were kept, for the commands that remove nodes. */
  readonly retained: readonly RetainedDisk[];
  /** Absent if no provisioning step concerns the nodes. */
  readonly provisioning?: StepsReport;
  /** Present for `up --cache`. */
  readonly cache?: CacheReport;
  /** Present for `recreate`. The output shows it only as suggested commands. */
  readonly remainder?: RecreateRemainder;
}

export interface CacheReport {
  /** `prefix`: the template lacked the later steps. `skipped`: this command can neither use nor save a template. */
  readonly result: 'hit' | 'prefix' | 'miss' | 'skipped';
  /** The ID of the template that the lab was made from. */
  readonly template: string | null;
  /** Why no template was used. */
  readonly reason:
    | 'no_template'
    | 'nodes_changed'
    | 'image_changed'
    | 'host_changed'
    | 'share_changed'
    | 'step_changed'
    | 'secret_changed'
    | 'template_unusable'
    | 'lab_has_nodes'
    | 'retained_disk'
    | 'persistent_disk'
    | 'node_selection'
    | 'no_wait'
    | 'shares'
    | 'bridge'
    | 'cache_unusable'
    | 'check_failed'
    | null;
  readonly message: string;
  /** The ID of the template that this command saved. */
  readonly saved: string | null;
  readonly notSaved:
    | 'up_failed'
    | 'undeclared_inputs'
    | 'lab_changed'
    | 'guest_modified'
    | 'share_modified'
    | 'save_failed'
    | 'part_of_lab'
    | 'quick_steps'
    | null;
  /** The checkpoints that this command saved, each with its number of steps. The budget may since have evicted some. */
  readonly checkpoints: readonly { readonly id: string; readonly steps: number }[];
  /** The nodes that booted although others could use the cache. */
  readonly booted?: readonly BootedNode[];
  /** After a failed step, the arguments of the command that rebuilds the nodes from the cache. */
  readonly rebuildCommand?: readonly string[];
}

export interface BootedNode {
  readonly node: NodeName;
  /** The paths of the persistent disks that it kept. */
  readonly disks: readonly string[];
}

export interface StepsReport {
  /** The step that `--mark-done` recorded. */
  readonly markedDone?: string;
  /** What `vm_internet` refused while the steps ran. Absent if it refused nothing. */
  readonly refused?: readonly Refusal[];
  /** The units that were failed or restarting after the steps. Absent if there were none. */
  readonly failedUnits?: readonly FailedUnitOnNode[];
  readonly steps: readonly {
    readonly name: string;
    /** `ran` is true if this command ran the step, or waited for it. */
    readonly nodes: readonly { readonly name: NodeName; readonly status: StepStatus; readonly ran: boolean }[];
    readonly playbook?: PlaybookReport;
    /** False if the step ran with added arguments, so that the statuses are those of earlier runs. */
    readonly recorded?: false;
  }[];
}

export interface NodeReport {
  readonly name: NodeName;
  readonly outcome: Outcome | null;
  readonly action:
    | 'created'
    | 'recreated'
    | 'started'
    | 'restarted'
    | 'resized'
    | 'updated'
    | 'stopped'
    | 'suspended'
    | 'resumed'
    | 'destroyed'
    | 'restored'
    | 'saved'
    | 'snapshot_deleted'
    | 'disk_deleted'
    | 'disk_imported'
    | 'failed'
    | 'none';
  readonly state: 'running' | 'stopped' | 'suspended' | 'destroyed' | 'pending' | 'error' | 'unknown';
  readonly ready: boolean;
  readonly address: string;
  readonly ssh: { readonly host: string; readonly port: number; readonly user: string } | null;
  readonly accelerator: { readonly name: string; readonly reason: string } | null;
  readonly warnings: readonly Warning[];
  readonly repairs: readonly string[];
  /** The forwards of a running VM, in the format of `status`. Absent if there are none. */
  readonly ports?: readonly string[];
}

/** Where a failure occurred, if not in a step of the operation. */
export type FailureStage = 'preflight' | 'provision' | 'network' | 'unknown';

export interface NodeFailure {
  /** Null when it concerns the whole command. */
  readonly node: NodeName | null;
  readonly stage: ActionKind | FailureStage;
  readonly failure: Failure;
}

/** The JSON of `history`, newest first. */
export interface HistoryReport {
  readonly note: string | null;
  readonly operations: readonly PastOperation[];
  /** Unreadable operation files. */
  readonly damaged: readonly { readonly file: string; readonly problem: string }[];
}

export interface PastOperation {
  readonly id: Uuid;
  readonly command: string;
  /** The snapshot that a `snapshot` command saved, restored or deleted. Absent for other commands. */
  readonly snapshot?: string;
  readonly status: OperationStatus;
  readonly startedAt: Instant;
  /** Null if the operation is still open or was killed. */
  readonly endedAt: Instant | null;
  readonly durationMs: number | null;
  readonly nodes: readonly NodeName[];
  readonly steps: { readonly complete: number; readonly all: number };
}

/** The JSON of `history show ID`. */
export interface OperationHistory extends Omit<PastOperation, 'steps'> {
  readonly manifest: { readonly path: string; readonly sha256: string } | null;
  readonly planHash: string | null;
  /** Path of the saved manifest, if there is one. */
  readonly inputs: string | null;
  readonly steps: readonly PastStep[];
  /** The first program that failed, with the end of its output. */
  readonly failedCommand: FailedCommand | null;
  /** Arguments that repeat the operation. Null if it is not repeatable. */
  readonly again: readonly string[] | null;
}

export interface PastStep {
  readonly id: string;
  readonly node: NodeName | null;
  readonly kind: string;
  readonly disk: string | null;
  readonly state: StepState;
  readonly startedAt: Instant | null;
  readonly endedAt: Instant | null;
  readonly durationMs: number | null;
  readonly error: { readonly reason: string; readonly message: string } | null;
}

/** What `recover` found and recorded. */
export interface RecoverReport {
  readonly dryRun: boolean;
  readonly operations: readonly RecoveredOperation[];
  /** Present only if the user was asked to confirm that VMs have stopped. */
  readonly accepted?: readonly AcceptedVm[];
}

/** A VM outside any open operation that the user confirmed as stopped. */
export interface AcceptedVm {
  readonly node: NodeName;
  readonly uuid: Uuid;
  readonly evidence: Evidence;
}

export interface RecoveredOperation {
  readonly id: Uuid;
  readonly command: string;
  /** `closed` if recovery is complete. */
  readonly status: 'open' | 'closed';
  readonly steps: readonly RecoveredStep[];
  /** The commands that finish a `recreate` or a cached build, in order. They replace those of the steps. */
  readonly next?: readonly (readonly string[])[];
}

export interface RecoveredStep {
  readonly id: string;
  /** Null where a step concerns no node. */
  readonly node: NodeName | null;
  readonly kind: ActionKind;
  readonly recorded: StepState;
  readonly evidence: StepEvidence;
  readonly verdict: Verdict;
  /** The verdict rests on user confirmation instead of evidence. */
  readonly accepted: boolean;
  /** Arguments of the suggested command, if any. */
  readonly next: readonly string[] | null;
  /** Instructions for a `manual` verdict. */
  readonly check: string | null;
}

/** The result of one host check. */
export interface HostFinding {
  readonly name: string;
  /** The requirement, printed after "needs". */
  readonly needs: string;
  /** `limited` means that an optional feature is affected. */
  readonly state: 'ok' | 'limited' | 'missing';
  /** The value that the check found. A key of `doctor --json`. */
  readonly saw: string | null;
  readonly failures: readonly Failure[];
}

export interface DoctorReport {
  /** All mandatory requirements are met. */
  readonly ready: boolean;
  readonly findings: readonly HostFinding[];
}

/** How a script ran in one node. */
export interface ProvisionedNode {
  readonly name: NodeName;
  /** Null if the script did not exit normally. */
  readonly exitStatus: number | null;
  readonly timedOut: boolean;
  /** The tail of the output, up to the capture limit. */
  readonly stdout: string;
  readonly stderr: string;
  /** True if the beginning of stdout or stderr was dropped. */
  readonly truncated: boolean;
  /** Null if the script exited with status 0. */
  readonly failure: Failure | null;
}

export interface ProvisionReport extends Pick<StepsReport, 'failedUnits'> {
  readonly status: 'complete' | 'partial' | 'error' | 'cancelled';
  readonly nodes: readonly ProvisionedNode[];
}

/** The result of `setup`. */
export interface SetUpHostReport {
  readonly status: 'nothing_missing' | 'planned' | 'installed';
  /** The tools that were missing before the installation. */
  readonly missing: readonly NeededTool[];
  readonly packages: readonly string[];
  /** The install command line. Null if nothing is missing. */
  readonly command: string | null;
}

/** The result of `recover --adopt`. */
export interface AdoptReport {
  /** The unreadable state file, if any. */
  readonly damaged: string | null;
  readonly adopted: readonly {
    readonly name: NodeName;
    readonly uuid: Uuid;
    readonly folder: string;
    readonly address: string;
    readonly state: 'running' | 'paused' | 'stopped' | 'creating';
    readonly pid: number | null;
    readonly protect: boolean;
    /** True if `vm_protect` and `vm_ports` were recovered from the history. Otherwise the next `up` applies them. */
    readonly agreedOnFile: boolean;
  }[];
  readonly retained: readonly { readonly node: NodeName; readonly disk: string; readonly file: string }[];
  /** Files whose owner could not be determined. */
  readonly leftAlone: readonly { readonly path: string; readonly problem: string }[];
}

/** With a `behavior` finding, the lab differs from the Vagrant lab or the real servers. */
export type FindingLevel = 'behavior' | 'note';

/** The subject of a finding of `init --from`. */
export type FindingKind =
  | 'box'
  | 'disk'
  | 'folder'
  | 'forward'
  | 'host_command'
  | 'host_file'
  | 'inventory'
  | 'local_task'
  | 'real_address'
  | 'manifest'
  | 'machine'
  | 'network'
  | 'provisioner'
  | 'script'
  | 'secret'
  | 'setting';

/** True if nothing was adopted and no damaged state was replaced. */
export function adoptedNothing({ damaged, adopted, retained }: AdoptReport): boolean {
  return damaged === null && adopted.length === 0 && retained.length === 0;
}

/** Every active fault of a lab. Nodes without a fault are omitted. */
export interface FaultReport {
  readonly nodes: readonly { readonly name: NodeName; readonly faults: readonly VmFault[] }[];
  readonly network: Pick<NetworkReport, 'faults'>;
}

/** Field names are public JSON keys. */
export interface Summary {
  readonly state: LabStatus;
  readonly nodes: readonly { readonly name: string; readonly state: string }[];
  readonly diskBytes: number;
  readonly note: string | null;
  /** Present if a private checkout has work that the host lacks, or may have. */
  readonly hasUnfetchedWork?: true;
  /** Present if that is only assumed, for example because a guest has not answered in time. */
  readonly isWorkUnknown?: true;
}
