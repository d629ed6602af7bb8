import { readdirSync, readFileSync, statSync } from 'node:fs';
import { join } from 'node:path';
import { expect } from 'vitest';
import type { VmProcess } from '../lab/processes/vm-processes.ts';
import type { ChainLab } from './chain-runner.ts';
import type { HaltedCommand } from './halted-command.ts';
import { expectNoDuplicateVms, labState } from './lab-state.ts';

/** Everything that the previous lock owner must leave unchanged after it resumes. */
interface Standing {
  readonly lab: object;
  readonly vms: readonly VmProcess[];
  /** The files that hold state or history, with the contents of small files. */
  readonly files: ReadonlyMap<string, string>;
}

/**
 * Runs other commands that take the lock from a suspended command, then resumes it. Asserts that it fails as `fenced`,
 * starts no new work and changes nothing. Returns `early` if it did not hold the lock.
 */
export async function takeOver(
  lab: ChainLab,
  halted: HaltedCommand,
  others: readonly (readonly string[])[],
): Promise<'fenced' | 'early'> {
  const name = `${halted.words.join(' ')} taken over ${halted.point} by ${others.map((words) => words.join(' ')).join(', ')}`;
  for (const words of others) {
    const env = { ...lab.env, PADDOCK_TAKEN_FOR_GONE: String(halted.pid) };
    const ran = await lab.lab.run(words, { env });
    expect(ran.exit, `${name}: ${words.join(' ')}: ${ran.stderr}`).toBe(0);
  }
  const before = await captureLab(lab, halted.pid);
  const old = await halted.resume();
  expectNoDuplicateVms(lab);
  if (!halted.isOwner) {
    expect(old.exit, `${name}: ${old.stderr}`).toBe(0);
    return 'early';
  }
  expect(old.exit, `${name}: ${old.stderr}`).not.toBe(0);
  expect(old.stderr, name).toContain('another command took over the lab lock');
  // A step that passed its barrier before the halt still calls its drivers, which check the fence themselves.
  const entered = effectsIn(old.points);
  const [haltedIn] = stepsOf([halted.point]);
  const begun = [...stepsOf(entered)].filter((step) => step !== haltedIn);
  expect(begun.length, `${name}: ${entered.join(', ')}`).toBeLessThanOrEqual(passedBarrier(halted) ? 1 : 0);
  expect(await captureLab(lab), name).toEqual(before);
  return 'fenced';
}

/** The subject of a point follows `before` or `after` and the driver method. */
function stepsOf(points: readonly string[]): ReadonlySet<string> {
  return new Set(points.map((point) => point.split(' ').slice(2).join(' ')));
}

/** Includes calls that are always part of a step but do not name it, such as key generation. */
function passedBarrier({ point }: HaltedCommand): boolean {
  return point.startsWith('after store.commit') || /^(?:before|after) guest\.\w+$/u.test(point);
}

/** Effects started after the halt. Discarding an unrecorded VM is allowed, because only its launcher knows of it. */
function effectsIn(points: readonly string[]): readonly string[] {
  return points.filter((point) => /^before (?!store\.|hypervisor\.discard )/u.test(point));
}

async function captureLab(lab: ChainLab, suspended?: number): Promise<Standing> {
  return { lab: await labState(lab, suspended), vms: lab.lab.vms(), files: filesOf(lab.lab.home) };
}

const maxBytes = 64 * 1024;

function filesOf(home: string): ReadonlyMap<string, string> {
  return new Map(
    namesIn(home)
      .filter((name) => !name.startsWith('waiting') && !name.endsWith('.log'))
      .map((name) => [name, textOf(join(home, name))]),
  );
}

function namesIn(home: string): readonly string[] {
  try {
    return readdirSync(home, { recursive: true, encoding: 'utf8' }).sort();
  } catch {
    return [];
  }
}

function textOf(file: string): string {
  const facts = statSync(file);
  if (!facts.isFile()) return 'folder';
  // A running guest keeps writing to its disks.
  return facts.size > maxBytes ? 'large' : readFileSync(file, 'latin1');
}
