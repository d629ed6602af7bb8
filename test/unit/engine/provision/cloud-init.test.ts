import { expect, test, vi } from 'vitest';
import { fail, failure, ok } from '../../../../src/core/errors/result.ts';
import { withUserData } from '../../../../src/core/manifest/model.ts';
import { waitForCloudInit } from '../../../../src/engine/provision/cloud-init.ts';
import { cachedUp } from '../cached-lab.ts';
import { lab, resolved, valueOf } from '../lab.ts';
import { apply, provision, statuses, withSteps } from './steps-lab.ts';
import { provision as runScript } from '../../../../src/engine/guests/scripts.ts';

const step = 'name: a, run: one';
const minuteMs = 60_000;

/** A lab in which cloud-init runs on db-1 while `isRunning` holds. */
function labWithCloudInit(isRunning) {
  const it = lab();
  const check = async (target) => {
    const info = await it.ports.guest.check(target);
    return info.ok && target.name === 'db-1' && isRunning(it) ? ok({ ...info.value, isCloudInitRunning: true }) : info;
  };
  return { ...it, ports: { ...it.ports, guest: { ...it.ports.guest, check } } };
}

const forMinutes = (minutes) => labWithCloudInit(({ ports }) => ports.clock.monotonicMs() < minutes * minuteMs);
const waits = ({ ports }) => ports.seen.filter(({ what }) => what === 'cloud-init');
const expired = [{ node: 'db-1', failure: { reason: 'cloud_init_unfinished' } }];

test('steps stay pending when the wait expires, and the next command runs them', async () => {
  const it = forMinutes(90);
  const report = valueOf(await apply(it.ports, withSteps([step])));
  expect(report).toMatchObject({ status: 'error', failures: expired });
  expect([statuses(report), it.host.steps.runs]).toEqual([{ a: 'pending pending' }, []]);
  expect(waits(it)).toMatchObject([{ node: 'db-1', timeoutMs: 60 * minuteMs }]);
  expect(statuses(valueOf(await provision(it.ports, withSteps([step]))))).toEqual({ a: 'done done' });
});

test.each([
  ['2h', 90],
  ['5m', 50],
])('with vm_boot_timeout: %s, cloud-init may take %i minutes', async (time, minutes) => {
  const text = withSteps([step], { vars: `vm_boot_timeout: ${time}` });
  expect(valueOf(await apply(forMinutes(minutes).ports, text)).status).toBe('complete');
});

test('the step after a reboot waits again', async () => {
  const it = labWithCloudInit(({ host }) => host.steps.runs.includes('db-1 reboot'));
  const report = valueOf(await apply(it.ports, withSteps([`${step}, reboot: true`, 'name: b, run: two'])));
  expect(statuses(report)).toEqual({ a: 'done done', b: 'pending pending' });
});

test('a guest that misses a check, as in a reboot, still gets its steps', async () => {
  const { ports } = lab();
  const check = async ({ name }) => fail(failure('guest_not_ready', { node: name, waitedMs: null, lastError: '' }));
  const report = valueOf(await apply({ ...ports, guest: { ...ports.guest, check } }, withSteps([step])));
  expect(statuses(report)).toEqual({ a: 'done done' });
});

test('an up without pending steps does not wait', async () => {
  const it = labWithCloudInit(({ host }) => host.steps.runs.length > 0);
  for (const steps of [[step], [step], []])
    expect(valueOf(await apply(it.ports, withSteps(steps))).status).toBe('complete');
  expect(waits(it)).toEqual([]);
});

test.each([[[]], [[step]], [[`${step}, hosts: meta`]]])('a template with the steps %j waits', async (steps) => {
  const slow = forMinutes(90);
  const report = valueOf(await cachedUp(slow.ports, withSteps(steps)));
  expect(report).toMatchObject({ status: 'error', failures: expired, cache: { saved: null, notSaved: 'up_failed' } });
  expect(valueOf(await slow.ports.templates.list())).toEqual([]);
  expect(valueOf(await cachedUp(forMinutes(30).ports, withSteps(steps))).cache.saved).toEqual(expect.any(String));
});

