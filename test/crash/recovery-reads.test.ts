import { spawnSync } from 'node:child_process';
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, onTestFinished, test } from 'vitest';
import { acquireLock } from '../../src/engine/runtime/lock.ts';
import { recover } from '../../src/operations/inspect/recover.ts';
import { recoverInterrupted } from '../../src/engine/runtime/mutation.ts';
import { releaseTest } from '../setup/tiers.ts';
import { lab } from '../unit/engine/lab.ts';
import type { ModelPorts } from '../fakes/model-ports.ts';
import { modelCases } from './model/model-cases.ts';
import { recordingPorts } from './model/recording-ports.ts';
import { cloneLab } from './model/clone-lab.ts';
import { killedLabs } from './model/killed-labs.ts';
import { checkout } from '../lab/checkout.ts';
import { allowed } from './recovery-methods.ts';

function requestOf(changes = {}) {
  return { dryRun: false, accept: false, scope: null, yes: false, signal: new AbortController().signal, ...changes };
}

test.each(modelCases)('recovery of $name only reads evidence and writes state', async (command) => {
  const begun = lab();
  await command.before(begun);
  const calls: string[] = [];
  const recording = (ports: ModelPorts): ModelPorts => recordingPorts(ports, { allowed, calls });
  for await (const { killed } of killedLabs(begun, command.run, { stride: 9 })) {
    const left = () => cloneLab(killed, 3).ports;
    await recover(recording(left()), requestOf());
    await recover(recording(left()), requestOf({ dryRun: true }));
    await recover(recording(left()), requestOf({ accept: true, scope: null }));
    // The recovery that every mutating command begins with.
    const ports = left();
    const session = await acquireLock(ports, { command: 'up', signal: new AbortController().signal });
    if (session.ok) await recoverInterrupted(recording(ports), session.value, 'up');
  }
  expect(calls.filter((call) => !allowed.includes(call))).toEqual([]);
  expect(calls).toContain('store.commit');
});

releaseTest('the evidence types allow no mutation, and the recovery types allow only archiving', () => {
  const forbidden = [
    'hypervisor.launch',
    'hypervisor.cont',
    'hypervisor.stop',
    'nodeFiles.removeFile',
    'store.commit',
    'guest',
  ];
  const errors = compile(`
    import type { ResolvePorts } from '../../src/engine/recovery/resolve.ts';
    import type { EnginePorts } from '../../src/engine/runtime/ports.ts';
    import type { Unlisted } from '../../test/crash/recovery-methods.ts';
    declare const recovery: ResolvePorts, engine: EnginePorts, unlisted: Unlisted;
    unlisted.evidence satisfies never;
    unlisted.recovery satisfies never;
    ${forbidden.map((method) => `engine.${method}; recovery.${method};`).join('\n')}
  `);
  const absent = (method) => expect.stringContaining(`Property '${method.split('.').at(-1)}' does not exist`);
  expect(errors).toEqual(forbidden.map(absent));
});

/** Returns the compiler's errors for a module that is two directories below the checkout. */
function compile(source) {
  const cwd = mkdtempSync(join(checkout, '.cache', 'types-'));
  onTestFinished(() => rmSync(cwd, { recursive: true }));
  const config = { extends: '../../tsconfig.json', compilerOptions: { incremental: false }, include: ['fixture.ts'] };
  writeFileSync(join(cwd, 'tsconfig.json'), JSON.stringify(config));
  writeFileSync(join(cwd, 'fixture.ts'), source);
  const tsc = join(checkout, 'node_modules', 'typescript-native', 'bin', 'tsc');
  const { stdout } = spawnSync(process.execPath, [tsc, '--pretty', 'false'], {
    cwd,
    encoding: 'utf8',
    timeout: 300_000,
  });
  return stdout.match(/^\S.*/gmu);
}
