// The fake QEMU stands in for a build without human-monitor-command.
import { once } from 'node:events';
import { connect } from 'node:net';
import { expect, onTestFinished, test, vi } from 'vitest';
import { openQmp } from '../../../../src/backends/qemu/monitor/qmp.ts';
import { GuestDialer } from '../../../../src/backends/service/relay/guest-dialer.ts';
import { PortRelay } from '../../../../src/backends/service/relay/port-relay.ts';
import { createHostResources } from '../../../../src/host/system/resources.ts';
import { installFakeQemu } from '../../../fakes/install-fake-qemu.ts';
import { temporaryDirectory } from '../../../fakes/temporary-directory.ts';
import { createBackendFixture, launched, must, runningStep } from '../hypervisor/fixture.ts';

async function launchFake() {
  const fake = installFakeQemu(temporaryDirectory('fake-qemu-'));
  const bench = createBackendFixture({ searchPath: fake.folder });
  onTestFinished(() => bench.cleanUp());
  return { fake, hypervisor: bench.hypervisor, target: await launched(bench) };
}

test('a change of forwards names the missing monitor, unless the cause is uncertain', async () => {
  const { fake, hypervisor, target } = await launchFake();
  const change = () =>
    hypervisor.forwardPorts(runningStep({ kind: 'forward_ports' }), target, { sshPort: 2222, ports: [] });
  expect(await change()).toMatchObject({ failures: [{ reason: 'human_monitor_missing', node: target.name }] });
  fake.tell({ refuse: { 'query-commands': 'busy' } });
  expect(await change()).toMatchObject({ failures: [{ reason: 'vm_refused', command: 'human-monitor-command' }] });
});

test('the relay resets its clients, and logs the refusals of QEMU', async () => {
  const { target } = await launchFake();
  const monitor = must(await openQmp(target.sockets.probe, 5_000));
  const log = vi.fn();
  const relay = new PortRelay(new GuestDialer(monitor, log));
  onTestFinished(async () => {
    await relay.configure([]);
    monitor.close();
  });
  const hostPort = must(await createHostResources().freeLoopbackPort([]));
  await relay.configure([{ hostAddress: '127.0.0.1', hostPort, guestPort: 80 }]);
  for (let client = 0; client < 2; client += 1) {
    const [error] = await once(connect(hostPort, '127.0.0.1').resume(), 'error');
    expect(error.code).toBe('ECONNRESET');
  }
  expect([...new Set(log.mock.calls.flat())]).toEqual([
    expect.stringMatching(/info usernet.*human-monitor-command has not been found/u),
    expect.stringMatching(/hostfwd_add.*human-monitor-command has not been found/u),
  ]);
});
