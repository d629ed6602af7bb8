// The commands that inject and heal faults, and the comparison of a lab's faults with the model.
import assert from 'node:assert/strict';
import {
  diskSubject,
  faultsInEffect,
  involves,
  isVmFault,
  listedFaults,
  nodeOf,
  partitionLabels,
  subjectOf,
} from '../fakes/fault-labels.ts';
import { endVm, hasNodes, type Lab, labNames as lab, nodeDefinitions } from './model.ts';
import type { World } from './world.ts';

const node = Object.keys(nodeDefinitions);
const diskOptions = { disk_stall: '--stall', disk_errors: '--errors', disk_iops: '--iops 20' };

export const faultCommands = {
  partition: {
    feature: 'faults',
    weight: 2,
    choices: () => ({ lab, node, linkDown: [false, true, true] }),
    apply(command, { lab, refuse }) {
      if (!(command.node in lab.nodes)) return null;
      if (!command.linkDown && Object.keys(lab.nodes).length === 1) refuse('usage_error');
      addFaults(lab, partitionLabels(command.node, command));
      return (world) =>
        world.paddock(command.lab, `network partition ${command.node} ${command.linkDown ? '--link-down' : ''}`);
    },
  },
  cut: {
    feature: 'faults',
    weight: 3,
    choices: () => ({ lab, node, oneWay: [false, true] }),
    apply(command, { lab }) {
      if (!node.every((name) => name in lab.nodes)) return null;
      const peer = node.find((name) => name !== command.node);
      lab.faults = lab.faults.filter((label) => subjectOf(label) !== `${peer} to ${command.node}`);
      addFaults(lab, partitionLabels(command.node, { ...command, from: [peer] }));
      const line = `network partition ${command.node} --from ${peer} ${command.oneWay ? '--one-way' : ''}`;
      return (world) => world.paddock(command.lab, line);
    },
  },
  diskFault: {
    feature: 'faults',
    weight: 2,
    choices: () => ({ lab, node, disk: ['/', '/data', 'osd', 'wal'], fault: Object.keys(diskOptions) }),
    apply(command, context) {
      if (context.lab.nodes[command.node]?.disks[command.disk] === undefined) return null;
      addVmFault(context, `${diskSubject(command.node, command.disk)}: ${command.fault}`);
      return (world) =>
        world.paddock(command.lab, `fault disk ${command.node} ${command.disk} ${diskOptions[command.fault]}`);
    },
  },
  pause: {
    feature: 'faults',
    weight: 1,
    choices: () => ({ lab, node }),
    apply(command, context) {
      if (!(command.node in context.lab.nodes)) return null;
      addVmFault(context, `${command.node} vm: pause`);
      return (world) => world.paddock(command.lab, `fault pause ${command.node}`);
    },
  },
  powerCut: {
    feature: 'faults',
    weight: 1,
    choices: () => ({ lab, node }),
    apply(command, { lab }) {
      if (lab.nodes[command.node]?.power !== 'running') return null;
      lab.nodes[command.node].power = 'stopped';
      endVm(lab, command.node);
      return (world) => world.paddock(command.lab, `stop ${command.node} --force`);
    },
  },
  // Every sequence can heal, because a fault that stays makes most commands refuse.
  heal: {
    feature: null,
    weight: 2,
    choices: () => ({ lab, node: [null, ...node], verb: ['fault', 'fault', 'network'] }),
    apply(command, { lab }) {
      if (lab.faults.length === 0 || (command.node !== null && !(command.node in lab.nodes))) return null;
      lab.faults = lab.faults.filter(
        (label) =>
          (command.node !== null && !involves(label, command.node)) || (command.verb === 'network' && isVmFault(label)),
      );
      return (world) => world.paddock(command.lab, `${command.verb} heal ${command.node ?? ''}`);
    },
  },
};

function addVmFault({ lab, refuse }, label: string): void {
  const { power } = lab.nodes[nodeOf(label)];
  if (power !== 'running') refuse(power === 'suspended' ? 'node_suspended' : 'vm_not_running');
  addFaults(lab, [label]);
}

function addFaults(lab: Lab, labels: readonly string[]): void {
  const replaced = labels.map(subjectOf);
  lab.faults = [...lab.faults.filter((label) => !replaced.includes(subjectOf(label))), ...labels].sort();
}

/** Predicts the refusal of a command that needs or saves these guests. */
export function refuseVmFaults({ lab, refuse }, names = node): void {
  if (names.some((name) => hasVmFault(lab, name))) refuse('fault_active');
}

export function hasVmFault(lab: Lab, name: string): boolean {
  return lab.faults.some((label) => isVmFault(label) && nodeOf(label) === name);
}

/** The VMs and the switch have exactly the predicted faults. */
export function checkFaultsInEffect(world: World, name: string, { faults }: Lab): void {
  const vms = world.vmsOf(name);
  const expected = faults.filter((label) => vms.some(({ config }) => config.name === nodeOf(label)));
  const actual = faultsInEffect(vms);
  assert.deepEqual(actual, expected, `lab ${name} has the wrong faults: [${actual}] instead of [${expected}]`);
}

export async function checkListedFaults(world: World, name: string, lab: Lab): Promise<void> {
  if (!hasNodes(lab)) return;
  const status = await world.paddock(name, 'status');
  const listed = listedFaults(status);
  assert.deepEqual(listed, lab.faults, `lab ${name} lists the wrong faults: [${listed}] instead of [${lab.faults}]`);
  assert.deepEqual(status.network.switch?.pending ?? [], [], `the switch of lab ${name} is outdated`);
  world.log.pop();
}
