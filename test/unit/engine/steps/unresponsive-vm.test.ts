import { describe, expect, test } from 'vitest';
import { fail, failure, ok } from '../../../../src/core/errors/result.ts';
import { describeFailure } from '../../../../src/core/errors/catalog.ts';
import { destroy } from '../../../../src/engine/lifecycle/destroy.ts';
import { findGuest, findGuests } from '../../../../src/engine/guests/guests.ts';
import { restart, resume, start, stop, suspend } from '../../../../src/engine/lifecycle/lifecycle.ts';
import { saveSnapshot } from '../../../../src/operations/snapshot/save.ts';
import { status } from '../../../../src/engine/inspect/status.ts';
import { converge } from '../../../../src/engine/converge/converge.ts';
import { createManualClock } from '../../../fakes/manual-clock.ts';
import { warningReasons } from '../../../fakes/warning-text.ts';
import { lab, oneNode, reasonsOf, startedLab, stateRequest, upRequest, valueOf } from '../lab.ts';

/** A host with the given VM exit behavior and monitor status. */
function hostWith(fixture, odd) {
  const { hypervisor } = fixture.ports;
  const stopped = async (running, target) => {
    const done = await hypervisor.stop(running, target);
    return done.ok && odd.how !== undefined ? ok({ how: odd.how }) : done;
  };
  const observe = async (target) => {
    const seen = await hypervisor.observe(target);
    return seen.kind === 'running' ? { ...seen, qmp: odd.qmp ?? seen.qmp } : seen;
  };
  return { ...fixture.ports, hypervisor: { ...hypervisor, stop: stopped, observe } };
}

const monitorWarning = (qmp) => ({ reason: 'monitor_unavailable', isGone: qmp === 'no_listener', movedFrom: null });

test.each(['signal', 'quit'])('a VM that was stopped by %s instead of a shutdown gets a warning', async (how) => {
  const fixture = await startedLab(oneNode);
  const ports = hostWith(fixture, { how });
  const stopped = valueOf(await stop(ports, stateRequest()));
  expect(stopped.nodes.map((node) => warningReasons(node.warnings))).toEqual([[`stopped_by_${how}`]]);
  // A later command does not repeat the warning.
  expect(valueOf(await stop(ports, stateRequest())).nodes.map((node) => node.warnings)).toEqual([[]]);
  valueOf(await start(ports, stateRequest()));
  const again = [
    valueOf(await restart(ports, stateRequest())),
    valueOf(await converge(ports, upRequest(oneNode, { command: 'reload' }))),
  ];
  for (const { nodes } of again) {
    expect(nodes.map((node) => warningReasons(node.warnings))).toEqual([[`stopped_by_${how}`]]);
  }
  const destroyed = valueOf(await destroy(ports, stateRequest()));
  expect(destroyed.nodes.map((node) => warningReasons(node.warnings))).toEqual([[`stopped_by_${how}`]]);
});

test('a forced stop or a clean shutdown produces no warning', async () => {
  const fixture = await startedLab(oneNode);
  const forced = valueOf(await stop(hostWith(fixture, { how: 'quit' }), stateRequest({ force: true })));
  expect(forced.nodes.map((node) => node.warnings)).toEqual([[]]);
  valueOf(await start(fixture.ports, stateRequest()));
  expect(valueOf(await stop(fixture.ports, stateRequest())).nodes.map((node) => node.warnings)).toEqual([[]]);
});

test.each([
  ['no_listener', 'its monitor is gone'],
  ['silent', 'its monitor does not answer'],
])('status and up report a monitor that is %s: %s', async (qmp, text) => {
  const fixture = await startedLab(oneNode);
  const ports = hostWith(fixture, { qmp });
  const report = valueOf(await status(ports, { scope: null }));
  expect(report.nodes).toMatchObject([{ observed: 'running', reason: expect.stringContaining(text) }]);
  fixture.ports.seen.length = 0;
  await converge(ports, upRequest(oneNode));
  expect(fixture.ports.seen).toContainEqual({
    kind: 'warning',
    node: 'meta',
    warning: monitorWarning(qmp),
  });
});

