import type { Uuid } from '../../src/core/base/primitives.ts';
import type { Failure } from '../../src/core/errors/result.ts';
import type { StepEnd } from '../../src/core/provision/launch.ts';
import type { LinkConditions } from '../../src/core/state/network-faults.ts';
import type { ProcessIdentity } from '../../src/core/state/process-identity.ts';
import type { VmConfig } from '../../src/ports/backend.ts';
import type { OutboundFilter } from '../../src/ports/network.ts';

export interface ModelVm {
  readonly identity: ProcessIdentity;
  state: 'paused' | 'running';
  cpus: number;
  memoryBytes: number;
  readonly config: VmConfig;
  awaitsMemory?: boolean;
  /** The guest has unmounted its 9p shares, as it must for a save of its memory. */
  hasUnmountedShares?: boolean;
  /** The faults in effect, by the serial number of the disk. */
  diskFaults?: ReadonlyMap<string, object>;
  /** Absent until the switch applies a fault to the inventory NIC. */
  link?: LinkConditions;
  /** The rules that the switch last got for the VM's traffic to the gateway. */
  filter?: OutboundFilter;
  /** Stands for the contents of the guest's memory. */
  memory?: string;
  /** The host ports that the VM listens on. */
  ports: readonly number[];
  /** Absent until the forwards in `config` are replaced. */
  forwards?: VmConfig['management']['forwards'];
}

/** The files and VMs of a simulated host, as plain values that a test can read and change. */
export interface ModelHost {
  /** File contents by absolute path. */
  readonly files: Map<string, string>;
  readonly vms: Map<Uuid, ModelVm>;
  /** Directories of the nodes that have console output. */
  readonly ran: Set<string>;
  /** The marker of each guest, followed by its setup inputs as `# ` lines. */
  readonly guests: Map<Uuid, readonly string[]>;
  /** Guests with a known host key. SSH refuses all others. */
  readonly pinned: Set<Uuid>;
  /** By node name: the guest that `paddock changes` finds. */
  readonly surveys: Map<string, object | null>;
  /** Every mutation in order, `<verb> <object>`. */
  readonly effects: string[];
  /** An effect named here fails once with these failures, before it changes anything. */
  readonly failing: Map<string, readonly Failure[]>;
  /** VMs whose status cannot be determined. */
  readonly silent: Set<Uuid>;
  /** Serials of the data disks that guests report as damaged. */
  readonly damaged: Set<string>;
  /** The diagnostic that a guest returns instead of expanding a grown disk, by serial. */
  readonly growthBlocker: Map<string, string>;
  /** Guests cannot write new SSH keys, as with a read-only root file system. */
  refusesKeys: boolean;
  nextPid: number;
  /** The most that a guest accepts, regardless of the size of its VM. */
  readonly guestLimits: { cpus: number; memoryBytes: number };
  /** Memory used by the programs in each guest. */
  usedMemoryBytes: number;
  /** Provisioning. A run is `NODE STEP`, `NODE reboot`, or `host ARGUMENTS` for a playbook on the host. */
  readonly steps: {
    readonly runs: string[];
    readonly succeeded: string[];
    /** The outcomes of the next runs. */
    readonly ends: Map<string, StepEnd[]>;
    /** The files of run-step.sh in all guests. */
    readonly evidence: Map<string, StepEnd>;
    readonly secrets: Map<string, string>;
    readonly log: string[];
    hasAnsible: boolean;
  };
}

export function modelHost(): ModelHost {
  return {
    files: new Map(),
    vms: new Map(),
    ran: new Set(),
    guests: new Map(),
    pinned: new Set(),
    surveys: new Map(),
    effects: [],
    failing: new Map(),
    silent: new Set(),
    damaged: new Set(),
    growthBlocker: new Map(),
    refusesKeys: false,
    nextPid: 1000,
    guestLimits: { cpus: Infinity, memoryBytes: Infinity },
    usedMemoryBytes: 0,
    steps: {
      runs: [],
      succeeded: [],
      ends: new Map(),
      evidence: new Map(),
      secrets: new Map(),
      log: [],
      hasAnsible: true,
    },
  };
}

/** Logs the effect and returns any failures injected for it. */
export function recordEffect(host: ModelHost, effect: string): readonly Failure[] | null {
  host.effects.push(effect);
  const failures = host.failing.get(effect) ?? null;
  host.failing.delete(effect);
  return failures;
}

export function modelIdentity(pid: number): ProcessIdentity {
  return {
    machineId: 'machine',
    bootId: 'boot',
    pidNamespace: 'pid:[1]',
    pid,
    startTime: String(pid * 10),
    executable: '/usr/bin/qemu-system-x86_64',
    argvSha256: `argv-${pid}`,
  };
}
