import { expect, test } from 'vitest';
import { fail, failure, ok } from '../../../../src/core/errors/result.ts';
import { start, stop } from '../../../../src/engine/lifecycle/lifecycle.ts';
import { status } from '../../../../src/engine/inspect/status.ts';
import { warningReasons } from '../../../fakes/warning-text.ts';
import { bringUp, lab, startedLab, stateRequest, twoNodes, valueOf } from '../lab.ts';

const signal = new AbortController().signal;

/** Queries two running guests, with the given clock offset for meta and behavior for node-1. */
async function ask(clockAheadSeconds, changes = {}) {
  const fixture = await startedLab(twoNodes);
  const scripts = [];
  const { guest } = fixture.ports;
  const ports = {
    ...fixture.ports,
    guest: {
      ...guest,
      check: async (target) => {
        const seen = await guest.check(target);
        return seen.ok && target.name === 'meta' ? ok({ ...seen.value, clockAheadSeconds }) : seen;
      },
      runScript: (_target, run) => {
        scripts.push(run);
        return Promise.resolve(ok({ exitStatus: 0, stdout: '', stderr: '' }));
      },
      ...changes,
    },
  };
  const versions = fixture.store.history.length;
  const report = valueOf(await status(ports, { scope: null, check: { signal } }));
  // The query does not change the state.
  expect(fixture.store.history).toHaveLength(versions);
  return { fixture, ports, scripts, guests: report.nodes.map((node) => node.guest) };
}

test('a slow guest clock is advanced and a correct clock is unchanged', async () => {
  const { guests, scripts } = await ask(-60);
  expect(guests).toEqual([
    { answers: true, problem: null, clockAheadSeconds: -60, clockMoved: true, undone: [] },
    { answers: true, problem: null, clockAheadSeconds: 0, clockMoved: false, undone: [] },
  ]);
  expect(scripts).toMatchObject([{ script: 'step-clock', arguments: ['60000'] }]);
  expect((await ask(2)).scripts).toEqual([]);
});

test('the original offset is reported if the guest clock cannot be set', async () => {
  const refused = () => Promise.resolve(ok({ exitStatus: 1, stdout: '', stderr: 'the clock cannot be set' }));
  const { guests } = await ask(60, { runScript: refused });
  expect(guests[0]).toEqual({ answers: true, problem: null, clockAheadSeconds: 60, clockMoved: false, undone: [] });
});

test('an unreachable guest is reported with a reason, and a stopped guest is skipped', async () => {
  const late = fail(failure('guest_not_ready', { node: 'meta', waitedMs: 0, lastError: 'connection refused' }));
  const { guests, fixture } = await ask(0, { check: async () => late, awaitReady: async () => late });
  expect(guests[0]).toMatchObject({ answers: false, problem: expect.stringContaining('connection refused') });
  valueOf(await stop(fixture.ports, stateRequest({ scope: ['node-1'] })));
  const report = valueOf(await status(fixture.ports, { scope: null, check: { signal } }));
  expect(report.nodes.map(({ guest }) => guest?.answers ?? null)).toEqual([true, null]);
  valueOf(await start(fixture.ports, stateRequest({ scope: ['node-1'] })));
  expect(valueOf(await status(fixture.ports, { scope: null })).nodes.map(({ guest }) => guest)).toEqual([null, null]);
});

test('guest configuration lost since setup is reported but not repaired', async () => {
  const { fixture, ports } = await ask(0);
  const check = async (target) => {
    const seen = await fixture.ports.guest.check(target);
    const marker = seen.ok && seen.value.marker !== null ? { ...seen.value.marker, files: 'before' } : null;
    return seen.ok ? ok({ ...seen.value, mounts: {}, marker, files: 'now' }) : seen;
  };
  const report = valueOf(
    await status({ ...ports, guest: { ...ports.guest, check } }, { scope: ['meta'], check: { signal } }),
  );
  expect(report.nodes[0]?.guest?.undone).toEqual([
    { reason: 'mount_missing', node: 'meta', path: '/data' },
    { reason: 'guest_files_modified', node: 'meta' },
  ]);
});

test.each([
  ['warning disks /data: any text\nusable /data', ['mount_missing']],
  ['warning disks /data/below: any text', ['mount_missing']],
  ['warning disks /data: any text', []],
])('an unmounted disk is reported unless the last setup already explained it: %j', async (lines, reasons) => {
  const fixture = lab();
  const { ports } = fixture;
  const awaitReady = async (...args) => {
    const ready = valueOf(await ports.guest.awaitReady(...args));
    const result = valueOf(ready.scriptResult);
    return ok({ ...ready, scriptResult: ok({ ...result, stdout: `${lines}\n${result.stdout}` }) });
  };
  await bringUp({ ...fixture, ports: { ...ports, guest: { ...ports.guest, awaitReady } } }, twoNodes);
  const check = async (target) => {
    const seen = await fixture.ports.guest.check(target);
    return seen.ok ? ok({ ...seen.value, mounts: {} }) : seen;
  };
  const asking = { ...ports, guest: { ...ports.guest, check } };
  const report = valueOf(await status(asking, { scope: ['meta'], check: { signal } }));
  expect(warningReasons(report.nodes[0]?.guest?.undone)).toEqual(reasons);
});
