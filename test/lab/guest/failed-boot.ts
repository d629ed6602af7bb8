import { existsSync, readdirSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect } from 'vitest';
import { consoleLines } from '../../../src/core/guest/boot-console.ts';
import { labPaths } from '../../../src/core/state/paths.ts';
import type { Lab } from '../open-lab.ts';

const timeoutMs = 15 * 60_000;

/**
 * Runs a command whose only guest stops booting at `line`. Requires a failure within a minute of that line, which
 * quotes it and leaves the VM running. Returns the JSON output.
 */
export async function expectFailedBoot(lab: Lab, command: string, line: RegExp) {
  const count = () => consoleOf(lab).filter((each) => line.test(each)).length;
  const before = count();
  const running = lab.start(`--json ${command}`, { timeoutMs });
  const hasAppeared = () => count() > before || running.child.exitCode !== null;
  await expect.poll(hasAppeared, { timeout: timeoutMs, interval: 500 }).toBe(true);
  const appearedMs = performance.now();
  const { exit, stdout, stderr } = await running.finished;
  expect(performance.now() - appearedMs).toBeLessThan(60_000);
  expect(exit, stdout + stderr).toBe(1);
  const json = JSON.parse(stdout);
  expect(json.failures.at(-1), stdout).toMatchObject({
    reason: 'guest_not_ready',
    console: expect.arrayContaining([expect.stringMatching(line)]),
  });
  expect(lab.vms()).toHaveLength(1);
  return json;
}

function consoleOf({ home }: Lab): readonly string[] {
  const nodes = join(home, 'nodes');
  const logs = (existsSync(nodes) ? readdirSync(nodes) : []).map((node) => labPaths.serialLog(join(nodes, node)));
  return logs.filter((log) => existsSync(log)).flatMap((log) => consoleLines(readFileSync(log, 'utf8')));
}
