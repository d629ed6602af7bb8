import { existsSync, mkdtempSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { afterAll, beforeAll, expect, test } from 'vitest';
import { buildCrashCli, type CrashBuild } from './crash-build.ts';
import { commandChain, firstManifest } from './command-chain.ts';
import { type FakeLab, openFakeLab } from './fake-lab.ts';
import { asHalted, haltedCommand, type HaltedCommand } from './halted-command.ts';
import { takeOver } from './take-over.ts';
import { installDelayedQemu } from '../lab/qemu/delayed-qemu.ts';
import { runBaseline, type BaselineRun } from './baseline.ts';
import { isFull, seed } from '../setup/sampling.ts';

/** Each command starts from the result of the previous one. Purge is excluded because it leaves no lock owner. */
const taken = ['up', 'stop', 'start', 'resize', 'recreate', 'destroy'];
const chain = commandChain.filter(({ words }) => taken.includes(words[0] ?? ''));

/** A full run tests every point. Other runs take a sample and print the seed. */
const shares = isFull ? 8 : 3;

let halting: CrashBuild | null = null;
let lab: FakeLab;
let undisturbed: readonly BaselineRun[] = [];
const count = { fenced: 0, early: 0, none: 0 };

beforeAll(async () => {
  halting = await buildCrashCli('halting-compose.program.ts');
  lab = await openFakeLab(firstManifest, halting.path);
  undisturbed = await runBaseline(lab, chain);
}, 300_000);

afterAll(async () => {
  process.stderr.write(`${count.fenced} live commands were taken over (seed ${seed})\n`);
  await lab.close();
});

test.each(Array.from({ length: shares }, (_, index) => index + 1))(
  'a resumed command does not change the work of the new lock owner (shard %i)',
  async (share) => {
    if (!isFull) {
      await takeOverRound((points) => 1 + (((seed + share * 7919) * 31) % points));
      return;
    }
    const most = Math.max(...undisturbed.map(({ points }) => points));
    for (let at = share; at <= most; at += shares) await takeOverRound(() => at);
  },
  3_600_000,
);

/** Runs the chain with a takeover of each command at one point. A command with fewer points runs uninterrupted. */
async function takeOverRound(pointOf: (points: number) => number): Promise<void> {
  // The previous round retained a disk that is larger than this round's initial size.
  await run('purge', '--yes');
  for (const { command, points } of undisturbed) {
    const { words, manifest } = command;
    if (manifest !== undefined) writeFileSync(lab.lab.manifest, manifest);
    const halted = await haltedCommand(lab, words, { at: pointOf(points) });
    count[halted === null ? 'none' : await takeOver(lab, halted, [words])] += 1;
  }
}

test('the run took over enough commands', () => {
  expect(count.fenced).toBeGreaterThanOrEqual(isFull ? 200 : 12);
});

test('a fenced stop does not affect a newer VM with the same UUID', async () => {
  await run('purge', '--yes');
  writeFileSync(lab.lab.manifest, firstManifest);
  await run('up');
  expect(await takeOver(lab, await halted(['stop'], 'before hypervisor.stop'), [['stop'], ['start']])).toBe('fenced');
  expect(lab.lab.vms()).toHaveLength(1);
});

test('a delayed second VM fails without replacing the monitors of the first', async () => {
  await run('stop');
  const { halted: old } = await lateStart();
  expect(await takeOver(lab, old, [['start']])).toBe('fenced');
  expect(lab.lab.vms()).toHaveLength(1);
  await run('stop');
});

test('a fenced command terminates its VM if it starts after the other commands finish', async () => {
  await run('stop');
  const { halted: old } = await lateStart();
  expect(await takeOver(lab, old, [['stop']])).toBe('fenced');
  expect(lab.lab.vms()).toEqual([]);
});

test.each([
  'before store.archive',
  'before store.saveManifest',
  'before nodeFiles.writeNodeRecord',
  'before guest.loginKey',
])('an up suspended %s does not recreate a purged lab directory', async (at) => {
  await run('purge', '--yes');
  expect(await takeOver(lab, await halted(['up'], at), [['purge', '--yes']])).toBe('fenced');
  expect(existsSync(lab.lab.home)).toBe(false);
});

async function run(...words: readonly string[]): Promise<void> {
  const ran = await lab.lab.run(words, lab);
  expect(ran.exit, ran.stderr).toBe(0);
}

async function halted(words: readonly string[], at: string): Promise<HaltedCommand> {
  const found = await haltedCommand(lab, words, { at });
  if (found === null) throw new Error(`${words.join(' ')} never reached ${at}`);
  return found;
}

/** Runs `start` with a QEMU that is delayed until the command resumes. */
async function lateStart() {
  const folder = mkdtempSync(join(lab.lab.folder, 'late-'));
  const qemu = installDelayedQemu(folder, lab.env.PATH);
  const log = join(folder, 'points.log');
  const env = { ...lab.env, PATH: `${qemu.folder}:${lab.env.PATH}`, PADDOCK_CRASH_LOG: log };
  const command = lab.lab.start(['start'], { env });
  await qemu.launched();
  const start = asHalted({ lab: lab.lab, words: ['start'], command, log, resume: qemu.letBegin });
  // The old command does not wait for a QEMU that will fail on the disk lock.
  const resume: HaltedCommand['resume'] = async () => {
    const finished = await start.resume();
    await qemu.ended();
    return finished;
  };
  return { halted: { ...start, resume } };
}
