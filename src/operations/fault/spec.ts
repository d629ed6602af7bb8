// The operations that break running VMs and their disks on purpose.
import { defineOperation, flag, labChange, parsed, Problem, required, text, types } from '../define.ts';
import { anyDisk, namedNodes, nodeOrGroup, nodes } from '../fields.ts';

const maxIops = 1_000_000;

export const faultSpecs = {
  'fault disk': defineOperation(labChange, {
    summary: 'Stall, fail or slow down a disk of a running node',
    details: "Replaces the disk's previous fault, and lasts until fault heal or the end of the VM.",
    arguments: { node: nodeOrGroup, disk: required(anyDisk) },
    options: {
      stall: flag('Hold every read and write until the fault is healed'),
      errors: flag('Fail every read and write with an I/O error'),
      iops: parsed(
        text('count', 'Allow only this many reads and writes per second', { library: types.count }),
        null,
        (count) =>
          /^\d+$/u.test(count) ? Number(count) : new Problem(`--iops ${count}: expected a whole number, such as 20`),
      ),
    },
    rules: [
      ({ stall, errors, iops }) =>
        [stall, errors, iops !== null].filter(Boolean).length !== 1 &&
        'a disk fault needs exactly one of --stall, --errors and --iops',
      ({ iops }) =>
        iops !== null && (iops < 1 || iops > maxIops) && `--iops ${iops}: expected a whole number from 1 to ${maxIops}`,
    ],
    examples: ['paddock fault disk node-1 /data --stall', 'paddock fault disk node-1 / --iops 20'],
  }),
  'fault pause': defineOperation(labChange, {
    summary: 'Freeze running nodes without warning them',
    details: 'The nodes continue after fault heal.',
    arguments: { nodes: namedNodes },
    examples: ['paddock fault pause node-1'],
  }),
  'fault heal': defineOperation(labChange, {
    summary: 'Remove disk faults, pauses and network faults',
    arguments: { nodes },
    examples: ['paddock fault heal', 'paddock fault heal node-1'],
  }),
};
