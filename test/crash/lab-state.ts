import { existsSync, lstatSync, readdirSync } from 'node:fs';
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { expect } from 'vitest';
import type { StatusReport } from '../../src/core/report/reports.ts';
import type { LabState } from '../../src/core/state/model.ts';
import type { Lab } from '../lab/open-lab.ts';
import type { ChainLab } from './chain-runner.ts';
import { parentOf, processesOf } from './processes-of.ts';

/**
 * Summarizes a lab without the identifiers, ports and times that vary between runs. The children of a `suspended` command,
 * such as its SSH session, cannot end before it resumes. They are left out, unless they are VMs or the switch.
 */
export async function labState({ lab, env }: ChainLab, suspended?: number): Promise<object> {
  const answer = await lab.run(['status', '--json'], { env });
  if (answer.exit !== 0) throw new Error(answer.stderr);
  const { nodes, network, note, unregistered } = JSON.parse(answer.stdout) as StatusReport;
  const { operation, fence, retained } = newestDocument(lab);
  return {
    nodes: nodes.map(({ name, recorded, observed, cpus, memoryBytes, evidence }) => ({
      ...{ name, recorded, observed, cpus, memoryBytes },
      evidence: evidence.kind,
      paused: evidence.kind === 'running' && evidence.paused,
    })),
    ...{ note, unregistered, operation, owner: fence.owner, retained: retained.map((disk) => disk.path) },
    switch: network?.switch && { state: network.switch.state, pending: network.switch.pending },
    processes: await settledProcesses(lab, suspended),
    files: filesOf(lab.home),
  };
}

/** Purge deletes the lab directory, which is equivalent to an empty state. */
function newestDocument(lab: Lab): Pick<LabState, 'operation' | 'fence' | 'retained'> {
  return existsSync(join(lab.home, 'state'))
    ? lab.state()
    : { operation: null, fence: { epoch: 0, owner: null }, retained: [] };
}

/** Lists VM processes by node name, the lab's daemons by their role, and any other remaining process by command line. */
async function settledProcesses(lab: Lab, suspended?: number): Promise<readonly string[]> {
  // A running VM may have pooled SSH connections. A connection that outlives its VM is a leak.
  const isPooled = (line) =>
    line.includes('.ssh [mux]') && lab.vms().some(({ uuid }) => line.includes(`/${uuid.slice(0, 8)}.`));
  const isHeld = (pid) => suspended !== undefined && parentOf(pid) === suspended;
  const seen = (): readonly string[] =>
    [...processesOf(lab.folder)]
      .filter(([, line]) => !isPooled(line))
      .flatMap(([pid, line]) => daemonName(line) ?? (isHeld(pid) ? [] : line))
      .sort();
  // Wait for children of a killed command, such as qemu-img, and for a service without VMs to exit.
  const lacksVms = (lines) => lines.length > 0 && lines.every((line) => ['service', 'gateway'].includes(line));
  const isSettled = (lines) => !lacksVms(lines) && !lines.some((line) => line.includes('/'));
  for (let round = 0; round < 1200 && !isSettled(seen()); round += 1) await sleep(50);
  return seen();
}

function daemonName(line: string): string | null {
  if (line.includes(' --paddock-service ')) return 'service';
  if (line.includes('/gateway.mon,')) return 'gateway';
  return line.includes(' -uuid ') ? (/ -name guest=(\S+)/u.exec(line)?.[1] ?? line) : null;
}

function filesOf(home: string): readonly string[] {
  if (!existsSync(home)) return [];
  const names = readdirSync(home, { recursive: true, encoding: 'utf8' });
  return names
    .filter((name) => !/^(?:state|operations|waiting)\//u.test(name))
    .filter((name) => !isTemporaryLink(join(home, name)))
    .map((name) => name.replaceAll(/[0-9a-f]{8}(?:-[0-9a-f-]{27})?/gu, 'ID'))
    .sort();
}

/** A kill between link and unlink leaves a finished file with a second name, which is deleted with the file. */
function isTemporaryLink(path: string): boolean {
  if (!path.endsWith('.new')) return false;
  return lstatSync(path).ino === lstatSync(path.slice(0, -'.new'.length), { throwIfNoEntry: false })?.ino;
}

/** Asserts that no VM has more than one process. */
export function expectNoDuplicateVms({ lab }: Pick<ChainLab, 'lab'>): void {
  const uuids = lab.vms().map(({ uuid }) => uuid);
  expect(new Set(uuids).size).toBe(uuids.length);
}
