import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { readFileSync, rmSync } from 'node:fs';
import { join } from 'node:path';
import { afterEach, beforeEach, expect, test } from 'vitest';
import type { Hypervisor, VmTarget } from '../../../../src/ports/backend.ts';
import { queryIdentity, openQmp } from '../../../../src/backends/qemu/monitor/qmp.ts';
import { qemuHypervisor } from '../../../../src/backends/qemu/backend.ts';
import { type FakeQemu, installFakeQemu } from '../../../fakes/install-fake-qemu.ts';
import { type BackendFixture, createBackendFixture, impatient, must, runningStep } from './fixture.ts';
import { temporaryDirectory } from '../../../fakes/temporary-directory.ts';
import { firstRows, releaseTest } from '../../../setup/tiers.ts';

let fake: FakeQemu;
let bench: BackendFixture;

beforeEach(() => {
  fake = installFakeQemu(temporaryDirectory('fake-qemu-'));
  bench = createBackendFixture({ searchPath: fake.folder });
});

afterEach(() => {
  bench.cleanUp();
});

async function running(): Promise<VmTarget> {
  const target = { ...bench.target, process: must(await bench.launch()) };
  must(await bench.hypervisor.cont(runningStep({ kind: 'start_vm' }), target));
  return target;
}

const patient = () => qemuHypervisor({ ...bench.host, powerdownTimeoutMs: 3_600_000, pressIntervalMs: 200 });

const stop = (target: VmTarget, how: { readonly force: boolean }, hypervisor = bench.hypervisor) =>
  hypervisor.stop(runningStep({ kind: 'stop_vm', ...how }), target);

test('stops a cooperative guest with the power button', async () => {
  const target = await running();
  expect(must(await stop(target, { force: false }, patient()))).toEqual({ how: 'powerdown' });
  expect(readFileSync(join(bench.folder, 'serial.log'), 'utf8')).toContain('powers down');
});

releaseTest('stops a guest that starts handling the power button late', async () => {
  const target = await running();
  fake.tell({ ignore: ['system_powerdown'] });
  const stopping = stop(target, { force: false }, patient());
  await expect
    .poll(() => fake.journal().filter(({ command }) => command === 'system_powerdown').length)
    .toBeGreaterThan(1);
  fake.tell({});
  expect(must(await stopping)).toEqual({ how: 'powerdown' });
});

releaseTest('terminates a guest that ignores the power button after the timeout', async () => {
  const target = await running();
  fake.tell({ ignore: ['system_powerdown'] });
  expect(must(await stop(target, { force: false }))).toEqual({ how: 'quit' });
});

releaseTest('leaves a slow guest running on request, and a later stop finds it gone', async () => {
  const target = await running();
  fake.tell({ ignore: ['system_powerdown'] });
  const plain = runningStep({ kind: 'stop_vm', force: false });
  const late = await bench.hypervisor.stop(plain, target, { onTimeout: 'keep_running' });
  expect(late).toMatchObject({ failures: [{ reason: 'guest_still_up', waitedMs: 1_500 }] });
  expect(await bench.hypervisor.observe(target)).toMatchObject({ kind: 'running', paused: false });
  fake.tell({});
  expect(must(await patient().stop(plain, target, { onTimeout: 'keep_running' }))).toEqual({ how: 'powerdown' });
});

test('ends a responsive guest without a shutdown on request', async () => {
  const target = await running();
  const plain = runningStep({ kind: 'stop_vm', force: false });
  expect(must(await bench.hypervisor.stop(plain, target, { skipsShutdown: true }))).toEqual({ how: 'quit' });
});

releaseTest('stops waiting for a guest that pauses during shutdown', async () => {
  const target = await running();
  fake.tell({ ignore: ['system_powerdown'] });
  const asked: number[] = [];
  const stand = async (): Promise<void> => {
    const opened = await openQmp(target.sockets.probe, 1_000);
    if (opened.ok) await opened.value.execute('stop', { timeoutMs: 1_000 });
  };
  const onWait = (timeoutMs: number): void => {
    asked.push(timeoutMs);
    void stand();
  };
  // The test would time out before this wait ends.
  const stopped = await patient().stop(runningStep({ kind: 'stop_vm', force: false }), target, { onWait });
  expect([must(stopped), asked]).toEqual([{ how: 'quit' }, [3_600_000]]);
});

