import { expect, test } from 'vitest';
import { fail, failure } from '../../../../src/core/errors/result.ts';
import { start, stop } from '../../../../src/engine/lifecycle/lifecycle.ts';
import { converge } from '../../../../src/engine/converge/converge.ts';
import { createManualClock } from '../../../fakes/manual-clock.ts';
import { oneNode, startedLab, stateRequest, upRequest, valueOf } from '../lab.ts';

/** A host on which every stored port is in use, as if its QEMU had been launched. */
function withTakenPorts(fixture) {
  return {
    ...fixture.ports,
    resources: { ...fixture.ports.resources, checkPort: () => Promise.resolve('taken') },
  };
}

async function paused() {
  const fixture = await startedLab(oneNode);
  for (const vm of fixture.host.vms.values()) vm.state = 'paused';
  return fixture;
}

test('start resumes a launched VM that never ran, without a conflict on its own port', async () => {
  const fixture = await paused();
  expect(valueOf(await start(withTakenPorts(fixture), stateRequest())).status).toBe('complete');
  expect([...fixture.host.vms.values()].map((vm) => vm.state)).toEqual(['running']);
});

test('up resumes a launched VM that never ran', async () => {
  const fixture = await paused();
  expect(valueOf(await converge(withTakenPorts(fixture), upRequest(oneNode))).status).toBe('complete');
  expect([...fixture.host.vms.values()].map((vm) => vm.state)).toEqual(['running']);
});

test('start fails on a QEMU that could not be stopped and explains how to kill it', async () => {
  const fixture = await startedLab(oneNode);
  const unheard = failure('vm_unreachable', { node: 'meta', detail: 'connect: EAGAIN' });
  const unproven = failure('stop_unconfirmed', { node: 'meta', detail: 'it is silent', remedy: 'force' });
  const hypervisor = {
    ...fixture.ports.hypervisor,
    observe: async (target) => {
      const seen = await fixture.ports.hypervisor.observe(target);
      return seen.kind === 'running' ? { ...seen, qmp: 'silent' } : seen;
    },
    stop: () => Promise.resolve(fail(unproven)),
    cont: () => Promise.resolve(fail(unheard)),
  };
  const hanging = { ...fixture.ports, hypervisor, clock: createManualClock() };
  expect(valueOf(await stop(hanging, stateRequest())).failures).toMatchObject([{ failure: unproven }]);
  expect(valueOf(await start(hanging, stateRequest())).failures).toMatchObject([
    { stage: 'start_vm', failure: { reason: 'vm_hangs', node: 'meta' } },
  ]);
  expect(fixture.host.vms.size).toBe(1);
});

test('a previously ready guest is not reported as ready after a start without waiting', async () => {
  const fixture = await startedLab(oneNode);
  const silent = fail(failure('guest_not_ready', { node: 'meta', waitedMs: 0, lastError: 'no answer' }));
  const ports = { ...fixture.ports, guest: { ...fixture.ports.guest, check: () => Promise.resolve(silent) } };
  const unheard = [{ action: 'none', state: 'running', ready: false }];
  expect(valueOf(await converge(ports, upRequest(oneNode, { wait: false }))).nodes).toMatchObject(unheard);
  valueOf(await stop(fixture.ports, stateRequest()));
  const started = [{ action: 'started', ready: false }];
  expect(valueOf(await converge(fixture.ports, upRequest(oneNode, { wait: false }))).nodes).toMatchObject(started);
});

test.each([
  ['eventually exits is started again', 3],
  ['ignored the request is left running', Infinity],
])('after a stop times out, a guest that %s', async (_, probes) => {
  const fixture = await startedLab(oneNode);
  const [vm] = fixture.host.vms.values();
  const late = failure('guest_still_up', { node: 'meta', waitedMs: 90_000 });
  fixture.host.failing.set('stop meta', [late]);
  expect(valueOf(await stop(fixture.ports, stateRequest())).failures).toMatchObject([{ failure: late }]);
  let left = probes;
  const observe = (target) => {
    // The command inspects the VM once before the step does.
    if (left-- === 0) fixture.host.vms.clear();
    return fixture.ports.hypervisor.observe(target);
  };
  const ports = { ...fixture.ports, clock: createManualClock(), hypervisor: { ...fixture.ports.hypervisor, observe } };
  const action = probes === Infinity ? 'none' : 'started';
  const nodes = [{ ready: true, action }];
  expect(valueOf(await start(ports, stateRequest()))).toMatchObject({ status: 'complete', nodes });
  const [now] = fixture.host.vms.values();
  expect([now?.state, now?.identity.pid === vm?.identity.pid]).toEqual(['running', probes === Infinity]);
});

test('a guest paused by a full host disk during shutdown resumes, exits and starts again', async () => {
  const fixture = await startedLab(oneNode);
  const [vm] = fixture.host.vms.values();
  const unwritten = failure('guest_unwritten', { node: 'meta', file: null, noSpace: true, shutdownRequested: true });
  fixture.host.failing.set('stop meta', [unwritten]);
  expect(valueOf(await stop(fixture.ports, stateRequest())).failures).toMatchObject([{ failure: unwritten }]);
  if (vm !== undefined) vm.state = 'paused';
  const cont = async (running, target) => {
    const told = await fixture.ports.hypervisor.cont(running, target);
    if (fixture.host.vms.values().next().value === vm) fixture.host.vms.clear();
    return told;
  };
  const ports = { ...fixture.ports, hypervisor: { ...fixture.ports.hypervisor, cont } };
  expect(valueOf(await start(ports, stateRequest()))).toMatchObject({ status: 'complete', nodes: [{ ready: true }] });
  const [now] = fixture.host.vms.values();
  expect([now?.state, now?.identity.pid === vm?.identity.pid]).toEqual(['running', false]);
});

test('a resize whose VM paused during shutdown resumes its restart once there is free space', async () => {
  const fixture = await paused();
  const [before] = fixture.host.vms.values();
  const unwritten = failure('guest_unwritten', { node: 'meta', file: null, noSpace: true, shutdownRequested: false });
  fixture.host.failing.set('stop meta', [unwritten]);
  const resize = () => converge(fixture.ports, upRequest(oneNode.replace('256MiB', '384MiB'), { command: 'resize' }));
  expect(valueOf(await resize()).failures).toMatchObject([{ failure: unwritten }]);
  const report = valueOf(await resize());
  expect(report).toMatchObject({ status: 'complete', nodes: [{ action: 'resized', state: 'running', ready: true }] });
  expect(report.steps.map((step) => step.kind).slice(0, 2)).toEqual(['stop_vm', 'start_vm']);
  const [after] = fixture.host.vms.values();
  expect(after?.identity.pid).not.toBe(before?.identity.pid);
});
