import { expect, test } from 'vitest';
import { ok } from '../../../../src/core/errors/result.ts';
import { converge } from '../../../../src/engine/converge/converge.ts';
import { restart, start, stop } from '../../../../src/engine/lifecycle/lifecycle.ts';
import { modelFeatures } from '../../../fakes/model-hypervisor.ts';
import { bringUp, lab, reasonsOf, startedLab, stateRequest, upRequest, valueOf } from '../lab.ts';

const manifest = (ports) => `all:
  vars: { vm_image: local-mini, vm_disks: [] }
  hosts:
    10.10.10.10: { nodename: meta, vm_ports: [${ports}] }
`;

function withoutHumanMonitor({ ports }) {
  const features = () => Promise.resolve(ok({ ...modelFeatures, humanMonitor: false }));
  return { ...ports, hypervisor: { ...ports.hypervisor, features } };
}

test.each(['"8080:80"', '5432'])('no node with the TCP forward %s is created', async (forward) => {
  const fixture = lab();
  const refused = await converge(withoutHumanMonitor(fixture), upRequest(manifest(forward)));
  expect(refused).toMatchObject({ failures: [{ reason: 'human_monitor_missing', node: 'meta' }] });
  expect(fixture.host.effects).toEqual([]);
});

test('a node with vm_ssh_port is neither created nor restarted', async () => {
  const fixture = lab();
  const ports = withoutHumanMonitor(fixture);
  const moved = manifest('').replace('vm_ports: []', 'vm_ssh_port: 2222');
  expect(reasonsOf(await converge(ports, upRequest(moved)))).toEqual(['human_monitor_missing']);
  await bringUp(fixture, moved);
  expect(reasonsOf(await restart(ports, stateRequest()))).toEqual(['human_monitor_missing']);
});

test.each(['', '"5353:53/udp"'])('a node with the forwards [%s] starts', async (forward) => {
  const report = valueOf(await converge(withoutHumanMonitor(lab()), upRequest(manifest(forward))));
  expect(report.nodes).toMatchObject([{ ready: true }]);
});

test('a running node with a TCP forward keeps running, and is not stopped for a restart that would fail', async () => {
  const fixture = await startedLab(manifest('"8080:80"'));
  const ports = withoutHumanMonitor(fixture);
  expect(valueOf(await converge(ports, upRequest(manifest('"8080:80"')))).failures).toEqual([]);
  expect(reasonsOf(await restart(ports, stateRequest()))).toEqual(['human_monitor_missing']);
  expect(fixture.host.vms.size).toBe(1);
  valueOf(await stop(ports, stateRequest()));
  expect(reasonsOf(await start(ports, stateRequest()))).toEqual(['human_monitor_missing']);
  expect(valueOf(await converge(ports, upRequest(manifest('')))).nodes).toMatchObject([{ ready: true }]);
});
