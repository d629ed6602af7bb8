// The `fault` subcommands, which break running VMs and their disks on purpose.
import { operations, type ResultOf } from '../../api/operations.ts';
import { type Result, usageError } from '../../core/errors/result.ts';
import { faultLines } from '../../ui/network.ts';
import { success } from '../../ui/outcomes.ts';
import { vmFaultLines } from '../../ui/status.ts';
import type { Command, CommandResult } from '../command.ts';
import { flag, nodeArgument, nodesArgument, selectedNodes, textOption } from '../options.ts';
import { anyDiskArgument } from './disk.ts';

const diskCommand: Command = {
  name: 'fault disk',
  summary: 'Stall, fail or slow down a disk of a running node',
  details: "Replaces the disk's previous fault, and lasts until fault heal or the end of the VM.",
  arguments: [{ ...nodeArgument, description: 'Node or group name' }, anyDiskArgument],
  options: [
    { flags: '--stall', description: 'Hold every read and write until the fault is healed' },
    { flags: '--errors', description: 'Fail every read and write with an I/O error' },
    { flags: '--iops <count>', description: 'Allow only this many reads and writes per second' },
  ],
  examples: ['paddock fault disk node-1 /data --stall', 'paddock fault disk node-1 / --iops 20'],
  async run(invocation) {
    const [node = '', disk = ''] = invocation.arguments;
    const iops = textOption(invocation, 'iops');
    if (iops !== null && !/^\d+$/u.test(iops)) return usageError(`--iops ${iops}: expected a whole number, such as 20`);
    const modes = { stall: flag(invocation, 'stall'), errors: flag(invocation, 'errors') };
    const request = { node, disk, ...modes, ...(iops !== null && { iops: Number(iops) }) };
    return faultsOutcome(await operations['fault disk'](request, invocation));
  },
};

const pauseCommand: Command = {
  name: 'fault pause',
  summary: 'Freeze running nodes without warning them',
  details: 'The nodes continue after fault heal.',
  arguments: [{ ...nodesArgument, required: true, description: 'Node or group names' }],
  options: [],
  examples: ['paddock fault pause node-1'],
  run: async (invocation) =>
    faultsOutcome(await operations['fault pause']({ nodes: invocation.arguments }, invocation)),
};

const healCommand: Command = {
  name: 'fault heal',
  summary: 'Remove disk faults, pauses and network faults',
  arguments: [nodesArgument],
  options: [],
  examples: ['paddock fault heal', 'paddock fault heal node-1'],
  run: async (invocation) =>
    faultsOutcome(await operations['fault heal']({ nodes: selectedNodes(invocation) }, invocation)),
};

export const faultCommands: readonly Command[] = [diskCommand, pauseCommand, healCommand];

function faultsOutcome(changed: Result<ResultOf<'fault heal'>>): CommandResult {
  if (!changed.ok) return changed;
  const { nodes, network } = changed.value;
  const lines = [...nodes.flatMap(vmFaultLines), ...faultLines(network.faults)];
  return success({ json: changed.value, text: lines.length === 0 ? 'no fault remains' : lines.join('\n') });
}
