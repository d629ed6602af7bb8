import { expect, test } from 'vitest';
import { ok } from '../../../../src/core/errors/result.ts';
import { converge } from '../../../../src/engine/converge/converge.ts';
import { restart, start, suspend } from '../../../../src/engine/lifecycle/lifecycle.ts';
import { status } from '../../../../src/engine/inspect/status.ts';
import { bringUp, lab, oneNode, startedLab, stateRequest, upRequest, valueOf } from '../lab.ts';

const withHeadroom = oneNode.replace('256MiB', '512MiB');
const withForward = oneNode.replace('nodename: meta', 'nodename: meta\n      vm_ports: ["8080:80"]');

function failNextLaunch({ host }, timedOut = false) {
  const command = { name: 'qemu', argv: [], exitStatus: 1, signal: null, timedOut, stderr: 'first\ncannot reserve' };
  host.failing.set('launch meta', [{ reason: 'qemu_exited', node: 'meta', command }]);
  host.effects.length = 0;
}

function launches({ host }) {
  return host.effects.filter((effect) => effect === 'launch meta').length;
}

function vmOf({ host }) {
  const [vm] = host.vms.values();
  if (vm === undefined) throw new Error('no VM');
  return vm;
}

test('a launch that fails with headroom is repeated without it, and a later resize restarts the node', async () => {
  const fixture = lab();
  failNextLaunch(fixture);
  expect((await bringUp(fixture, withHeadroom)).status).toBe('complete');
  expect(vmOf(fixture).config.hotplugMemoryBytes).toBe(0);
  expect(fixture.ports.seen.filter(({ kind }) => kind === 'warning')).toMatchObject([
    { node: 'meta', warning: { reason: 'no_memory_headroom', output: 'cannot reserve' } },
  ]);
  const resize = upRequest(withHeadroom.replace('512MiB', '1GiB'), { command: 'resize' });
  expect(valueOf(await converge(fixture.ports, resize)).steps[0]).toMatchObject({ kind: 'stop_vm' });
});

test.each([
  ['has no headroom', oneNode, false],
  ['timed out', withHeadroom, true],
])('a launch that %s is not repeated', async (_, manifest, timedOut) => {
  const fixture = lab();
  failNextLaunch(fixture, timedOut);
  expect((await bringUp(fixture, manifest)).status).toBe('error');
  expect(launches(fixture)).toBe(1);
});

test('saved memory loads only with its recorded headroom and interrupt controller', async () => {
  const fixture = lab();
  const hotplugMemoryBytes = 1002 * 2 ** 20;
  await bringUp(fixture, withHeadroom);
  vmOf(fixture).config = { ...vmOf(fixture).config, hotplugMemoryBytes };
  valueOf(await suspend(fixture.ports, stateRequest()));
  failNextLaunch(fixture);
  expect(valueOf(await start(fixture.ports, stateRequest())).status).toBe('error');
  expect(launches(fixture)).toBe(1);
  valueOf(await start(fixture.ports, stateRequest()));
  expect(vmOf(fixture).config).toMatchObject({ hotplugMemoryBytes, usesDefaultIrqchip: true, awaitsMemory: true });
});

function withAccelerator({ ports }, accelerator) {
  const probeAccelerator = () => Promise.resolve(ok({ accelerator, reason: 'probed' }));
  const resources = { ...ports.resources, cpuIdentity: () => 'model 1' };
  return { ...ports, resources, hypervisor: { ...ports.hypervisor, probeAccelerator } };
}

test.each(['hvf', 'kvm'])('memory that was saved under emulation stays emulated once %s works', async (accelerator) => {
  const fixture = await startedLab(oneNode);
  valueOf(await suspend(fixture.ports, stateRequest()));
  const ports = withAccelerator(fixture, accelerator);
  valueOf(await start(ports, stateRequest()));
  expect(vmOf(fixture).config.machine.accelerator).toBe('tcg');
  expect(fixture.store.history.at(-1)?.nodes['meta']?.machine?.accelerator).toBe('tcg');
  valueOf(await restart(ports, stateRequest()));
  expect(vmOf(fixture).config.machine.accelerator).toBe(accelerator);
});

test('memory that was saved under KVM is kept until KVM works again, and loads with its CPU model', async () => {
  const fixture = lab();
  const ports = withAccelerator(fixture, 'kvm');
  ports.hypervisor.saveVm = async (...args) => {
    const { tag, memory } = valueOf(await fixture.ports.hypervisor.saveVm(...args));
    const cpu = { accelerator: 'kvm', model: 'host,avx=off' };
    return ok({ tag, memory: { ...memory, hardware: { ...memory.hardware, cpu } } });
  };
  valueOf(await converge(ports, upRequest(oneNode)));
  valueOf(await suspend(ports, stateRequest()));
  expect(JSON.stringify(await start(fixture.ports, stateRequest()))).toContain('saved_memory_unusable');
  valueOf(await start(ports, stateRequest()));
  expect(vmOf(fixture).config).toMatchObject({ machine: { accelerator: 'kvm' }, savedCpuModel: 'host,avx=off' });
});

test('status reports forwards that have stopped working, and up reopens them without a restart', async () => {
  const fixture = await startedLab(withForward);
  vmOf(fixture).forwards = [];
  const [node] = valueOf(await status(fixture.ports, { scope: null })).nodes;
  expect(node?.warnings).toMatchObject([{ reason: 'forwards_closed', forwards: ['127.0.0.1:8080:80'] }]);
  expect((await bringUp(fixture, withForward)).steps).toMatchObject([{ kind: 'forward_ports', state: 'complete' }]);
  expect((await bringUp(fixture, withForward)).operationId).toBeNull();
});

test('up opens the forwards of a VM whose launch was cut short', async () => {
  const fixture = lab();
  fixture.host.failing.set('cont meta', [{ reason: 'vm_refused', node: 'meta', command: 'cont', detail: 'busy' }]);
  await bringUp(fixture, withForward);
  vmOf(fixture).forwards = [];
  expect((await bringUp(fixture, withForward)).status).toBe('complete');
  expect(launches(fixture)).toBe(1);
  expect(vmOf(fixture).forwards).toMatchObject([{ hostPort: 8080, guestPort: 80 }]);
});
