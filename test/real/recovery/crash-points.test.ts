import { randomUUID } from 'node:crypto';
import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { afterAll, beforeAll, expect, test } from 'vitest';
import { withRealQemu } from '../../lab/with-real-qemu.ts';
import { buildCrashCli, type CrashBuild } from '../../crash/crash-build.ts';
import type { ChainLab, KillPoint } from '../../crash/chain-runner.ts';
import { type ChainedCommand, commandChain, firstManifest } from '../../crash/command-chain.ts';
import { openFakeLab } from '../../crash/fake-lab.ts';
import { killAndFinish } from '../../crash/kill-and-finish.ts';
import { seededRandom } from '../../crash/random.ts';
import { runBaseline, type BaselineRun } from '../../crash/baseline.ts';
import { type Lab, openLab } from '../../lab/open-lab.ts';
import { isRelease, seed } from '../../setup/sampling.ts';

/** The sequence starts and ends with no lab, as on the fake QEMU. */
const killed = ['up', 'stop', 'start', 'resize', 'recreate', 'destroy', 'purge'];
const chain = commandChain.filter(({ words }) => killed.includes(words[0] ?? ''));

/** Each round kills every command once, and some again during recovery. */
const rounds = isRelease ? 7 : 1;

withRealQemu(() => {
  const random = seededRandom(seed);
  const kills = { first: 0, second: 0 };
  const tally = new Map<string, { count: number; elapsedMs: number }>();
  let mortal: CrashBuild;
  let real: ChainLab;
  let undisturbed: readonly BaselineRun[];

  beforeAll(async () => {
    mortal = await buildCrashCli();
    const lab = openLab({ manifest: miniManifest(firstManifest), script: mortal.path });
    real = { lab, env: { PATH: process.env['PATH'] ?? '' } };
    undisturbed = (await onFake(mortal.path)).map(withRelay);
    if (isRelease) await expectSameAsFake();
  });

  afterAll(async () => {
    const each = [...tally].map(([name, { count, elapsedMs }]) => `${name} ${count} in ${seconds(elapsedMs)}`);
    process.stderr.write(
      `commands on real machines were killed at ${kills.first} points, and ${kills.second} times again in the run after that (seed ${seed}): ${each.join(', ')}\n`,
    );
    await real.lab.close();
  });

  test.each(Array.from({ length: rounds }, (_, round) => round))(
    'round %i: rerunning killed commands gives the uninterrupted result and loses no disk',
    async (round) => {
      const again = chain.map((_, at) => ({ at, order: random() })).sort((a, b) => a.order - b.order);
      const twice = again.slice(0, isRelease ? 4 : 3).map(({ at }) => at);
      const sentinel = `sentinel-${randomUUID()}`;
      for (const [at, { command, points, state }] of undisturbed.entries()) {
        const deaths = [deathAt(points, round)];
        // The recovery may have little work and few crash points.
        if (twice.includes(at)) deaths.push({ at: 1 + Math.floor(random() ** 3 * 16) });
        const beganMs = performance.now();
        await killAndFinish(real, onMini(command), { deaths, state, kills });
        count(command.words[0] ?? '', { deaths: deaths.length, elapsedMs: performance.now() - beganMs });
        if (command.words[0] === 'up') await keep(real.lab, sentinel);
        if (command.words[0] !== 'purge') expectKept(real.lab, sentinel);
      }
    },
  );

  test('the run killed enough commands', () => {
    expect(kills.first).toBeGreaterThanOrEqual(isRelease ? 40 : 7);
    expect(kills.first + kills.second).toBeGreaterThanOrEqual(isRelease ? 50 : 8);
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

  /** Picks a point in this round's part of the command. One kill in three is delayed into the next effect. */
  function deathAt(points: number, round: number): KillPoint {
    const at = 1 + Math.floor(((round + random()) / rounds) * points);
    return random() < 0.34 ? { at, afterMs: Math.floor(random() ** 2 * 200) } : { at };
  }

  function count(name: string, { deaths, elapsedMs }: { readonly deaths: number; readonly elapsedMs: number }): void {
    const before = tally.get(name) ?? { count: 0, elapsedMs: 0 };
    tally.set(name, { count: before.count + deaths, elapsedMs: before.elapsedMs + elapsedMs });
  }
});

/** Runs the baseline on the fake QEMU, which takes seconds instead of minutes. */
async function onFake(script: string): Promise<readonly BaselineRun[]> {
  const fake = await openFakeLab(firstManifest, script);
  try {
    return await runBaseline(fake, chain);
  } finally {
    await fake.close();
  }
}

/** A real VM has one relay for its SSH port. The fake QEMU lacks the monitor that a relay needs. */
function withRelay(run: BaselineRun): BaselineRun {
  const { processes } = run.state;
  const added = processes.includes('meta') ? ['relay'] : [];
  return { ...run, state: { ...run.state, processes: [...processes, ...added].sort() } };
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

function seconds(elapsedMs: number): string {
  return `${(elapsedMs / 1000).toFixed(1)} s`;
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
