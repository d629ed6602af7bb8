// The engine's inputs: the ports through which it performs I/O, and the requests that it accepts.
import type { Uuid } from '../../core/base/primitives.ts';
import type { ResolvedLab } from '../../core/manifest/model.ts';
import type { PersistentDeletion } from '../../core/plan/authorize-persistent.ts';
import type { PlannedCommand, PlanSource } from '../../core/plan/model.ts';
import type { Provisioning } from '../../core/provision/model.ts';
import type { OperationReport } from '../../core/report/reports.ts';
import type { NodeDisks } from '../../core/state/disks.ts';
import type { LabState } from '../../core/state/model.ts';
import type { Hypervisor } from '../../ports/backend.ts';
import type { Checkouts } from '../../ports/checkouts.ts';
import type { FrozenFiles } from '../../ports/frozen.ts';
import type { Guest } from '../../ports/guest.ts';
import type { Approver, Clock, EventSink, HostResources, Identifiers, LogFiles, Processes } from '../../ports/host.ts';
import type { ImageStore } from '../../ports/images.ts';
import type { OtherLabs } from '../../ports/labs.ts';
import type { HostNetwork, HostRouting, LabService, LabSwitch } from '../../ports/network.ts';
import type { StepHost } from '../../ports/provision.ts';
import type { RootConsole } from '../../ports/root-shell.ts';
import type { ShareServers, ShareWatchers } from '../../ports/shares.ts';
import type { LabDirectory, Layout, LockQueue, NodeFiles, StateStore } from '../../ports/state.ts';
import type { TemplateStore } from '../../ports/templates.ts';
import type { StateSession } from './state-session.ts';

/** All of the engine's dependencies. The CLI builds them once per command. */
export interface EnginePorts {
  readonly version: string;
  readonly layout: Layout;
  readonly clock: Clock;
  readonly identifiers: Identifiers;
  readonly processes: Processes;
  readonly resources: HostResources;
  readonly store: StateStore;
  readonly lockQueue: LockQueue;
  readonly nodeFiles: NodeFiles;
  readonly home: LabDirectory;
  readonly frozen: FrozenFiles;
  readonly otherLabs: OtherLabs;
  readonly hypervisor: Hypervisor;
  readonly labService: LabService;
  readonly labSwitch: LabSwitch;
  readonly shareServers: ShareServers;
  readonly shareWatchers: ShareWatchers;
  readonly hostNetwork: HostNetwork;
  readonly routing: HostRouting;
  readonly guest: Guest;
  readonly rootShell: RootConsole;
  readonly stepHost: StepHost;
  readonly checkouts: Checkouts;
  readonly images: ImageStore;
  readonly templates: TemplateStore;
  readonly logs: LogFiles;
  readonly events: EventSink;
  readonly approver: Approver;
  /** Set by `holdLock`. Commands then run under that lock, and leave it held. */
  readonly heldLock?: StateSession;
}

/** The options of every command that runs steps. */
export interface RunOptions {
  /** How many nodes may work at the same time. The default depends on the host. */
  readonly parallel?: number | undefined;
  readonly signal: AbortSignal;
}

/** Lets a command act while no step is running and the lock is free. */
export interface BetweenSteps {
  /** Asked before a step begins on its first node. */
  readonly wantsPause: (step: string) => boolean;
  /** cloud-init has finished on all nodes. */
  readonly pause: (step: string, state: LabState) => Promise<void>;
}

/** The options of the commands that apply a plan. Their specs describe them. */
interface PlannedOptions {
  readonly expectPlan: string | null;
  readonly wait: boolean;
  readonly rollback: boolean;
  readonly yes: boolean;
  readonly provision?: boolean;
  readonly cache?: boolean | undefined;
  readonly resetCorruptDisks?: boolean;
  readonly restart?: boolean;
  readonly shares?: boolean;
}

/** A request for a command that applies a plan. The manifest is already parsed and resolved. */
export interface PlannedRequest extends RunOptions, WorkDisposal, PlannedOptions {
  readonly command: PlannedCommand;
  /** Null falls back to the applied specs. */
  readonly desired: ResolvedLab | null;
  readonly source: PlanSource;
  /** Refuses a plan that discards or alters other instances and disks than these. */
  readonly mayAffect?: readonly Uuid[];
  /** The contents of the manifest's user-data files, by SHA-256. */
  readonly userData: ReadonlyMap<string, Uint8Array>;
  readonly scope: readonly string[] | null;
  /** The resolved manifest to save with the operation, with Paddock's variables only. Null without a manifest. */
  readonly savedManifest: string | null;
  /** `recreate` only. */
  readonly deletePersistent?: PersistentDeletion;
  /** The manifest's steps. Absent without a manifest. */
  readonly provisioning?: Provisioning | undefined;
  /** Called with the report of the operation, before the steps. */
  readonly betweenSteps?: ((report: OperationReport) => Promise<BetweenSteps | undefined>) | undefined;
}

/** Both let a command delete the unfetched work of private checkouts. */
export interface WorkDisposal {
  readonly discardWork?: boolean | undefined;
  /** The lab is temporary or was never used, so no question lists the work either. */
  readonly ignoresProtection?: boolean | undefined;
}

/** A request for a command that applies no manifest: `start`, `stop`, `restart`, `destroy` or `purge`. */
export interface StateRequest extends RunOptions, WorkDisposal {
  /** Null for all nodes. */
  readonly scope: readonly string[] | null;
  readonly force: boolean;
  readonly yes: boolean;
  readonly deletePersistent: boolean;
  readonly expectPlan: string | null;
  readonly ignoreManifest?: boolean;
  readonly wait?: boolean;
  readonly keepClock?: boolean;
  readonly setClock?: boolean;
  /** `destroy` only: the nodes of the manifest. A disk that they mark as persistent is kept, even before `up` records that. */
  readonly manifestNodes?: readonly NodeDisks[];
  /** The nodes that the manifest protects, even before `up` records that. */
  readonly protectedNodes?: readonly string[];
}
