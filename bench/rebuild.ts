// Runs `recreate --cache`, and divides its time into phases by the arrival of its progress lines.
import { resolve } from 'node:path';
import { createInterface } from 'node:readline';
import { checkExit, type CommandOptions } from '../test/lab/commands.ts';
import type { Lab } from '../test/lab/open-lab.ts';
import { commandTimeoutMs } from './labs.ts';

/** Milliseconds by phase, in order. */
export type PhaseTimes = Record<string, number>;

const otherProgram = process.env['BENCH_PROGRAM'];

/** `BENCH_PROGRAM` names the paddock.cjs of another build, which is then measured instead of this checkout. */
export const measuredBuild: CommandOptions = otherProgram ? { script: resolve(otherProgram) } : {};

/** A phase ends with the last line that matches, or with the first if `endsAtFirst` is set. */
const phases = [
  { name: 'checks and new files', end: /: (?:stopping the|pausing the old) VM$/u, endsAtFirst: true },
  { name: 'stopping or pausing the old guests', end: /: starting QEMU$/u, endsAtFirst: true },
  { name: 'loading the memory', end: /: starting QEMU: complete$/u },
  { name: 'guest setup and deletions', end: /^operation \S+: complete$/u },
  { name: 'steps', end: /: step \S+: done$/u },
  { name: 'checks before the save', end: /^saving the lab to the cache$/u },
  { name: 'saving the lab', end: /^saved the lab as template /u },
];

/** Fails unless the nodes come from a checkpoint and run further steps. Omits the phases that did not occur. */
export async function runRebuild(lab: Lab, args: readonly string[]): Promise<PhaseTimes> {
  const command = ['recreate', ...args, '--cache', '--yes', '--json', '--verbose'];
  const startMs = performance.now();
  const { child, finished } = lab.start(command, { timeoutMs: commandTimeoutMs });
  const lines: { text: string; atMs: number }[] = [];
  createInterface(child.stderr).on('line', (text) => lines.push({ text, atMs: performance.now() - startMs }));
  const { stdout, elapsedMs } = checkExit(command, await finished);
  const { cache } = JSON.parse(stdout);
  if (cache.result !== 'prefix') throw new Error(`recreate did not use a checkpoint: ${cache.message}`);
  const times: PhaseTimes = {};
  let previousMs = 0;
  for (const { name, end, endsAtFirst } of phases) {
    const line = lines.filter(({ text }) => end.test(text)).at(endsAtFirst ? 0 : -1);
    if (line === undefined) continue;
    times[name] = line.atMs - previousMs;
    previousMs = line.atMs;
  }
  return { ...times, 'last checks and exit': elapsedMs - previousMs };
}
