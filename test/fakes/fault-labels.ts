// Describes faults as sorted labels, so that tests can compare the faults in effect with those that `status` lists.
// A label is `SUBJECT: EFFECT`. The subject begins with a node's name, and has one effect at a time.
import type { ModelVm } from './model-host.ts';

export function faultsInEffect(vms: Iterable<ModelVm>): string[] {
  const labels = [];
  for (const { config, state, diskFaults = [], link } of vms) {
    const { name, dataDisks } = config;
    if (state === 'paused') labels.push(`${name} vm: pause`);
    for (const [serial, { kind }] of diskFaults)
      labels.push(`${name} disk ${dataDisks.some((disk) => disk.serial === serial) ? serial : 'root'}: ${kind}`);
    if (link !== undefined) labels.push(...linkFaults(name, link));
  }
  return labels.sort();
}

export function linkFaults(name: string, { partition, carrier, delayMs, cutFrom = [], cutOneWayFrom = [] }): string[] {
  const labels = [];
  if (carrier !== undefined) labels.push(`${name} link: ${carrier}`);
  else if (partition > 0) labels.push(`${name} link: partition`);
  if (delayMs > 0) labels.push(`${name} delay: ${delayMs}`);
  for (const peer of cutFrom) labels.push(`${name} to ${peer}: cut`);
  for (const peer of cutOneWayFrom) labels.push(`${name} to ${peer}: one-way`);
  return labels;
}

/** Takes the JSON of `status`. */
export function listedFaults({ nodes, network }): string[] {
  const labels = [];
  for (const { name, faults = [] } of nodes)
    for (const { kind, disk } of faults)
      labels.push(`${kind === 'pause' ? `${name} vm` : diskSubject(name, disk)}: ${kind}`);
  for (const fault of network?.faults ?? []) {
    if (fault.kind === 'delay') labels.push(`${fault.node} delay: ${fault.delayMs}`);
    else labels.push(...fault.nodes.flatMap((name) => partitionLabels(name, fault)));
  }
  return labels.sort();
}

export function partitionLabels(name: string, { from, oneWay, linkDown }): string[] {
  if (from === undefined) return [`${name} link: ${linkDown ? 'down' : 'partition'}`];
  return from.flatMap((peer) =>
    oneWay ? `${name} to ${peer}: one-way` : [`${name} to ${peer}: cut`, `${peer} to ${name}: cut`],
  );
}

export const diskSubject = (name: string, disk: string) => `${name} disk ${disk.replace('/', '') || 'root'}`;
export const subjectOf = (label: string) => label.split(':')[0];
export const nodeOf = (label: string) => label.split(' ')[0];
export const involves = (label: string, node: string) => subjectOf(label).split(' ').includes(node);
export const isVmFault = (label: string) => /^\S+ (?:vm|disk)\b/u.test(label);
