import { expect, test } from 'vitest';
import { ok } from '../../src/core/errors/result.ts';
import type { EnginePorts } from '../../src/engine/runtime/ports.ts';
import { acquireLock } from '../../src/engine/runtime/lock.ts';
import { recover, type RecoverRequest } from '../../src/engine/commands/state/recover.ts';
import type { EvidencePorts, ResolvePorts } from '../../src/engine/recovery/resolve.ts';
import { recoverInterrupted } from '../../src/engine/runtime/mutation.ts';
import { lab } from '../unit/engine/lab.ts';
import type { ModelPorts } from '../fakes/model-ports.ts';
import { modelCases } from './model/model-cases.ts';
import { type MethodOf, recordingPorts } from './model/recording-ports.ts';
import { cloneLab } from './model/clone-lab.ts';
import { killedLabs } from './model/killed-labs.ts';

/** Methods without side effects. */
const reads = [
  ...['layout.absolute', 'layout.sockets'],
  ...['clock.now', 'clock.monotonicMs', 'clock.sleep'],
  ...['processes.self', 'processes.inspect', 'processes.checkLiveness', 'hypervisor.listVms', 'processes.openFiles'],
  ...['store.read', 'store.readLastGood', 'store.schemaBackupOf', 'store.lastClosed', 'store.operations'],
  ...['store.readSavedManifest', 'store.savedManifestPath'],
  ...['nodeFiles.probe', 'nodeFiles.readHostKey', 'nodeFiles.missing', 'nodeFiles.lastWritten'],
  ...['home.listNodeDirectories', 'home.listNodeFiles', 'home.diskFiles', 'home.controlKeys'],
  ...['hypervisor.observe', 'hypervisor.inspectImage'],
  ...['identifiers.token', 'identifiers.uuid', 'identifiers.sha256'],
] as const satisfies readonly MethodOf<EnginePorts>[];

const records = ['store.commit', 'store.archive'] as const satisfies readonly MethodOf<EnginePorts>[];

/** A command also waits for the lock and reports progress. */
const besides = ['lockQueue.tryEnter', 'events.emit'] as const satisfies readonly MethodOf<EnginePorts>[];

const allowed: readonly string[] = [...reads, ...records, ...besides];

function requestOf(changes: Partial<RecoverRequest> = {}): RecoverRequest {
  return { dryRun: false, accept: null, yes: false, signal: new AbortController().signal, ...changes };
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
    await recover(recording(left()), requestOf({ accept: { nodes: null } }));
    // The recovery that every mutating command begins with.
    const ports = left();
    const session = await acquireLock(ports, { command: 'up', signal: new AbortController().signal });
    if (session.ok) await recoverInterrupted(recording(ports), session.value, 'up');
  }
  expect(calls.filter((call) => !allowed.includes(call))).toEqual([]);
  expect(calls).toContain('store.commit');
});

test('the harness detects side effects during recovery', async () => {
  const it = lab();
  const calls: string[] = [];
  const ports = recordingPorts(it.ports, { allowed, calls });
  expect(() => ports.home.truncateLogs([])).toThrow('home.truncateLogs is not allowed');
  expect(await recover(ports, requestOf())).toEqual(ok({ dryRun: false, operations: [] }));
});

test('the evidence types allow no mutation, and the recovery types allow only archiving', () => {
  type Unlisted = Exclude<MethodOf<EvidencePorts>, (typeof reads)[number]>;
  type UnlistedOfRecovery = Exclude<MethodOf<ResolvePorts>, (typeof reads | typeof records)[number]>;
  // Fails to compile if either type gains a method that is not listed.
  const none: readonly [Unlisted, UnlistedOfRecovery][] = [];
  const never: readonly never[] = none.flat();
  // Each of these lines must fail to compile.
  const unreachable = (ports: ResolvePorts): readonly unknown[] => [
    // @ts-expect-error -- no VM is started
    ports.hypervisor.launch,
    // @ts-expect-error -- no VM is resumed
    ports.hypervisor.cont,
    // @ts-expect-error -- no VM is stopped
    ports.hypervisor.stop,
    // @ts-expect-error -- no file is removed
    ports.nodeFiles.removeFile,
    // @ts-expect-error -- state changes only through the StateSession
    ports.store.commit,
    // @ts-expect-error -- no guest is reached
    ports.guest,
  ];
  expect([never, unreachable.length]).toEqual([[], 1]);
});