releaseTest('stops a VM in another pid namespace through its monitor and waits for the exit', async () => {
  const target = await running();
  fake.tell({ ignore: ['system_powerdown'] });
  const stopped = await elsewhere().stop(runningStep({ kind: 'stop_vm', force: false }), target);
  expect(must(stopped)).toEqual({ how: 'quit' });
  // The VM has released its monitors and disks, but the process may need a few more milliseconds to exit.
  const seenHere = (): string => bench.host.processes.inspect(target.process?.pid ?? 0).kind;
  await expect.poll(seenHere).not.toBe('present');
});

releaseTest('does not suggest force when there is no process to signal', async () => {
  const target = await running();
  fake.tell({ silent: ['monitor', 'probe'] });
  expect(await elsewhere(impatient).stop(runningStep({ kind: 'stop_vm', force: true }), target)).toMatchObject({
    failures: [{ reason: 'stop_unconfirmed', remedy: null }],
  });
});

/** A backend in another pid namespace, which can reach the sockets of the VM but cannot see its process. */
function elsewhere(createBackend = qemuHypervisor): Hypervisor {
  const { processes } = bench.host;
  return createBackend({
    ...bench.host,
    processes: {
      ...processes,
      self: () => ({ ...processes.self(), pidNamespace: 'pid:[1]' }),
      inspect: () => ({ kind: 'absent' }),
      findByArguments: () => [],
    },
  });
}

test('accepts a connection reset as the reply to quit', async () => {
  const target = await running();
  fake.tell({ resetOn: ['quit'] });
  expect(must(await stop(target, { force: true }))).toEqual({ how: 'quit' });
});

test('signals an unresponsive QEMU only with force', async () => {
  const target = await running();
  fake.tell({ silent: ['monitor', 'probe'] });
  const hypervisor = impatient(bench.host);
  expect(await hypervisor.observe(target)).toMatchObject({ kind: 'running', qmp: 'silent', process: 'ours' });
  expect(await stop(target, { force: false }, hypervisor)).toMatchObject({
    failures: [{ reason: 'stop_unconfirmed' }],
  });
  expect(bench.host.processes.inspect(target.process?.pid ?? 0).kind).toBe('present');
  expect(must(await stop(target, { force: true }, hypervisor))).toEqual({ how: 'signal' });
});

test.each(
  firstRows(1, [
    ['hears it', true, false, { calls: 1, how: 'powerdown' }],
    ['does not', false, false, { calls: 1, how: 'signal' }],
    ['cannot be asked', true, true, { calls: 0, how: 'signal' }],
  ]),
)(
  'without sockets, requests a shutdown and signals only as a last resort: the guest %s',
  async (_, hears, force, end) => {
    const target = await running();
    for (const socket of Object.values(target.sockets) as readonly string[]) rmSync(socket, { force: true });
    const asked = { calls: 0 };
    const shutDown = () => {
      asked.calls += 1;
      // The host sees a guest shutdown as QEMU exiting.
      if (hears) process.kill(target.process?.pid ?? 0, 'SIGTERM');
      return Promise.resolve(hears);
    };
    const stopped = await bench.hypervisor.stop(runningStep({ kind: 'stop_vm', force }), target, { shutDown });
    expect({ ...must(stopped), ...asked }).toEqual(end);
  },
);

releaseTest('a QEMU that also ignores SIGTERM is killed', async () => {
  const target = await running();
  fake.tell({ silent: ['monitor', 'probe'], ignoreSigterm: true });
  expect(must(await stop(target, { force: true }, impatient(bench.host)))).toEqual({ how: 'signal' });
});

test('never stops a different VM on the same socket, even with force', async () => {
  const target = await running();
  fake.tell({ identity: { name: 'somebody-else' } });
  expect(await bench.hypervisor.observe(target)).toMatchObject({ kind: 'unknown', why: 'conflicting_evidence' });
  expect(await stop(target, { force: true })).toMatchObject({ failures: [{ reason: 'identity_mismatch' }] });
  expect(bench.host.processes.inspect(target.process?.pid ?? 0).kind).toBe('present');
});

test('sends no signal after the monitor replies with errors', async () => {
  const target = await running();
  fake.tell({ refuse: { 'query-uuid': 'not today' } });
  expect(await stop(target, { force: true })).toMatchObject({ failures: [{ reason: 'identity_mismatch' }] });
  expect(bench.host.processes.inspect(target.process?.pid ?? 0).kind).toBe('present');
});

