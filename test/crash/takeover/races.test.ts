import { existsSync, mkdtempSync } from 'node:fs';
import { join } from 'node:path';
import { afterAll, beforeAll, expect, test } from 'vitest';
import { buildCrashCli } from '../crash-build.ts';
import { firstManifest } from '../command-chain.ts';
import { type FakeLab, openFakeLab } from '../fake-lab.ts';
import { asHalted, haltedCommand, type HaltedCommand } from '../halted-command.ts';
import { takeOver } from '../take-over.ts';
import { installDelayedQemu } from '../../lab/qemu/delayed-qemu.ts';
import { sampleRows } from '../../setup/tiers.ts';

let lab: FakeLab;

beforeAll(async () => {
  const halting = await buildCrashCli('halting-compose.program.ts');
  lab = await openFakeLab(firstManifest, halting.path);
});

afterAll(() => lab.close());

test('a fenced stop does not affect a newer VM with the same UUID', async () => {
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

test('a fenced recreate ends the SSH session that waited for its setup script', async () => {
  await run('up');
  const recreate = ['recreate', '--yes'];
  expect(await takeOver(lab, await halted(recreate, 'before guest.controlKey'), [recreate])).toBe('fenced');
});

const directoryWrites = [
  'before store.archive',
  'before store.saveManifest',
  'before nodeFiles.writeNodeRecord',
  'before guest.loginKey',
];

test.each(sampleRows(directoryWrites.length, directoryWrites))(
  'an up suspended %s does not recreate a purged lab directory',
  async (at) => {
    await run('purge', '--yes');
    expect(await takeOver(lab, await halted(['up'], at), [['purge', '--yes']])).toBe('fenced');
    expect(existsSync(lab.lab.home)).toBe(false);
  },
);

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