test('status --check names a hung QEMU, and does not wait for its guest', async () => {
  const fixture = await startedLab(oneNode);
  const ports = hostWith(fixture, { qmp: 'silent' });
  const check = async () => fail(failure('guest_not_ready', { node: 'meta', waitedMs: 1000, lastError: 'timed out' }));
  const guest = { ...ports.guest, check, awaitReady: () => expect.unreachable() };
  const { nodes } = valueOf(
    await status({ ...ports, guest }, { scope: null, check: { signal: new AbortController().signal } }),
  );
  expect(nodes).toMatchObject([
    { healthy: false, guest: { answers: false, problem: expect.stringContaining('hung') } },
  ]);
  expect(nodes[0].guest).not.toHaveProperty('timedOut');
});

test.each(['no_listener', 'silent'])('start reports a monitor that is %s and probes the guest', async (qmp) => {
  const fixture = await startedLab(oneNode);
  const ports = hostWith(fixture, { qmp });
  const report = valueOf(await start(ports, stateRequest()));
  expect(report).toMatchObject({ operationId: null, nodes: [{ ready: true, warnings: [monitorWarning(qmp)] }] });
  const hanging = { ...ports, guest: hangingGuest(fixture) };
  fixture.ports.seen.length = 0;
  const failed = valueOf(await start(hanging, stateRequest()));
  expect(failed).toMatchObject({
    nodes: [{ ready: false, action: 'none', state: 'running' }],
    failures: [{ node: 'meta', stage: 'set_up_guest', failure: { reason: 'guest_not_ready' } }],
  });
  expect(fixture.ports.seen).toContainEqual({ kind: 'warning', node: 'meta', warning: monitorWarning(qmp) });
});

test.each([
  { answerMs: 10_000, warnings: [] },
  { answerMs: Infinity, warnings: [monitorWarning('silent'), monitorWarning('silent')] },
])('a login waits its turn at a monitor that answers after $answerMs ms', async ({ answerMs, warnings }) => {
  const fixture = await startedLab(oneNode);
  const { hypervisor } = fixture.ports;
  const observe = async (target, { monitorTimeoutMs = 3_000 } = {}) => ({
    ...(await hypervisor.observe(target)),
    ...(monitorTimeoutMs < answerMs && { qmp: 'silent' }),
  });
  const ports = { ...fixture.ports, hypervisor: { ...hypervisor, observe } };
  const query = { command: 'exec', signal: new AbortController().signal };
  fixture.ports.seen.length = 0;
  valueOf(await findGuest(ports, { ...query, node: 'meta' }));
  valueOf(await findGuests(ports, { ...query, scope: null }));
  expect(fixture.ports.seen.filter(({ kind }) => kind === 'warning').map(({ warning }) => warning)).toEqual(warnings);
});

test('start does not rely on an earlier readiness result', async () => {
  const fixture = await startedLab(oneNode);
  const failed = valueOf(await start({ ...fixture.ports, guest: hangingGuest(fixture) }, stateRequest()));
  expect(failed.nodes).toMatchObject([{ ready: false, action: 'none' }]);
});

test.each([
  ['stop', stop],
  ['restart', restart],
  ['destroy', destroy],
])('%s reports an unresponsive monitor', async (_, run) => {
  const fixture = await startedLab(oneNode);
  fixture.ports.seen.length = 0;
  await run(hostWith(fixture, { qmp: 'silent' }), stateRequest());
  expect(fixture.ports.seen).toContainEqual({ kind: 'warning', node: 'meta', warning: monitorWarning('silent') });
});

/** A host on which the VM with this pid has halted, or every VM. */
function withHalt({ ports }, cause, pid) {
  const observe = async (target) => {
    const seen = await ports.hypervisor.observe(target);
    const isHalted = seen.kind === 'running' && (pid === null || seen.pid === pid);
    return isHalted ? { ...seen, halt: { cause, detail: 'the cause' } } : seen;
  };
  return { ...ports, hypervisor: { ...ports.hypervisor, observe } };
}

