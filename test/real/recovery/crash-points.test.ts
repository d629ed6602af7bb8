import { randomUUID } from 'node:crypto';
import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { afterAll, beforeAll, expect, test } from 'vitest';
import { buildCrashCli } from '../../crash/crash-build.ts';
import type { ChainLab, KillPoint } from '../../crash/chain-runner.ts';
import { type ChainedCommand, commandChain, firstManifest } from '../../crash/command-chain.ts';
import { openFakeLab } from '../../crash/fake-lab.ts';
import { killAndFinish } from '../../crash/kill-and-finish.ts';
import { seededRandom } from '../../crash/random.ts';
import { runBaseline, type BaselineRun } from '../../crash/baseline.ts';
import { type Lab, openLab } from '../../lab/open-lab.ts';
import { seed } from '../../setup/sampling.ts';

/** The sequence starts and ends with no lab, as on the fake QEMU. */
const killed = ['up', 'stop', 'start', 'resize', 'recreate', 'destroy', 'purge'];
const chain = commandChain.filter(({ words }) => killed.includes(words[0] ?? ''));

const random = seededRandom(seed);
let real: ChainLab;
let undisturbed: readonly BaselineRun[];

beforeAll(async () => {
  const mortal = await buildCrashCli();
  const lab = openLab({ manifest: miniManifest(firstManifest), script: mortal.path });
  real = { lab, env: { PATH: process.env['PATH'] ?? '' } };
  undisturbed = await onFake(mortal.path);
  await expectSameAsFake();
});

afterAll(() => real.lab.close());

test('rerunning killed commands gives the uninterrupted result and loses no disk', async () => {
  const kills = { first: 0, second: 0 };
  const sentinel = `sentinel-${randomUUID()}`;
  for (const [at, { command, points, state }] of undisturbed.entries()) {
    const deaths = [deathAt(points)];
    // The recovery may have little work and few crash points.
    if (at % 2 === seed % 2) deaths.push({ at: 1 + Math.floor(random() ** 3 * 16) });
    await killAndFinish(real, onMini(command), { deaths, state, kills });
    if (command.words[0] === 'up') await keep(real.lab, sentinel);
    if (command.words[0] !== 'purge') expectKept(real.lab, sentinel);
  }
  // A command can end before a delayed kill.
  expect(kills.first).toBeGreaterThanOrEqual(chain.length - 2);
  expect(kills.second).toBeGreaterThan(0);
});

/** Real and fake VMs must give the same state and crash points, which validates the tests on fakes. */
async function expectSameAsFake(): Promise<void> {
  const same = await runBaseline(real, chain.map(onMini));
  for (const [at, { pointNames, state }] of undisturbed.entries()) {
    const name = chain[at]?.words.join(' ');
    expect(same[at]?.state, name).toEqual(state);
    expect(same[at]?.pointNames.map(withoutUuid), name).toEqual(pointNames.map(withoutUuid));
  }
}

/** One kill in three is delayed into the next effect. */
function deathAt(points: number): KillPoint {
  const at = 1 + Math.floor(random() * points);
  return random() < 0.34 ? { at, afterMs: Math.floor(random() ** 2 * 200) } : { at };
}

/** Runs the baseline on the fake QEMU, which takes seconds instead of minutes. */
async function onFake(script: string): Promise<readonly BaselineRun[]> {
  const fake = await openFakeLab(firstManifest, script);
  try {
    return await runBaseline(fake, chain);
  } finally {
    await fake.close();
  }
}

function onMini(command: ChainedCommand): ChainedCommand {
  return command.manifest === undefined ? command : { ...command, manifest: miniManifest(command.manifest) };
}

function miniManifest(manifest: string): string {
  return manifest.replace('local-empty', 'local-mini');
}

function withoutUuid(point: string): string {
  return point.replace(/ [\da-f-]{36}\b/u, '');
}

/** Writes the text to the persistent disk. */
async function keep(lab: Lab, text: string): Promise<void> {
  const script = `grep -q ' /data ' /proc/mounts && echo ${text} >/data/sentinel && sync`;
  await lab.guest('meta', script, { sudo: true });
}

/** Asserts that the state has one disk for the path, and that it contains the text. */
function expectKept(lab: Lab, text: string): void {
  const { nodes, retained } = lab.state();
  const files = [
    ...Object.values(nodes).flatMap(({ disks }) =>
      disks.filter(({ disk, state }) => disk === 'data' && state === 'complete').map(({ file }) => file),
    ),
    ...retained.map(({ file }) => file),
  ];
  expect(files).toHaveLength(1);
  expect(readFileSync(join(lab.home, files[0] ?? '')).includes(text)).toBe(true);
}
