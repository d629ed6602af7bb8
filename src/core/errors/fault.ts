// Errors that an injected fault causes.
import { describeVmFault, type VmFault } from '../state/vm-faults.ts';
import { defineError } from './classes.ts';

export const faultTexts = {
  fault_active: defineError<{ node: string; faults: readonly VmFault[] }>({
    class: 'conflict',
    message: (f, run) =>
      `node ${f.node} has an injected fault: ${f.faults.map(describeVmFault).join(', and ')}. Remove it with ${run(['fault', 'heal', f.node])}`,
    next: (f) => [['fault', 'heal', f.node]],
    explanation:
      'The command would wait for a paused VM or a faulty disk, or would end the fault. The commands stop, recreate, snapshot restore, destroy and purge work despite a fault.',
    commands: ['fault heal <node>'],
  }),
};
