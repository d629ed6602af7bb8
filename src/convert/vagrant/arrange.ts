// Turns the steps that Vagrant runs, machine by machine, into the short list that a person would write.
import { formBlocks } from './blocks.ts';
import type { Reporter } from '../findings.ts';
import type { Lab } from './layout.ts';
import { extractNodeValues } from './node-values.ts';
import type { Project } from './project.ts';
import { textOf } from './recording.ts';
import { findRepeatedStep, mergeSteps, type Step } from './steps.ts';

const repetitionNote =
  'steps repeat, because Vagrant finishes each machine before the next. If the order does not matter, one step for a group is faster';

export function arrangeSteps(lab: Lab, project: Project, report: Reporter): Lab {
  const nodes = new Map(
    lab.hosts.map(({ machine, node, key, own }) => [
      machine,
      { name: node, address: textOf(own['ansible_host'] ?? key) },
    ]),
  );
  const fold = (sequence: readonly Step[]): readonly Step[] => formBlocks(mergeSteps(sequence), [...nodes.keys()]);
  const extracted = extractNodeValues(lab.steps, nodes, project);
  const [literal, folded] = [fold(lab.steps), fold(extracted.steps)];
  const steps = folded.length < literal.length ? folded : literal;
  const repeated = findRepeatedStep(steps);
  if (repeated !== undefined) report.note('provisioner', 'vm.provision', repeated.at, repetitionNote);
  if (steps === literal) return { ...lab, steps };
  const names = new Set([...extracted.variables.values()].flatMap(Object.keys));
  const message = 'differs by machine, so it is in vm_env, which reaches every shell step of its node';
  for (const name of names) report.note('provisioner', name, { file: project.vagrantfile, line: 0 }, message);
  const hosts = lab.hosts.map((host) => {
    const env = extracted.variables.get(host.machine);
    return env === undefined ? host : { ...host, own: { ...host.own, vm_env: env } };
  });
  return { ...lab, hosts, steps };
}