test.each([[[]], [[step]]])('an interrupt ends the wait of a lab with the steps %j', async (steps) => {
  const controller = new AbortController();
  const it = labWithCloudInit(() => {
    controller.abort();
    return true;
  });
  const report = valueOf(await cachedUp(it.ports, withSteps(steps), { signal: controller.signal }));
  expect(report).toMatchObject({ status: 'cancelled', cache: { saved: null } });
  expect(it.host.steps.runs).toEqual([]);
});

test.each([
  ['kvm', 1],
  ['tcg', 0],
])('under %s, a first up without steps waits for %i guests', async (accelerator, count) => {
  const it = forMinutes(5);
  const probeAccelerator = async (request) =>
    ok({ ...valueOf(await it.ports.hypervisor.probeAccelerator(request)), accelerator });
  const ports = { ...it.ports, hypervisor: { ...it.ports.hypervisor, probeAccelerator } };
  expect(valueOf(await apply(ports, withSteps([]))).status).toBe('complete');
  expect(waits(it)).toHaveLength(count);
});

test('provision --script runs only after cloud-init', async () => {
  const { ports } = forMinutes(90);
  await apply(ports, withSteps([]));
  const request = {
    scope: ['db-1'],
    script: Buffer.from('true'),
    sudo: false,
    timeoutSeconds: 9,
    signal: new AbortController().signal,
  };
  expect(valueOf(await runScript(ports, request)).nodes).toMatchObject([{ failure: expired[0].failure }]);
  expect(valueOf(await runScript(ports, request)).status).toBe('complete');
});

test('the wait ends without a pause once the guest reports the result', async () => {
  let finishedAtMs;
  const it = labWithCloudInit(() => finishedAtMs === undefined);
  const sleep = vi.spyOn(it.ports.clock, 'sleep');
  const guestScript = async (target, request) => {
    if (request.script !== 'await-cloud-init') return it.ports.guest.runScript(target, request);
    finishedAtMs = it.ports.clock.monotonicMs();
    return ok({ exitStatus: 0, stdout: 'finished\n', stderr: '' });
  };
  valueOf(await apply(it.ports, withSteps([])));
  sleep.mockClear();
  const ports = { ...it.ports, guest: { ...it.ports.guest, runScript: guestScript } };
  const records = Object.values(valueOf(await ports.store.read()).nodes);
  valueOf(await waitForCloudInit(ports, records, new AbortController().signal));
  expect([finishedAtMs, sleep.mock.calls]).toEqual([it.ports.clock.monotonicMs(), []]);
});

test.each([[[]], [[step]]])('failed user data fails each up with the steps %j until it is accepted', async (steps) => {
  const { ports, host } = lab();
  let errors = 'modules-final: boom\n';
  const limit = (result) => {
    const stdout = result.value.stdout.replace('done user_data ok', 'warning user_data boom\ndone user_data limited');
    return ok({ ...result.value, stdout });
  };
  const guest = {
    ...ports.guest,
    async awaitReady(...args) {
      const ready = valueOf(await ports.guest.awaitReady(...args));
      return ok({ ...ready, scriptResult: ready.scriptResult && limit(ready.scriptResult) });
    },
    runScript: async (target, run) =>
      run.script === 'cloud-init-errors' ? ok({ exitStatus: 0, stdout: errors }) : ports.guest.runScript(target, run),
  };
  const text = withSteps(steps).replace('nodename: meta,', 'nodename: meta, vm_user_data: data,');
  const [bytes, sha256] = [Buffer.from('#!/bin/sh\n'), 'a'.repeat(64)];
  const desired = withUserData(resolved(text), new Map([['data', { bytes, sha256 }]]));
  const up = async () =>
    valueOf(await apply({ ...ports, guest }, text, { desired, userData: new Map([[sha256, bytes]]) }));
  const failures = [{ node: 'meta', failure: { reason: 'user_data_failed', errors: ['modules-final: boom'] } }];
  expect([await up(), await up()]).toMatchObject([{ failures }, { failures }]);
  expect(host.steps.runs).toEqual([]);
  errors = '';
  expect([(await up()).status, host.steps.runs.length]).toEqual(['complete', 2 * steps.length]);
});
