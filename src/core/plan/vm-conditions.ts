// Decides whether a VM accepts a kind of work. The failure of each condition names the command that leads out of it.
import { failure, type Failure } from '../errors/result.ts';
import { type Evidence, isOutOfReach, unknownVmFailure } from '../recovery/evidence.ts';
import { rootDiskPath } from '../spec/disks.ts';
import type { LabState, NodeRecord, RegistrationStatus } from '../state/model.ts';
import { recordedPower } from '../state/power.ts';
import type { VmFault } from '../state/vm-faults.ts';
import type { Grant } from './actions.ts';
import { findUnfinishedChange, notRunning } from './blockers.ts';
import { hasPause, vmFaults } from './vm-faults.ts';

/**
 * - `console` attaches to the serial port, and `shell` opens the root console.
 * - `login` needs only the root disk, or is the user's session, which may use a faulty data disk on purpose.
 * - `script` is a step or one of Paddock's scripts, which can touch every disk.
 * - `inject` adds a fault.
 * - `save` stores or continues a running guest, and `change` is any other change to the VM or its snapshots.
 * - `stop` ends the VM. Its step removes any faults, and proves the exit of a VM of unknown status.
 * - `reset` only needs to know whether the VM runs, as a restore, a recreate or the removal of a fault does.
 */
const kindsOfWork = ['console', 'shell', 'login', 'script', 'inject', 'save', 'change', 'stop', 'reset'] as const;
export type VmWork = (typeof kindsOfWork)[number];

type Row<Columns> = { readonly [Index in keyof Columns]: boolean };
const [X, _] = [true, false];

/** `X` refuses the work. The first condition that does so is reported. */
// biome-ignore format: the columns are aligned
const refuses = {
  //             console shell login script inject save change stop reset
  foreign:      [X,      X,    X,    X,     X,     X,   X,     X,   X],
  out_of_reach: [_,      _,    _,    _,     X,     X,   X,     X,   X],
  unknown:      [_,      _,    _,    _,     X,     X,   X,     _,   X],
  stopped:      [X,      X,    X,    X,     X,     _,   _,     _,   _],
  frozen:       [_,      X,    X,    X,     _,     X,   X,     _,   _],
  faulty_disk:  [_,      _,    _,    X,     _,     X,   X,     _,   _],
  slow_disk:    [_,      _,    _,    _,     _,     X,   X,     _,   _],
  halted:       [_,      X,    X,    X,     X,     X,   _,     _,   _],
  paused:       [_,      X,    X,    X,     X,     _,   _,     _,   _],
  no_monitor:   [_,      _,    _,    _,     X,     _,   _,     _,   _],
  unrecorded:   [_,      _,    _,    _,     X,     _,   _,     _,   _],
} satisfies Record<string, Row<typeof kindsOfWork>>;
type Condition = keyof typeof refuses;

interface JudgedVm {
  readonly record: NodeRecord;
  /** Without evidence, only the recorded faults count. */
  readonly evidence?: Evidence | undefined;
  readonly state?: LabState | null;
  readonly registration?: RegistrationStatus;
}

/** Empty if the VM accepts the work. */
export function vmRefusals(vm: JudgedVm, work: VmWork): readonly Failure[] {
  const conditions = (Object.keys(refuses) as Condition[]).filter((condition) => isRefused(condition, work));
  return conditions.flatMap((condition) => detect(condition, vm, work) || []).slice(0, 1);
}

function isRefused(condition: Condition, work: VmWork): boolean {
  return refuses[condition][kindsOfWork.indexOf(work)] === true;
}

/** False unless the VM is in this condition. */
function detect(condition: Condition, judged: JudgedVm, work: VmWork): Failure | false {
  const { record, evidence: vm, state = null, registration = 'recorded' } = judged;
  const node = record.name;
  const noShell = work === 'shell' && failure('root_shell_unavailable', { node, problem: 'paused' });
  switch (condition) {
    case 'foreign':
      return vm?.kind === 'unknown' && vm.why === 'other_home' && unknownVmFailure(node, vm);
    case 'out_of_reach':
      return vm?.kind === 'unknown' && isOutOfReach(vm) && unknownVmFailure(node, vm);
    case 'unknown':
      return vm?.kind === 'unknown' && unknownVmFailure(node, vm);
    case 'stopped':
      return vm?.kind === 'not_running' && notRunning(state, record, registration);
    case 'frozen':
    case 'faulty_disk':
    case 'slow_disk': {
      const faults = vmFaults(record, vm).filter((fault) => isRefused(conditionOf(fault), work));
      return faults.length > 0 && failure('fault_active', { node, faults });
    }
    case 'halted':
      if (vm?.kind !== 'running' || vm.halt === undefined) return false;
      return noShell || failure('vm_halted', { node, halt: vm.halt });
    case 'paused':
      if (vm?.kind !== 'running' || !vm.paused || hasPause(record, vm)) return false;
      return noShell || failure('vm_paused', { node, unfinished: findUnfinishedChange(state, record), registration });
    case 'no_monitor':
      if (vm?.kind !== 'running' || vm.qmp === 'ours') return false;
      return failure('vm_unreachable', { node, detail: 'its monitor does not answer' });
    case 'unrecorded':
      if (vm?.kind !== 'running' || (recordedPower(record) === 'running' && record.process?.pid === vm.pid))
        return false;
      return failure('change_unfinished', { node, change: 'start', next: ['start', node] });
  }
}

function conditionOf(fault: VmFault): Condition {
  if (fault.kind === 'disk_iops') return 'slow_disk';
  return fault.kind === 'pause' || fault.disk === rootDiskPath ? 'frozen' : 'faulty_disk';
}

export function workOfGrant({ kind }: Pick<Grant, 'kind'>): VmWork {
  if (kind === 'stop' || kind === 'destroy') return 'stop';
  return kind === 'recreate' ? 'reset' : 'change';
}
