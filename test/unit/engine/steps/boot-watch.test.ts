import { setImmediate as nextTurn } from 'node:timers/promises';
import { expect, test } from 'vitest';
import { fail, failure, ok } from '../../../../src/core/errors/result.ts';
import { relaunchLine } from '../../../../src/core/guest/boot-console.ts';
import { converge } from '../../../../src/engine/converge/converge.ts';
import { restart, resume, suspend } from '../../../../src/engine/lifecycle/lifecycle.ts';
import { failedOutcomeJson, operationOutcome } from '../../../../src/ui/outcomes.ts';
import { type Lab, lab, oneNode, startedLab, stateRequest, upRequest, valueOf } from '../lab.ts';

interface Boot {
  /** The console's lines by the second in which they appear. */
  readonly output: Record<number, string>;
  readonly loginAt?: number;
  readonly timeoutAt?: number;
}

/** Returns ports with a guest that boots as described. Only the watch of the console advances their clock. */
function booting({ ports }: Lab, { output, loginAt, timeoutAt = 1200 }: Boot) {
  let second = 0;
  const watchConsole = async (_, signal, onLog) => {
    let log = '';
    for (; !signal.aborted; second += 1) {
      if (second in output) log += `${output[second]}\r\n`;
      onLog(log);
      await nextTurn();
      await nextTurn();
    }
    return log;
  };
  const awaitReady = async (target, wait, work) => {
    const hasEnded = () => second >= (loginAt ?? timeoutAt);
    while (!hasEnded() && !wait.signal.aborted) await nextTurn();
    if (wait.signal.aborted) return fail(failure('interrupted', { command: 'waiting for the guest' }));
    if (loginAt !== undefined) return ports.guest.awaitReady(target, wait, work);
    return fail(
      failure('guest_not_ready', { node: 'meta', waitedMs: second * 1000, lastError: 'no answer', bootTimedOut: true }),
    );
  };
  const sleep = () => nextTurn();
  return {
    seconds: () => second,
    ports: {
      ...ports,
      clock: { ...ports.clock, monotonicMs: () => second * 1000, sleep },
      hypervisor: { ...ports.hypervisor, watchConsole },
      guest: { ...ports.guest, awaitReady },
    },
  };
}

async function errorOf(command: string, report) {
  const commandOptions = { file: null, home: null };
  const context = { commandOptions, findManifest: () => Promise.resolve({ file: null }), arguments: [], options: {} };
  return failedOutcomeJson(await operationOutcome(command, report, context), commandOptions);
}

const eventsOf = ({ ports }: Lab, kind: string) => ports.seen.filter((event) => event.kind === kind);
const bios = 'SeaBIOS (version 1.16.2)';
const kernel = '[    0.000000] Linux version 6.12';
const service = '[  OK  ] Started a service.';
const emergency = 'You are in emergency mode.';

test('a first boot at a dead end fails 30 s later, keeps the VM and suggests another image', async () => {
  const fixture = lab();
  const { ports, seconds } = booting(fixture, { output: { 1: bios, 10: 'No bootable device.' } });
  expect(await errorOf('up', valueOf(await converge(ports, upRequest(oneNode))))).toMatchObject({
    reason: 'guest_not_ready',
    console: [bios, 'No bootable device.'],
    next: ['paddock logs meta', 'paddock stop --force meta', 'paddock recreate meta'],
  });
  expect(seconds()).toBe(41);
  expect(fixture.host.vms.size).toBe(1);
});

test('a node that has booted before is offered a repair, and no command that erases its disk', async () => {
  const fixture = await startedLab(oneNode);
  const { ports } = booting(fixture, { output: { 1: bios, 2: 'grub> ' } });
  expect((await errorOf('restart', valueOf(await restart(ports, stateRequest())))).next).toEqual([
    'paddock logs meta',
    'paddock console meta',
    'paddock stop --force meta',
    'paddock restart',
  ]);
});

test('a dead end that precedes the wait also ends it', async () => {
  const { ports, seconds } = booting(lab(), { output: { 0: emergency } });
  expect(valueOf(await converge(ports, upRequest(oneNode))).failures).toMatchObject([
    { failure: { deadEnd: { kind: 'emergency_mode' } } },
  ]);
  expect(seconds()).toBe(31);
});

test.each([
  ['a login soon after a dead end', { output: { 5: emergency }, loginAt: 30 }],
  ['a reboot after a dead end', { output: { 5: emergency, 25: bios, 50: kernel, 90: service }, loginAt: 140 }],
  ['a dead end of an earlier launch', { output: { 0: `${emergency}\n${relaunchLine}` }, loginAt: 50 }],
])('%s is no failure', async (_, boot) => {
  const fixture = lab();
  expect(valueOf(await converge(booting(fixture, boot).ports, upRequest(oneNode))).status).toBe('complete');
  expect(eventsOf(fixture, 'warning')).toEqual([]);
});