describe.each(['guest', 'accelerator'])('a VM that was halted by its %s', (cause) => {
  async function halted() {
    const fixture = await startedLab(oneNode);
    const pids = () => [...fixture.host.vms.values()].map(({ identity }) => identity.pid);
    return { ports: withHalt(fixture, cause, pids()[0]), pids };
  }

  test('does not count as running', async () => {
    const { ports } = await halted();
    expect(valueOf(await status(ports, { scope: null })).nodes).toMatchObject([
      { observed: 'paused', evidence: { halt: { cause } } },
    ]);
    const refused = [
      await findGuest(ports, { node: 'meta', command: 'ssh' }),
      await findGuests(ports, { scope: null, command: 'exec' }),
      await suspend(ports, stateRequest()),
      await resume(ports, stateRequest()),
      await saveSnapshot(ports, { ...stateRequest(), name: 's', diskOnly: false }),
    ];
    expect(refused.map(reasonsOf)).toEqual(Array(5).fill(['vm_halted']));
  });

  test.each([
    ['up', (ports) => converge(ports, upRequest(oneNode))],
    ['start', (ports) => start(ports, stateRequest())],
  ])('boots again with %s', async (_, run) => {
    const { ports, pids } = await halted();
    const [before] = pids();
    expect(valueOf(await run(ports)).nodes).toMatchObject([{ action: 'started', ready: true }]);
    expect(pids().map((pid) => pid === before)).toEqual([false]);
    expect(ports.seen.filter(({ kind }) => kind === 'warning')).toMatchObject([
      { warning: { reason: 'halted_vm_restarted', cause } },
    ]);
  });
});

function hangingGuest({ ports: { guest } }) {
  const silent = fail(failure('guest_not_ready', { node: 'meta', waitedMs: 0, lastError: 'no answer' }));
  return { ...guest, check: () => Promise.resolve(silent), awaitReady: () => Promise.resolve(silent) };
}

