// Checks the commands that Paddock suggests after an interruption against the real parser.
import { expect } from 'vitest';
import { commands } from '../../src/cli/command-table.ts';
import { parseCommandLine } from '../../src/cli/parse.ts';
import { isRelease } from '../setup/sampling.ts';
import { modelCli } from '../unit/cli/model-cli.ts';
import type { ChainLab } from './chain-runner.ts';
import { cloneLab, type LabData } from './model/clone-lab.ts';

/** These change nothing, so a test continues with the lab that the interruption left. */
const inspections = [['recover', '--dry-run'], ...(isRelease ? [['status'], ['plan']] : [])];
const parsedLines = new Set<string>();

export async function expectModelSuggestionsParse(lab: LabData, label: string): Promise<void> {
  const cli = modelCli(cloneLab(lab, 99));
  for (const words of inspections) expectSuggestionsParse((await cli.run(words)).answer, `${words[0]}, ${label}`);
}

/** Each inspection costs a process, so `status` and `plan` are left to the model host. */
export async function expectRecoverSuggestionsParse({ lab, env }: ChainLab, label: string): Promise<void> {
  const { stdout } = await lab.run(['recover', '--dry-run', '--json'], { env });
  expectSuggestionsParse(JSON.parse(stdout), label);
}

/** `output` is the JSON of a command, which has each `next:` line under a key `next`. */
export function expectSuggestionsParse(output: unknown, label: string): void {
  for (const line of suggestionsIn(output)) {
    if (parsedLines.has(line)) continue;
    const [program, ...argv] = line.match(/(?:'[^']*'|\S)+/gu).map((word) => word.replaceAll("'", ''));
    const { kind, failures } = parseCommandLine(argv, commands);
    expect({ program, kind, failures }, `${label}: ${line}`).toEqual({ program: 'paddock', kind: 'run' });
    parsedLines.add(line);
  }
}

export function suggestionsIn(output: unknown): string[] {
  if (typeof output !== 'object' || output === null) return [];
  return Object.entries(output).flatMap(([key, value]) => (key === 'next' ? (value ?? []) : suggestionsIn(value)));
}