test('terminates a launched QEMU that reports the wrong identity', async () => {
  fake.tell({ identity: { uuid: '00000000-0000-4000-8000-000000000000' } });
  expect(await bench.launch()).toMatchObject({ failures: [{ reason: 'identity_mismatch' }] });
  const [launch] = fake.journal().filter((entry) => entry.event === 'launch');
  expect(bench.host.processes.inspect(launch?.pid ?? 0).kind).not.toBe('present');
});

test('reports the status and last output of a QEMU that exits immediately', async () => {
  fake.tell({ dieAtOnce: { status: 3, stderr: 'first\nqemu: no more sockets\n' } });
  expect(await bench.launch()).toMatchObject({
    failures: [{ reason: 'qemu_exited', command: { exitStatus: 3, stderr: 'first\nqemu: no more sockets' } }],
  });
});

releaseTest('handles a refused, late or missing reply to cont', async () => {
  const target = { ...bench.target, process: must(await bench.launch()) };
  const cont = () => bench.hypervisor.cont(runningStep({ kind: 'start_vm' }), target);
  fake.tell({ refuse: { cont: 'no medium' } });
  expect(await cont()).toMatchObject({ failures: [{ reason: 'vm_refused', command: 'cont', detail: 'no medium' }] });
  fake.tell({ ignore: ['cont'] });
  expect(await cont()).toMatchObject({ failures: [{ reason: 'vm_refused', detail: 'the VM is still prelaunch' }] });
  fake.tell({ dieOn: ['cont'] });
  expect(await cont()).toMatchObject({ failures: [{ reason: 'vm_outcome_unknown', command: 'cont' }] });
});

releaseTest('reports the phase in which a QMP exchange failed', async () => {
  await running();
  const { monitor } = bench.target.sockets;
  expect(await openQmp('/nonexistent/socket', 500)).toMatchObject({
    error: { kind: 'no_listener', phase: 'connect' },
  });
  fake.tell({ silent: ['monitor'] });
  expect(await openQmp(monitor, 300)).toMatchObject({ error: { kind: 'silent', phase: 'greeting' } });
  fake.tell({ garbage: true });
  expect(await openQmp(monitor, 500)).toMatchObject({ error: { kind: 'not_qmp', phase: 'greeting' } });
  fake.tell({ refuse: { qmp_capabilities: 'no' } });
  expect(await openQmp(monitor, 500)).toMatchObject({ error: { kind: 'refused', phase: 'negotiation' } });
  fake.tell({ noReply: ['stop'] });
  const client = await openQmp(monitor, 2_000);
  if (!client.ok) throw new Error('not opened');
  expect(await client.value.execute('stop', { timeoutMs: 300 })).toMatchObject({
    error: { kind: 'outcome_unknown', phase: 'command' },
  });
  expect(await client.value.execute('query-status', { timeoutMs: 2_000 })).toMatchObject({
    value: { status: 'paused' },
  });
  client.value.close();
});

releaseTest('limits the length of a QMP line', async () => {
  await running();
  fake.tell({ endlessLine: true });
  const { probe } = bench.target.sockets;
  expect(await openQmp(probe, 10_000)).toMatchObject({ error: { kind: 'not_qmp', phase: 'greeting' } });
  expect(await queryIdentity(probe, bench.target, 10_000)).toMatchObject({ qmp: 'error_reply' });
});

releaseTest('discarding a child that has not yet executed QEMU waits without signaling it', async () => {
  const { process: child, ended } = foreign(0.6);
  const target = { ...bench.target, process: child };
  expect(await bench.hypervisor.discard(runningStep({ kind: 'start_vm' }), target)).toBe(true);
  // The exit status would show a signal.
  expect(await ended).toEqual([0, null]);
});

releaseTest(
  'the wait for a discarded child has a timeout',
  async () => {
    const { process: child, ended, end } = foreign(60);
    const target = { ...bench.target, process: child };
    expect(await bench.hypervisor.discard(runningStep({ kind: 'start_vm' }), target)).toBe(false);
    end();
    await ended;
  },
  20_000,
);

/** Starts a child process whose arguments do not match a VM. */
function foreign(seconds: number) {
  const child = spawn('sleep', [String(seconds)], { stdio: 'ignore' });
  const seen = bench.host.processes.inspect(child.pid ?? 0);
  if (seen.kind !== 'present') throw new Error('sleep did not start');
  return { process: seen.identity, ended: once(child, 'exit'), end: () => child.kill() };
}
