import { linkSync, readdirSync } from 'node:fs';
import { join } from 'node:path';
import { afterAll, beforeAll, expect, test } from 'vitest';
import { type FakeLab, openFakeLab } from './fake-lab.ts';
import { killAt } from './kill-at.ts';
import { expectNoDuplicateVms, labState } from './lab-state.ts';
import { releaseTest } from '../setup/tiers.ts';
import { sample } from './sample.ts';
import { expectRecoverSuggestionsParse } from './suggestions.ts';

const manifest = `all:
  vars: { vm_image: local-empty, vm_cpu: 1, vm_mem: 256MiB, vm_disk: 1GiB }
  children:
    lab:
      hosts:
        10.10.10.10: { nodename: meta, vm_disks: [] }
        10.10.10.11: { nodename: node-1, vm_disks: [{ path: /data, size: 1GiB }, { path: /log, size: 1GiB }] }
`;

/** The sequence starts and ends with no lab. `commits` is the approximate count in an uninterrupted run. */
const commands = [
  { words: ['up'], commits: 45 },
  { words: ['stop'], commits: 7 },
  { words: ['start'], commits: 15 },
  { words: ['destroy', '--yes'], commits: 45 },
] as const;

/** Rounds of all commands, and how often each command is killed in a round before it may finish. */
const rounds = 4;
const killsEach = 2;
const sampledRounds = sample([...Array(rounds).keys()], rounds);

let fakeLab: FakeLab;
const undisturbed: object[] = [];
let kills = 0;

beforeAll(async () => {
  fakeLab = await openFakeLab(manifest);
  for (const { words } of commands) {
    const ended = await fakeLab.lab.run(words, fakeLab);
    expect(ended.exit, ended.stderr).toBe(0);
    undisturbed.push(await labState(fakeLab));
  }
});

afterAll(async () => {
  process.stderr.write(`the command was killed at ${kills} points\n`);
  await fakeLab.close();
});

test.each(sampledRounds)('round %i: rerunning killed commands gives the uninterrupted result', async (round) => {
  for (const [at, command] of commands.entries()) {
    const name = `${command.words[0]} in round ${round}`;
    const moments = Array.from({ length: killsEach }, (_, kill) => momentOf(command.commits, round + kill * rounds));
    for (const moment of moments) {
      const killed = fakeLab.lab.start(command.words, fakeLab);
      if (await killAt(killed, { state: join(fakeLab.lab.home, 'state'), ...moment })) kills += 1;
      await expectRecoverSuggestionsParse(fakeLab, name);
      expectNoDuplicateVms(fakeLab);
    }
    const again = await fakeLab.lab.run(command.words, fakeLab);
    expect(again.exit, `${name}, killed at ${JSON.stringify(moments)}: ${again.stderr}`).toBe(0);
    expect(await labState(fakeLab), `${name}, killed at ${JSON.stringify(moments)}`).toEqual(undisturbed[at]);
  }
});

test('the run killed enough commands', () => {
  expect(kills).toBeGreaterThanOrEqual(6 * sampledRounds.length);
});

releaseTest('temporary links left by a kill do not affect later commands, and destroy removes them', async () => {
  const { lab } = fakeLab;
  expect((await lab.run(['up'], fakeLab)).exit).toBe(0);
  const created = readdirSync(lab.home, { recursive: true }).filter((name) =>
    /^(?:nodes\/.*\.(?:json|qcow2|img)|disks\/.*|keys\/.*[0-9a-f]{12}(?:\.pub)?)$/u.test(name),
  );
  // Three files for each node, two data disks and three key pairs.
  expect(created).toHaveLength(14);
  for (const name of created) linkSync(join(lab.home, name), join(lab.home, `${name}.new`));

  for (const [at, { words }] of commands.entries()) {
    const ended = await lab.run(words, fakeLab);
    expect(ended.exit, ended.stderr).toBe(0);
    expect(await labState(fakeLab), words[0]).toEqual(undisturbed[at]);
  }
});

/** Spreads the kills over the whole command; some fall on a commit, some into the effect that follows it. */
function momentOf(commits: number, number: number): { readonly commits: number; readonly afterMs: number } {
  const share = number / (rounds * killsEach);
  return { commits: Math.floor(share * commits), afterMs: [0, 3, 12, 40][number % 4] ?? 0 };
}