test('a silent console gets one warning, and the wait continues', async () => {
  const fixture = lab();
  const { ports } = booting(fixture, { output: { 1: bios }, loginAt: 600 });
  expect(valueOf(await converge(ports, upRequest(oneNode))).status).toBe('complete');
  expect(eventsOf(fixture, 'warning')).toMatchObject([{ warning: { reason: 'console_silent', lastLine: bios } }]);
});

test('a boot that has stalled before the wait began is shown', async () => {
  const fixture = lab();
  valueOf(await converge(booting(fixture, { output: { 0: bios }, loginAt: 70 }).ports, upRequest(oneNode)));
  expect(eventsOf(fixture, 'boot_stage')).toMatchObject([{ stage: 'firmware' }]);
  expect(eventsOf(fixture, 'boot_output')).toMatchObject([{ text: bios }]);
  expect(eventsOf(fixture, 'warning')).toMatchObject([{ warning: { isInFirmware: true } }]);
});

test('a guest that continues from memory may be silent', async () => {
  const fixture = await startedLab(oneNode);
  valueOf(await suspend(fixture.ports, stateRequest()));
  const { ports, seconds } = booting(fixture, { output: {}, loginAt: 90 });
  valueOf(await resume(ports, stateRequest()));
  expect(seconds()).toBeGreaterThanOrEqual(90);
  expect(eventsOf(fixture, 'warning')).toEqual([]);
});

/** The guest last used a disk at the second `diskAt`. */
async function upUnder(accelerator: string, boot: Boot, diskAt = 0) {
  const fixture = lab();
  const { ports, seconds } = booting(fixture, boot);
  const report = { accelerator, reason: 'it works' };
  Object.assign(ports.hypervisor, {
    probeAccelerator: async () => ok(report),
    cachedAccelerator: async () => report,
    diskIdleMs: async () => (seconds() - diskAt) * 1000,
  });
  return { report: valueOf(await converge(ports, upRequest(oneNode))), seconds: seconds() };
}

const efiStub = 'EFI stub: Exiting boot services...';

test("under HVF, a boot that ends at the EFI stub fails after a minute, with QEMU's version and the way to TCG", async () => {
  const { report, seconds } = await upUnder('hvf', { output: { 2: efiStub } }, 3);
  expect(seconds).toBeLessThan(70);
  const error = await errorOf('up', report);
  expect(error).toMatchObject({ reason: 'guest_not_ready', console: [efiStub] });
  expect(error.message).toMatch(/has stalled .* QEMU 7\.2\.22 .* vm_accel: tcg/u);
  expect(error.message).not.toContain('vm_boot_timeout');
});

test.each([
  ['a quiet kernel that uses its disk', 'hvf', { 2: efiStub }, 40],
  ['a silent service', 'hvf', { 2: efiStub, 4: kernel, 6: service }, 6],
  ['a slow emulated kernel', 'tcg', { 2: efiStub }, 3],
])('%s has not stalled', async (_, accelerator, output, diskAt) => {
  expect((await upUnder(accelerator, { output, loginAt: 200 }, diskAt)).report.status).toBe('complete');
});

test.each([
  ['hvf', true],
  ['tcg', false],
])('a timeout under %s suspects QEMU: %s', async (accelerator, expected) => {
  const { report } = await upUnder(accelerator, { output: { 1: kernel, 2: service }, timeoutAt: 300 });
  expect(/QEMU 7\.2\.22 .* vm_accel: tcg/u.test((await errorOf('up', report)).message)).toBe(expected);
});

test('a timeout quotes the last lines', async () => {
  const { ports } = booting(lab(), { output: { 1: kernel, 20: service }, timeoutAt: 40 });
  expect(await errorOf('up', valueOf(await converge(ports, upRequest(oneNode))))).toMatchObject({
    reason: 'guest_not_ready',
    console: [kernel, service],
    next: ['paddock logs meta', 'paddock up'],
  });
});

test('each stage is reported once, and each new last line', async () => {
  const fixture = lab();
  const output = { 1: bios, 2: kernel, 3: bios, 4: kernel, 5: service, 6: 'plain' };
  valueOf(await converge(booting(fixture, { output, loginAt: 20 }).ports, upRequest(oneNode)));
  expect(eventsOf(fixture, 'boot_stage').map(({ stage }) => stage)).toEqual(['firmware', 'kernel', 'services']);
  expect(eventsOf(fixture, 'boot_output').map(({ text }) => text)).toEqual(Object.values(output));
});

test('the slow login of a guest that has finished its boot reports no stage', async () => {
  const fixture = lab();
  const output = { 0: `${service}\nmeta login: `, 3: '[ 900.1] a kernel message' };
  valueOf(await converge(booting(fixture, { output, loginAt: 10 }).ports, upRequest(oneNode)));
  expect(eventsOf(fixture, 'boot_stage')).toEqual([]);
});
