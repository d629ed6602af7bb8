// Model labs whose disks and memory carry a label, which shows the moment that they are from.
import { expect } from 'vitest';
import { twoNodes } from '../engine/lab.ts';
import { cliAfter, type ModelCli } from './model-cli.ts';

export async function succeed(cli: ModelCli, line: string) {
  const { exit, answer, stderr } = await cli.run(line);
  expect(exit, `${line}: ${stderr}`).toBe(0);
  return answer;
}

/** Everything is labeled `saved`. */
export async function runningLab(manifest = twoNodes) {
  const cli = await cliAfter(manifest, 'up');
  write(cli, 'saved');
  return cli;
}

/** The snapshot `base` is labeled `saved`, and the current contents `later`. */
export async function savedLab(manifest = twoNodes) {
  const cli = await runningLab(manifest);
  await succeed(cli, 'snapshot save base');
  write(cli, 'later');
  return cli;
}

const disks = ({ host }: ModelCli) => [...host.files].filter(([file]) => file.endsWith('.qcow2'));

/** Labels all disks and memory, and clears the log of effects. */
export function write(cli: ModelCli, label: string) {
  for (const [file, text] of disks(cli))
    cli.host.files.set(file, JSON.stringify({ ...JSON.parse(text), contents: label }));
  for (const vm of cli.host.vms.values()) vm.memory = label;
  cli.host.effects.length = 0;
}

/** The distinct labels of the disks, and the label of each VM. */
export function contents(cli: ModelCli) {
  return {
    disks: [...new Set(disks(cli).map(([, text]) => JSON.parse(text).contents))].sort(),
    memory: [...cli.host.vms.values()].map(({ memory }) => memory),
  };
}

export const vmStates = ({ host }: ModelCli) => [...host.vms.values()].map(({ state }) => state);

/** The files that hold any part of a snapshot. */
export const savedData = ({ host }: ModelCli) =>
  [...host.files].filter((entry) => entry.join().includes('paddock-snapshot-')).map(([file]) => file);
