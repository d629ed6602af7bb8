// Errors that an injected fault causes.
import { describeVmFault, type VmFault } from '../state/vm-faults.ts';
import type { FailureTexts } from './classes.ts';

export interface FaultFailures {
  fault_active: { readonly node: string; readonly faults: readonly VmFault[] };
}

export const faultTexts = {
  fault_active: {
    class: 'conflict',
    left: 'nothing',
    message: (f) =>
      `node ${f.node} has an injected fault: ${f.faults.map(describeVmFault).join(', and ')}. Remove it with fault heal`,
    next: (f) => [['fault', 'heal', f.node]],
    explanation:
      'The command would wait for a paused VM or a faulty disk, or would end the fault. The commands stop --force, snapshot restore, destroy and purge work despite a fault.',
    commands: ['fault heal <node>'],
  },
} satisfies FailureTexts<FaultFailures>;