describe('while waiting for a guest', () => {
  /** A guest that never responds, so the wait lasts until it is aborted. */
  const waitedFor = (fixture) => ({
    ...hangingGuest(fixture),
    awaitReady: (_, { signal }) =>
      new Promise((resolve) => {
        signal.addEventListener('abort', () => {
          resolve(fail(failure('interrupted', { command: 'waiting for the guest' })));
        });
      }),
  });

  test.each([
    ['up', (ports) => converge(ports, upRequest(oneNode))],
    ['start', (ports) => start(ports, stateRequest())],
  ])('%s fails if no QEMU monitor responds and explains how to kill the VM', async (_, run) => {
    const fixture = await startedLab(oneNode);
    const { pid } = fixture.host.vms.values().next().value?.identity ?? { pid: 0 };
    const ports = { ...hostWith(fixture, { qmp: 'silent' }), clock: createManualClock(), guest: waitedFor(fixture) };
    const failed = valueOf(await run(ports));
    const hangs = { reason: 'vm_hangs', node: 'meta', pid, silentMs: 15_000 };
    expect(failed.failures).toMatchObject([{ node: 'meta', stage: 'set_up_guest', failure: hangs }]);
    const words = describeFailure(failed.failures[0]?.failure);
    expect(words.message).toContain(
      `QEMU (pid ${pid}) is not responding. Neither its monitors nor SSH answered for 15 s`,
    );
    expect(words.next).toEqual([['stop', '--force', 'meta']]);
    // The VM was not touched.
    expect(fixture.host.vms.size).toBe(1);
    valueOf(await stop(hostWith(fixture, { qmp: 'silent' }), stateRequest({ force: true })));
    expect(valueOf(await converge(fixture.ports, upRequest(oneNode)))).toMatchObject({ nodes: [{ ready: true }] });
  });

  test.each([
    ['panic', { reason: 'guest_not_ready', panic: 'the cause' }],
    ['guest', { reason: 'vm_halted', halt: { cause: 'guest' } }],
    ['accelerator', { reason: 'vm_halted', halt: { cause: 'accelerator', detail: 'the cause' } }],
  ])('up fails as soon as a booting guest halts: %s', async (cause, expected) => {
    const fixture = lab();
    const ports = { ...withHalt(fixture, cause, null), clock: createManualClock(), guest: waitedFor(fixture) };
    expect(valueOf(await converge(ports, upRequest(oneNode))).failures).toMatchObject([{ failure: expected }]);
  });

  /** A VM that is paused on a full disk from the given poll onward. */
  const stallsFrom = (fixture, first) => {
    const { hypervisor } = fixture.ports;
    let probes = 0;
    return {
      ...hypervisor,
      observe: async (target) => {
        const seen = await hypervisor.observe(target);
        probes += 1;
        return seen.kind === 'running' && probes >= first ? { ...seen, paused: true } : seen;
      },
      inspectVm: async (target) => {
        const facts = await hypervisor.inspectVm(target);
        return facts.ok ? ok({ ...facts.value, status: 'io-error', stall: { file: 'data', noSpace: true } }) : facts;
      },
    };
  };

  test('up fails and reports a VM that is paused on a full disk', async () => {
    const fixture = lab();
    const ports = {
      ...fixture.ports,
      hypervisor: stallsFrom(fixture, 3),
      clock: createManualClock(),
      guest: waitedFor(fixture),
    };
    const failed = valueOf(await converge(ports, upRequest(oneNode)));
    const stalled = { reason: 'vm_disk_stalled', node: 'meta', file: 'data', noSpace: true };
    expect(failed.failures).toMatchObject([{ node: 'meta', stage: 'set_up_guest', failure: stalled }]);
    expect(valueOf(await converge(fixture.ports, upRequest(oneNode)))).toMatchObject({ nodes: [{ ready: true }] });
  });

  test('resize fails on a paused VM, explains how to resume it and can then continue', async () => {
    const fixture = await startedLab(oneNode);
    const larger = upRequest(oneNode.replace('vm_cpu: 1', 'vm_cpu: 2'), { command: 'resize' });
    const runScript = (_, { signal }) =>
      new Promise((resolve) => {
        signal.addEventListener('abort', () => {
          resolve(fail(failure('interrupted', { command: 'ssh' })));
        });
      });
    const ports = {
      ...fixture.ports,
      hypervisor: stallsFrom(fixture, 3),
      clock: createManualClock(),
      guest: { ...fixture.ports.guest, runScript },
    };
    const failed = valueOf(await converge(ports, larger));
    expect(failed.failures.map((each) => each.failure)).toMatchObject([{ reason: 'vm_disk_stalled', node: 'meta' }]);
    const words = describeFailure(failed.failures[0]?.failure);
    expect(words.message).toContain('once you free space, start resumes it');
    expect(words.next).toEqual([['start', 'meta']]);
    // Following the advice exactly lets the resize continue.
    valueOf(await start(fixture.ports, stateRequest()));
    expect(valueOf(await converge(fixture.ports, larger))).toMatchObject({ status: 'complete' });
    expect([...fixture.host.vms.values()].map(({ cpus }) => cpus)).toEqual([2]);
  });

  test.each(['no_listener', 'silent on one', 'silent at first'])(
    'the wait continues if a monitor is %s',
    async (monitor) => {
      const fixture = await startedLab(oneNode);
      let probes = 0;
      const { hypervisor } = fixture.ports;
      const observe = async (target) => {
        const seen = await hypervisor.observe(target);
        probes += 1;
        const isCommand = target.sockets.probe === target.sockets.monitor;
        const qmp = { no_listener: 'no_listener', 'silent on one': 'silent', 'silent at first': 'silent' };
        const answers =
          (monitor === 'silent on one' && isCommand) || (monitor === 'silent at first' && probes % 4 === 0);
        return seen.kind === 'running' && !answers ? { ...seen, qmp: qmp[monitor] } : seen;
      };
      const called = new AbortController();
      const clock = createManualClock();
      clock.onSleep = (elapsedMs) => {
        if (elapsedMs > 200_000) called.abort();
      };
      const ports = { ...fixture.ports, hypervisor: { ...hypervisor, observe }, clock, guest: waitedFor(fixture) };
      const ended = await converge(ports, upRequest(oneNode, { signal: called.signal }));
      const reasons = ended.ok ? ended.value.failures.map((each) => each.failure.reason) : reasonsOf(ended);
      expect(reasons).toEqual(['interrupted']);
      expect(probes).toBeGreaterThan(30);
    },
  );

  /** Runs `up` while `isSilent` decides on each probe. SSH answers, or its wait times out, after `waitMs`. */
  async function upWithSlowQemu({ bootTimeout = null, isSilent, waitMs, hasLogin = true }) {
    const fixture = lab();
    const { hypervisor, guest } = fixture.ports;
    const clock = createManualClock();
    const observe = async (target, options) => {
      const seen = await hypervisor.observe(target);
      const isLate = seen.kind === 'running' && isSilent(clock.monotonicMs(), options?.monitorTimeoutMs ?? 3_000);
      return isLate ? { ...seen, qmp: 'silent' } : seen;
    };
    const awaitReady = async (target, wait, work) => {
      while (clock.monotonicMs() < waitMs && !wait.signal.aborted) await new Promise(setImmediate);
      if (wait.signal.aborted) return fail(failure('interrupted', { command: 'waiting for the guest' }));
      return (hasLogin ? guest : hangingGuest(fixture)).awaitReady(target, wait, work);
    };
    const ports = { ...fixture.ports, clock, hypervisor: { ...hypervisor, observe }, guest: { ...guest, awaitReady } };
    const manifest = bootTimeout ? oneNode.replace('vm_cpu: 1', `vm_cpu: 1, vm_boot_timeout: ${bootTimeout}`) : oneNode;
    const { failures } = valueOf(await converge(ports, upRequest(manifest)));
    const warnings = ports.seen.filter(({ kind }) => kind === 'warning').map(({ warning }) => warning.reason);
    return { failures: failures.map((each) => each.failure), warnings };
  }

  test('a QEMU that needs 10 s for each answer is not hung', async () => {
    const isSilent = (_, timeoutMs) => timeoutMs < 10_000;
    expect(await upWithSlowQemu({ isSilent, waitMs: 200_000 })).toEqual({ failures: [], warnings: [] });
  });

  test('QEMU may be silent for as long as vm_boot_timeout, with one warning', async () => {
    const isSilent = (nowMs) => nowMs < 800_000;
    expect(await upWithSlowQemu({ bootTimeout: '15m', isSilent, waitMs: 850_000 })).toEqual({
      failures: [],
      warnings: ['monitor_unavailable'],
    });
    const { failures } = await upWithSlowQemu({ bootTimeout: '10m', isSilent, waitMs: 850_000 });
    expect(failures).toMatchObject([{ reason: 'vm_hangs', silentMs: 600_000 }]);
  });

  test.each([
    ['vm_hangs', Infinity],
    ['guest_not_ready', 800_000],
  ])('a wait that times out fails with %s if QEMU is silent until %d ms', async (reason, untilMs) => {
    const isSilent = (nowMs) => nowMs > 400_000 && nowMs < untilMs;
    const { failures } = await upWithSlowQemu({ bootTimeout: '15m', isSilent, waitMs: 900_000, hasLogin: false });
    expect(failures).toMatchObject([{ reason }]);
  });

  test.each([
    ['is slow', []],
    ['has exited', ['vm_outcome_unknown']],
  ])('cont gets no reply from a QEMU that %s', async (state, reasons) => {
    const fixture = lab();
    const { hypervisor } = fixture.ports;
    let attempts = 0;
    const cont = async (...args) => {
      const result = await hypervisor.cont(...args);
      if (state === 'has exited') fixture.host.vms.clear();
      attempts += 1;
      return attempts > 1 ? result : fail(failure('vm_outcome_unknown', { node: 'meta', command: 'cont', detail: '' }));
    };
    const ports = { ...fixture.ports, clock: createManualClock(), hypervisor: { ...hypervisor, cont } };
    const { failures } = valueOf(await converge(ports, upRequest(oneNode)));
    expect(failures.map((each) => each.failure.reason)).toEqual(reasons);
    expect(attempts).toBe(2 - reasons.length);
  });

  test('a responding guest is set up regardless of its monitors', async () => {
    const fixture = await startedLab(oneNode);
    const { guest } = fixture.ports;
    const clock = createManualClock();
    const slowly = {
      ...hangingGuest(fixture),
      awaitReady: (target, wait, work) =>
        guest.awaitReady(target, wait, {
          ...(work ?? { script: 'set-up', timeoutMs: 1 }),
          async input(seen) {
            const asked = await work?.input(seen);
            await clock.sleep(300_000);
            for (let turn = 0; turn < 200; turn += 1) await new Promise((resolve) => setImmediate(resolve));
            expect(wait.signal.aborted).toBe(false);
            return asked ?? null;
          },
        }),
    };
    const ports = { ...hostWith(fixture, { qmp: 'silent' }), clock, guest: slowly };
    expect(valueOf(await converge(ports, upRequest(oneNode)))).toMatchObject({
      nodes: [{ ready: true }],
      failures: [],
    });
  });
});
