import { readFileSync, rmSync } from 'node:fs';
import { join } from 'node:path';
import { afterAll, beforeAll, expect, test } from 'vitest';
import type { Finished } from '../lab/run-command.ts';
import { sampleRows } from '../setup/tiers.ts';
import { buildCrashCli, type CrashBuild } from './crash-build.ts';
import { firstManifest } from './command-chain.ts';
import { type FakeLab, openFakeLab } from './fake-lab.ts';
import { labState } from './lab-state.ts';
import { expectRecoverSuggestionsParse } from './suggestions.ts';

let mortal: CrashBuild;
let it: FakeLab;
let running: object;
let stopped: object;

beforeAll(async () => {
  mortal = await buildCrashCli();
  it = await openFakeLab(firstManifest, mortal.path);
  await succeed('up');
  running = await labState(it);
  await succeed('stop');
  stopped = await labState(it);
});

afterAll(async () => {
  await it.close();
});

const log = (): string => join(it.lab.folder, 'points.log');

/** Runs a command and kills it at the numbered or named point, if one is given. */
async function run(
  words: readonly string[],
  dieAt?: string,
): Promise<Finished & { readonly points: readonly string[] }> {
  rmSync(log(), { force: true });
  const env = { ...it.env, PADDOCK_CRASH_LOG: log(), PADDOCK_CRASH_AT: dieAt };
  const finished = await it.lab.run(words, { env });
  if (finished.signal === 'SIGKILL') await expectRecoverSuggestionsParse(it, `killed at ${dieAt}`);
  return { ...finished, points: readFileSync(log(), 'utf8').trimEnd().split('\n') };
}

async function succeed(...words: readonly string[]): Promise<void> {
  const ended = await it.lab.run(words, it);
  expect(ended.exit, ended.stderr).toBe(0);
}

/** The logged operation events. Each must appear once, regardless of kills. */
function operationEvents(): readonly string[] {
  return it.lab.state().events.flatMap(({ kind, operationId }) => {
    return kind.startsWith('operation.') ? [`${kind} ${operationId}`] : [];
  });
}

test('a recovery that was killed around the commit of its verdict converges on the next run', async () => {
  // An uninterrupted recovery takes the lock, archives and commits the verdict, then releases the lock.
  await run(['start'], 'before hypervisor.cont');
  const whole = await run(['recover']);
  expect(whole.points.filter((point) => point.startsWith('before')).map((point) => point.slice(7))).toEqual([
    'store.commit',
    'store.archive',
    'store.commit',
    'store.commit',
  ]);
  await succeed('start');
  // The first two points take the lock.
  for (const point of sampleRows(6, [3, 4, 5, 6, 7, 8])) {
    await succeed('stop');
    await run(['start'], 'before hypervisor.cont');
    const [vm] = it.lab.vms();
    const died = await run(['recover'], String(point));
    const name = `killed ${died.points.at(-1) ?? ''} (point ${point})`;
    expect(died.signal, name).toBe('SIGKILL');
    await succeed('start');
    expect(await labState(it), name).toEqual(running);
    expect(it.lab.vms(), name).toEqual([vm]);
    expect(new Set(operationEvents()).size, name).toBe(operationEvents().length);
  }
});

test('a verdict that leaves its operation open survives a killed recovery and is logged once', async () => {
  await succeed('start');
  await run(['stop'], 'before hypervisor.stop');
  const [vm] = it.lab.vms();
  // The commit of the verdict is the second one; nothing is archived, because the stop is still to be finished.
  const died = await run(['recover'], '4');
  expect([died.signal, died.points.at(-1)]).toEqual(['SIGKILL', 'after store.commit']);
  const told = it.lab.state().events.filter(({ kind }) => kind === 'step.retry');
  expect([told.length, it.lab.state().operation?.command]).toEqual([1, 'stop']);
  const again = await it.lab.run(['recover', '--json'], it);
  expect(JSON.parse(again.stdout)).toMatchObject({ operations: [{ steps: [{ kind: 'stop_vm', verdict: 'retry' }] }] });
  expect(it.lab.state().events.filter(({ kind }) => kind === 'step.retry')).toEqual(told);
  expect(it.lab.vms()).toEqual([vm]);
  await succeed('stop');
  expect(await labState(it)).toEqual(stopped);
});
