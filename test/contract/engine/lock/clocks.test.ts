import { readdirSync, utimesSync } from 'node:fs';
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { afterAll, beforeAll, beforeEach, describe, expect, test } from 'vitest';
import type { LabState } from '../../../../src/core/state/model.ts';
import { type FakeLab, openFakeLab } from '../../../crash/fake-lab.ts';
import { labState } from '../../../crash/lab-state.ts';
import type { Finished, RunningCommand } from '../../../lab/run-command.ts';
import { until } from '../../../lab/until.ts';
import { canShiftClocks, createShiftedClock } from './shifted-clock.ts';
import { isRelease } from '../../../setup/sampling.ts';
import { needs } from '../../../setup/needs.ts';

const manifest = `all:
  vars: { vm_image: local-empty, vm_cpu: 1, vm_mem: 256MiB, vm_disk: 1GiB, vm_disks: [] }
  hosts:
    10.10.10.10: { nodename: meta }
`;
const usual = { banner: 'SSH-2.0-fake', kvm: 'refuses' };
const twoDays = 2 * 24 * 3600;

let it: FakeLab;

beforeAll(async () => {
  it = await openFakeLab(manifest);
  const up = await it.lab.run(['up'], it);
  expect(up.exit, up.stderr).toBe(0);
});

afterAll(() => it.close());

beforeEach(async () => {
  it.fake.tell(usual);
  await it.lab.run(['stop'], it);
  // The next start holds the lock until `waiter` has found the lab locked.
  it.fake.tell({ ...usual, holdLaunch: true });
});

const ownerOf = () => it.lab.state().fence.owner;

/** Runs a start command that holds the lab lock. */
async function holder(env: NodeJS.ProcessEnv = {}): Promise<RunningCommand> {
  const command = it.lab.start(['start', '--json'], { env: { ...it.env, ...env } });
  await until('start to lock the lab', () => ownerOf()?.command === 'start');
  return command;
}

/** Runs a stop command until it reports the lock holder. */
async function waiter(holding: RunningCommand, env: NodeJS.ProcessEnv = {}): Promise<RunningCommand> {
  const command = it.lab.start(['stop', '--json'], { env: { ...it.env, ...env } });
  const phrase = `waiting for start (pid ${holding.child.pid})`;
  await until('stop to wait for start', () => command.stderr().includes(phrase));
  it.fake.tell(usual);
  return command;
}

test('a suspended command keeps the lock regardless of its age, and then resumes', async () => {
  const sleeping = await holder();
  process.kill(sleeping.child.pid ?? 0, 'SIGSTOP');
  const held = it.lab.state();
  const waiting = it.lab.home.concat('/waiting');
  for (const name of readdirSync(waiting)) utimesSync(join(waiting, name), 0, 0);
  const yearAhead = createShiftedClock(join(it.lab.folder, 'ahead'), 365 * 24 * 3600);
  const stopping = await waiter(sleeping, canShiftClocks ? yearAhead.env : {});
  await sleep(2_500);
  expect(it.lab.state()).toEqual(held);
  expect(stopping.child.exitCode).toBeNull();
  process.kill(sleeping.child.pid ?? 0, 'SIGCONT');
  expect(await Promise.all([sleeping.finished, stopping.finished])).toMatchObject([{ exit: 0 }, { exit: 0 }]);
  const { fence, operation } = it.lab.state();
  expect([fence, operation]).toEqual([{ epoch: held.fence.epoch + 1, owner: null }, null]);
});

if (isRelease) describe('with libfaketime', needs('faketime', canShiftClocks), skewedClocks);

function skewedClocks() {
  /** Runs a start and a waiting stop, and shifts the clock of each while it runs. */
  async function outcome(seconds: { readonly holder: number; readonly waiter: number }): Promise<object> {
    const clocks = {
      holder: createShiftedClock(join(it.lab.folder, 'holder'), 0),
      waiter: createShiftedClock(join(it.lab.folder, 'waiter'), seconds.waiter),
    };
    const holding = await holder(clocks.holder.env);
    clocks.holder.move(seconds.holder);
    const waiting = await waiter(holding, clocks.waiter.env);
    const [start, stop] = await Promise.all([holding.finished, waiting.finished]);
    expect([start.exit, stop.exit], start.stderr + stop.stderr).toEqual([0, 0]);
    expectClockOffsets(it.lab.state(), seconds);
    const history = await it.lab.run(['history', '--json'], it);
    return {
      ...{
        start: resultOf(start),
        stop: resultOf(stop),
        state: await labState(it),
        record: recordOf(it.lab.state()),
      },
      history: (JSON.parse(history.stdout) as { operations: { command: string; status: string }[] }).operations
        .slice(0, 2)
        .map(({ command, status }) => `${command} ${status}`),
    };
  }

  test('a clock skew of two days in either direction changes neither results nor state', async () => {
    const right = await outcome({ holder: 0, waiter: 0 });
    expect(right).toMatchObject({ history: ['stop complete', 'start complete'] });
    for (const days of [twoDays, -twoDays]) {
      for (const seconds of [
        { holder: days, waiter: 0 },
        { holder: 0, waiter: days },
      ]) {
        await it.lab.run(['stop'], it);
        expect(await outcome(seconds), JSON.stringify(seconds)).toEqual(right);
      }
    }
  });
}

/** Checks the timestamps of the final events to confirm that the clocks were shifted. */
function expectClockOffsets({ events }: LabState, seconds: { readonly holder: number; readonly waiter: number }): void {
  const offsetOf = (text: string): number => {
    const at = events.findLast((event) => event.text === text)?.at ?? '';
    return Math.round((Date.parse(at) - Date.now()) / 1000);
  };
  expect(Math.abs(offsetOf('guest ready') - seconds.holder)).toBeLessThan(60);
  expect(Math.abs(offsetOf('VM stopped') - seconds.waiter)).toBeLessThan(60);
}

/** The result of a command, without values that vary between runs. */
function resultOf({ exit, stdout, stderr }: Finished): object {
  // Waits longer than a second are printed, so these lines depend on host load.
  const output = withoutIds(stderr)
    .split('\n')
    .filter((line) => !line.includes('waiting for'));
  return { exit, output, answer: JSON.parse(withoutIds(stdout)) as unknown };
}

function recordOf({ nodes, lab, retained, events }: LabState): object {
  const last = events.slice(-6).map(({ kind, node, text }) => ({ kind, node, text }));
  return JSON.parse(withoutIds(JSON.stringify({ nodes, lab, retained, last }))) as object;
}

function withoutIds(text: string): string {
  return text
    .replaceAll(/[0-9a-f]{8}-[0-9a-f]{4}-4[0-9a-f-]{21,22}/gu, 'ID')
    .replaceAll(/\d{4}-\d\d-\d\dT[\d:.]+Z/gu, 'TIME')
    .replaceAll(/pid \d+/gu, 'pid N')
    .replaceAll(/"(pid|startTime|argvSha256)":("?)\w+\2/gu, '"$1":0');
}
